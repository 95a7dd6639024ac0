// The dialog that adds or edits a backup destination of a volume or stack.
import { Archive } from 'lucide-preact'
import type { BackupTarget, VolumeBackup } from '../../../proto/index.ts'
import { MAX_BACKUP_COPIES } from '../../../services/backup/holders.ts'
import { CLUSTER_REPOSITORY, destinationOf } from '../../../services/backup/repository.ts'
import { matches } from '../../../services/permissions/permissions.ts'
import {
  defaultBackup,
  destinationNames,
  isStackOnly,
} from '../../../services/backup/destinations.ts'
import { describeRetention } from '../../../services/backup/retention.ts'
import { may } from '../../live/permissions.ts'
import { nodes } from '../../live/store.ts'
import { Action } from '../../parts/action.tsx'
import type { Binding } from '../../parts/binding.ts'
import { StackNotice } from '../../parts/deploy-notice.tsx'
import {
  CheckInput,
  type Draft,
  LinesInput,
  SelectInput,
  TextInput,
  useDraft,
} from '../../parts/inputs.tsx'
import { RepositoryInputs, useRepositoryDraft } from './repository-inputs.tsx'
import {
  type ScheduleDestination,
  intervalOptions,
  type ScheduleForm,
  volumeSettings,
  isStack,
  type Owner,
  ownerFormOf,
  settingsCommand,
} from './schedule-form.ts'
import { withoutPassword } from './status.ts'
import {
  backUp,
  declaringStack,
  isOfSealedCopy,
  ownerName,
  ownerStack,
  ownerTitle,
} from './owner.ts'

/** Choices of destination that are not valid names for a backup target. */
export const UNCHANGED = '(unchanged)'
export const CUSTOM = '(custom)'
const NAMED_TARGET = '(target)'

const MODES = [
  ['auto', 'Pause briefly if a file was modified'],
  ['live', 'Keep running (unsafe for databases)'],
  ['pause', 'Pause briefly (consistent)'],
  ['stop', 'Stop and restart (consistent)'],
] as const

type ScheduleInputsProps = Pick<Draft<ScheduleForm>, 'fields'>

export function destinationText(repository: string, name: string): string {
  return repository === CLUSTER_REPOSITORY
    ? 'Other nodes'
    : withoutPassword(destinationOf(repository, name))
}

function destinationOptions(
  owner: Owner,
  backup: VolumeBackup | null,
  targets: readonly BackupTarget[],
): readonly (readonly [string, string])[] {
  const stack = ownerStack(owner)
  const used = destinationNames(owner)
  const options: readonly (readonly [string, string] | false | null)[] = [
    backup && [UNCHANGED, `${destinationText(backup.repository, ownerName(owner))} (current)`],
    ...targets
      .filter(({ stacks }) => stacks.some(pattern => matches(pattern, stack)))
      .map(({ name }) => [name, `Target ${name}`] as const),
    nodes.value.length > 1 && [CLUSTER_REPOSITORY, 'Other nodes in the cluster'],
    // Only users with the "cluster" permission can list the targets.
    !may('cluster') && [NAMED_TARGET, 'A backup target'],
    may('host', stack) && [CUSTOM, 'Another directory or bucket'],
  ]
  return options.flatMap(option => (option && !used.includes(option[0]) ? [option] : []))
}

