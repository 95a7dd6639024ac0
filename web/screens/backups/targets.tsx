import { Archive, Plus } from 'lucide-preact'
import type { BackupTarget } from '../../../proto/index.ts'
import { checkObjectName } from '../../../services/kinds/names.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { destinationNames } from '../../../services/backup/destinations.ts'
import { control } from '../../live/call.ts'
import type { QueryState } from '../../live/query.ts'
import { named } from '../../live/store.ts'
import { commandLine } from '../../model/command-line.ts'
import { count } from '../../model/text.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { Empty } from '../../parts/empty.tsx'
import { TextInput, useDraft } from '../../parts/inputs.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Section } from '../../parts/section.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { RepositoryInputs, useRepositoryDraft } from './repository-inputs.tsx'
import { secretOfTarget } from './use-targets.ts'

const COLUMNS: readonly Column<BackupTarget>[] = [
  { head: 'Name', cell: ({ name }) => name, sort: ({ name }) => name },
  { head: 'Location', cell: ({ repository }) => <code>{repository}</code>, className: 'words' },
  {
    head: 'Secret',
    cell: target => secretOfTarget(target) || <span class="badge wait">Default password</span>,
    isExtra: true,
  },
  {
    head: 'Stacks',
    cell: ({ stacks }) => (stacks.includes('*') ? 'All' : stacks.join(', ')),
    isExtra: true,
  },
  actionsColumn(target => <RemoveTarget target={target} />),
]

export function Targets({
  targets: { data, error },
}: {
  readonly targets: QueryState<readonly BackupTarget[]>
}) {
  return (
    <Section title="Backup targets">
      {error !== '' && <p class="error">Failed to list the backup targets: {error}</p>}
      {!data && error === '' && <Loading what="backup targets" />}
      {data && (
        <Table
          label="Backup targets"
          columns={COLUMNS}
          rows={data}
          keyOf={({ name }) => name}
          empty={
            <Empty icon={Archive} right="cluster" actions={<CreateTarget />}>
              A backup target is a named directory or bucket, with its password, that volumes can be
              backed up to.
            </Empty>
          }
        />
      )}
    </Section>
  )
}

export function CreateTarget({ isPrimary = false }: { readonly isPrimary?: boolean }) {
  const { form, fields, reset } = useDraft({ name: '', stacks: '*' })
  const name = form.name.trim()
  const stacks = form.stacks.split(/[\s,]+/).filter(pattern => pattern !== '')
  const location = useRepositoryDraft(`backup-${name.slice(0, 50) || 'NAME'}`)
  const { repository, secret } = location.destination
  const flags = { '--to': repository || 'DESTINATION', '--secret': secret }
  const command = commandLine(
    'skein backup-target create',
    flags,
    ...stacks.flatMap(stack => ['--stack', stack]),
    name || 'NAME',
  )
  return (
    <Action
      label="Create target"
      title="Create a backup target"
      verb="Create"
      icon={Plus}
      isPrimary={isPrimary}
      command={location.command(command)}
      run={async () => {
        checkObjectName(name, 'backup target')
        const create = () => control.createBackupTarget({ name, repository, secret, stacks })
        await location.save(create)
        reset()
        location.reset()
        return `${name}: created`
      }}
    >
      <div class="input-pair">
        <TextInput label="Name" required placeholder="nightly" {...fields.name} />
        <TextInput
          label="Stacks that may use it"
          required
          hint="For example shop, crm-* or * for all."
          {...fields.stacks}
        />
      </div>
      <RepositoryInputs {...location} />
    </Action>
  )
}

function RemoveTarget({ target }: { readonly target: BackupTarget }) {
  const { name } = target
  const users = named('volume').filter(volume => destinationNames(volume).includes(name))
  return (
    <RemoveAction
      name={name}
      title={`Remove backup target ${name}`}
      command={commandLine('skein backup-target rm', {}, name)}
      remove={() => control.removeBackupTarget({ name })}
    >
      <p>The backups in {target.repository} and the target’s secret are not deleted.</p>
      {users.length > 0 && (
        <p class="callout">
          This target is the destination of {count(users.length, 'volume')}:{' '}
          {users.map(nameOf).join(', ')}. Their backups and restores fail until you create a target
          with the same name.
        </p>
      )}
    </RemoveAction>
  )
}
