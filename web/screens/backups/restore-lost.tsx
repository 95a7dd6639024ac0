// The dialog that restores a backup after its volume was removed.
import { ArchiveRestore } from 'lucide-preact'
import type { BackupTarget } from '../../../proto/index.ts'
import { REMOVED_SOURCE, UNUSED_BACKUP_DAYS } from '../../../services/backup/holders.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { cluster, named } from '../../live/store.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action } from '../../parts/action.tsx'
import { SelectInput, TextInput, useDraft } from '../../parts/inputs.tsx'
import { NodeChoice } from '../volumes/volume-actions.tsx'
import { secretOptions } from './repository-inputs.tsx'
import { CUSTOM } from './schedule.tsx'

/** It is not a valid name for a backup target. */
const OTHER_NODES = '(nodes)'

export function RestoreLost({
  targets,
  name: initial = '',
}: {
  readonly targets: readonly BackupTarget[]
  readonly name?: string
}) {
  const sources = [
    ...(cluster.value?.hasBackupsOnNodes === false
      ? []
      : [[OTHER_NODES, 'Other nodes in the cluster'] as const]),
    ...targets.map(({ name }) => [name, `Target ${name}`] as const),
    [CUSTOM, 'Another location'] as const,
  ]
  const { form, fields } = useDraft({
    name: initial,
    source: sources[0]?.[0] ?? CUSTOM,
    snapshot: '',
    stack: '',
    location: '',
    secret: '',
    node: '',
  })
  const name = form.name.trim()
  const [isCustom, isHeld] = [form.source === CUSTOM, form.source === OTHER_NODES]
  const snapshot = form.snapshot.trim()
  // A volume outside any stack is stored under its own name.
  const inTarget = `${form.source}/${form.stack.trim() || name || 'STACK'}`
  const repository = isHeld ? REMOVED_SOURCE : isCustom ? form.location.trim() : inTarget
  const secret = isCustom ? form.secret : ''
  const isReplacing = named('volume').some(volume => nameOf(volume) === name)
  const flags = {
    '--as': !isReplacing && (name || 'NAME'),
    '--from': repository || 'SOURCE',
    '--secret': secret,
    '--snapshot': snapshot,
    '--to': form.node,
  }
  return (
    <Action
      label="Restore a lost volume…"
      title="Restore a lost volume"
      verb={isReplacing ? 'Replace data' : 'Restore'}
      icon={ArchiveRestore}
      command={commandLine('skein volume restore', flags, name || 'NAME')}
      run={async () => {
        await control.restoreVolume({
          id: name,
          name: isReplacing ? '' : name,
          repository,
          secret,
          snapshot,
          node: form.node,
        })
        return `${name}: restore started`
      }}
    >
      <p>Recreates a removed volume from a backup.</p>
      <TextInput label="Volume name" required {...fields.name} />
      {isReplacing && (
        <p class="callout">
          A volume with this name exists. Its data is replaced, and set aside until you remove it.
        </p>
      )}
      {sources.length > 1 && <SelectInput label="Source" options={sources} {...fields.source} />}
      {isCustom ? (
        <TextInput
          label="Backup location"
          required
          hint={
            may('host')
              ? 'TARGET/STACK, or a repository such as /mnt/backups/VOLUME or s3://bucket/path/VOLUME.'
              : 'The backup target and the volume’s stack, as TARGET/STACK.'
          }
          {...fields.location}
        />
      ) : isHeld ? (
        <p class="soft">The nodes keep a removed volume’s backups for {UNUSED_BACKUP_DAYS} days.</p>
      ) : (
        <TextInput
          label="Stack"
          hint="Leave empty if the volume did not belong to a stack."
          {...fields.stack}
        />
      )}
      {isCustom && may('host') && (
        <SelectInput
          label="Password and credentials"
          options={[['', 'None'], ...secretOptions()]}
          {...fields.secret}
        />
      )}
      <TextInput label="Backup ID (optional)" placeholder="latest" {...fields.snapshot} />
      <NodeChoice
        label="Node"
        automatic="Automatic"
        hint="If the backups are in a directory, select the node that has the directory."
        {...fields.node}
      />
    </Action>
  )
}