export function ScheduleBackups({
  owner,
  backup = defaultBackup(owner),
  targets,
  isPrimary = false,
}: {
  readonly owner: Owner
  /** The destination to edit, or null to add one. */
  readonly backup?: VolumeBackup | null
  readonly targets: readonly BackupTarget[]
  readonly isPrimary?: boolean
}) {
  const name = ownerName(owner)
  const options = destinationOptions(owner, backup, targets)
  const initial = ownerFormOf(owner, backup)
  const excluded = isStack(owner) ? owner.exclude.join('\n') : ''
  const to = options[0]?.[0] ?? ''
  const { form, fields } = useDraft({ ...initial, to, target: '', excluded })
  // An empty list keeps the stored one, and an empty name clears it.
  const exclude = form.excluded === excluded ? [] : form.excluded.trim().split(/\s*\n\s*/)
  const isCustom = form.to === CUSTOM
  const custom = useRepositoryDraft(`backup-${name.slice(0, 50)}`, isCustom)
  const destination: ScheduleDestination = isCustom
    ? custom.destination
    : form.to === UNCHANGED
      ? {}
      : { repository: form.to === NAMED_TARGET ? form.target.trim() : form.to }
  const settings = volumeSettings(form, destination, backup ?? defaultBackup(owner))
  if ((backup && isStackOnly(backup)) || isOfSealedCopy(owner)) return null
  return (
    <Action
      label={backup ? 'Edit schedule…' : owner.backup ? 'Add destination…' : 'Set up backups…'}
      title={`Backups of ${ownerTitle(owner)}`}
      verb="Save and back up"
      isPrimary={isPrimary}
      {...(isPrimary && { icon: Archive })}
      command={custom.command(settingsCommand(owner, backup, settings, exclude))}
      run={async () => {
        await custom.save(() => backUp(owner, backup, settings, { exclude }))
        custom.reset()
        return `${ownerTitle(owner)}: backup started`
      }}
    >
      <StackNotice stack={declaringStack(owner, backup)} />
      <SelectInput label="Destination" required options={options} {...fields.to} />
      {backup && form.to !== UNCHANGED && (
        <p class="callout">
          This replaces the current destination. To back up to both, use “Add destination” on the{' '}
          {isStack(owner) ? 'stack' : 'volume'}’s page.
        </p>
      )}
      {form.to === NAMED_TARGET && (
        <TextInput
          label="Target name"
          required
          hint="An administrator creates backup targets."
          {...fields.target}
        />
      )}
      {isCustom && <RepositoryInputs {...custom} />}
      {settings.copies !== undefined && (
        <SelectInput
          label="Copies"
          hint="These backups survive the loss of a node, but not of the whole cluster."
          options={Array.from(
            { length: MAX_BACKUP_COPIES },
            (_, at) => [`${at + 1}`, `${at + 1}`] as const,
          )}
          {...fields.copies}
        />
      )}
      <IntervalInputs
        fields={fields}
        stored={initial.every}
        rules={
          form.to === CLUSTER_REPOSITORY
            ? 'default rules by age'
            : backup?.retention
              ? describeRetention(backup)
              : 'all'
        }
      />
      {isStack(owner) ? (
        <>
          <SelectInput
            label="Containers during the backup"
            hint="Only a pause or a stop makes the volumes agree with each other."
            options={MODES.filter(([mode]) => mode !== 'auto' || mode === initial.mode)}
            {...fields.mode}
          />
          <LinesInput
            label="Data to leave out (optional)"
            hint="One volume, ./PATH or SERVICE:/TARGET per line. It applies to all destinations."
            {...fields.excluded}
          />
        </>
      ) : (
        <ConsistencyInputs fields={fields} mayRunCommand={may('exec', ownerStack(owner))} />
      )}
    </Action>
  )
}

export function IntervalInputs({
  fields,
  stored,
  rules = 'all',
}: ScheduleInputsProps & {
  readonly stored: string
  /** What is kept if the user enters no number. */
  readonly rules?: string
}) {
  return (
    <div class="input-pair">
      <SelectInput label="Schedule" options={intervalOptions(stored)} {...fields.every} />
      <TextInput
        label="Backups to keep"
        placeholder={rules}
        hint="If set, older backups are deleted."
        {...fields.keep}
      />
    </div>
  )
}

function ConsistencyInputs({
  fields,
  mayRunCommand,
}: ScheduleInputsProps & { readonly mayRunCommand: boolean }) {
  return (
    <>
      <SelectInput
        label="Containers during the backup"
        hint="A command that runs first, such as a dump, replaces the automatic pause."
        options={MODES}
        {...fields.mode}
      />
      {mayRunCommand && (
        <TextInput
          label="Command to run first (optional)"
          placeholder="pg_dump app > /data/dump.sql"
          {...fields.before}
        />
      )}
      {mayRunCommand && fields.before.value.trim() !== '' && (
        <TextInput
          label="Service or container that runs the command"
          hint="Required only if several of them write to the volume."
          {...fields.beforeService}
        />
      )}
    </>
  )
}

/** Offers to accept a missing or replaced repository after a backup has failed. */
export function NewRepositoryInput({
  error,
  ...input
}: Binding<boolean> & { readonly error: string }) {
  if (error === '') return null
  return (
    <>
      <p class="error">The last backup did not finish: {error}</p>
      <CheckInput
        label="Start a new repository"
        {...input}
        hint="Select this only if you deleted or replaced the repository on purpose."
      />
    </>
  )
}
