// Dialogs that restore a backup in place, as a new volume, or after its volume was removed.
import { ArchiveRestore } from 'lucide-preact'
import {
  type BackupTarget,
  NodeState,
  type Volume,
  type VolumeBackup,
} from '../../../proto/index.ts'
import {
  CLUSTER_REPOSITORY,
  parseTargetReference,
} from '../../../services/model/backup-repository.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { defaultBackup } from '../../../services/model/backup-destinations.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { now, tables } from '../../live/store.ts'
import { commandLine } from '../../model/command-line.ts'
import { ago, exactTime } from '../../model/time.ts'
import { Action } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import type { Binding } from '../../parts/binding.ts'
import { CheckInput, SelectInput, TextInput, useDraft } from '../../parts/inputs.tsx'
import { NodeChoice } from '../volumes/volume-actions.tsx'
import { secretOptions } from './repository-inputs.tsx'
import { SHORT_SNAPSHOT } from './results.tsx'
import { CUSTOM } from './schedule.tsx'
import { hasMixedData } from '../../../services/model/backup-data.ts'
import { destinationFlag } from './schedule-form.ts'
import { toStatusError } from '../../../runtime/errors.ts'
import { titleOf } from '../volumes/volume-parts.tsx'

const MODES = [
  ['new', 'A new volume'],
  ['replace', 'This volume (replace its data)'],
] as const

/** Restoring from a directory or bucket that is not a backup target requires `host`. */
export function mayRestore(volume: Volume, backup = defaultBackup(volume)): boolean {
  const isFirstRun = backup?.succeededAtMs === 0 && backup.runId !== ''
  if (!backup || isFirstRun) return false
  const { repository } = backup
  return may('host') || repository === CLUSTER_REPOSITORY || !!parseTargetReference(repository)
}

/** Whether every node that has the volume's data is down or has been removed. */
export function isNodeLost({ copies }: Volume): boolean {
  const isLost = (nodeId: string): boolean => {
    const node = tables.node.value.get(nodeId)
    return !node || node.status?.state === NodeState.DOWN
  }
  const claimed = copies.filter(({ unclaimed }) => !unclaimed)
  const homes = claimed.length > 0 ? claimed : copies
  return homes.length > 0 && homes.every(({ nodeId }) => isLost(nodeId))
}

export function Restore({
  volume,
  backup = defaultBackup(volume),
  snapshot = '',
}: {
  readonly volume: Volume
  /** The destination to restore from. */
  readonly backup?: VolumeBackup | null
  /** The backup to preselect. Default: the latest. */
  readonly snapshot?: string
}) {
  const name = nameOf(volume)
  const { form, fields, reset } = useDraft({
    mode: 'new' as (typeof MODES)[number][0],
    as: `${name}-restored`,
    snapshot,
    node: '',
    force: false,
  })
  const [needsForce, setNeedsForce] = useDialogState(false)
  const repository = destinationFlag(volume, backup)
  const isInPlace = form.mode === 'replace'
  const as = isInPlace ? '' : form.as.trim()
  const force = (isInPlace || needsForce) && form.force
  const flags = {
    '--as': !isInPlace && (as || 'NAME'),
    '--from': repository,
    '--snapshot': form.snapshot.slice(0, SHORT_SNAPSHOT),
    '--to': form.node,
    '--force': force,
  }
  return (
    <Action
      label="Restore…"
      title={
        repository ? `Restore ${titleOf(volume)} from ${repository}` : `Restore ${titleOf(volume)}`
      }
      verb={isInPlace ? 'Replace data' : 'Restore'}
      command={commandLine('skein volume restore', flags, name)}
      run={async () => {
        // The managers would treat an empty name as a request to restore in place.
        if (!isInPlace && as === '') throw new Error('enter a name for the new volume')
        const request = { id: volume.id, name: as, snapshot: form.snapshot, node: form.node, force }
        await control.restoreVolume({ ...request, repository }).catch((error: unknown) => {
          if (toStatusError(error).reason === 'needs-force') setNeedsForce(true)
          throw error
        })
        reset()
        return `${as || name}: restore started`
      }}
    >
      <SnapshotChoice id={volume.id} repository={repository} {...fields.snapshot} />
      <SelectInput label="Restore to" options={MODES} {...fields.mode} />
      {isInPlace ? (
        <p class="callout">
          Everything written to {titleOf(volume)} after this backup is replaced. The replaced data
          is set aside until you remove it. Its containers restart once the backup has been restored
          and verified. Volumes that were backed up together with it are restored too.
        </p>
      ) : (
        <TextInput
          label="New volume name"
          required
          hint={`${titleOf(volume)} is not changed.`}
          {...fields.as}
        />
      )}
      <NodeChoice label="Node" automatic="Automatic" {...fields.node} />
      {needsForce && !(isInPlace && isNodeLost(volume)) && (
        <CheckInput
          label="Restore anyway"
          hint="Accepts the risk that the error describes."
          {...fields.force}
        />
      )}
      {isInPlace && isNodeLost(volume) && (
        <CheckInput
          label="The volume’s node is powered off"
          hint="A node that appears to be down may still be writing to the volume."
          {...fields.force}
        />
      )}
    </Action>
  )
}

/** Loading is slow, because a node reads the list from the repository. */
function SnapshotChoice({
  id,
  repository,
  value,
  change,
}: Binding<string> & { readonly id: string; readonly repository: string }) {
  const { data, error } = useQuery(
    () => control.listVolumeBackups({ id, repository }),
    [id, repository],
  )
  const isMixed = hasMixedData(data?.backups ?? [])
  const noteOf = (dataId = 'unknown'): string =>
    isMixed ? ` (data: ${dataId.slice(0, SHORT_SNAPSHOT)})` : ''
  const listed = (data?.backups ?? []).map(
    ({ id, atMs, dataId, torn }) =>
      [
        id,
        `${exactTime(atMs)}, ${ago(atMs, now.value)}${noteOf(dataId)}${torn ? ' (may be inconsistent)' : ''}`,
      ] as const,
  )
  const pending = data || value === '' ? [] : [[value, value.slice(0, SHORT_SNAPSHOT)] as const]
  return (
    <SelectInput
      label="Backup"
      hint={error !== '' ? `Failed to list the backups: ${error}` : data ? '' : 'Loading backups…'}
      value={value}
      options={[['', 'Latest'], ...pending, ...listed]}
      change={change}
    />
  )
}

/** Restores the latest backup of a volume that no longer exists in the cluster. */
export function RestoreLost({ targets }: { readonly targets: readonly BackupTarget[] }) {
  const { form, fields, reset } = useDraft({
    name: '',
    source: targets[0]?.name ?? CUSTOM,
    stack: '',
    location: '',
    secret: '',
    node: '',
  })
  const name = form.name.trim()
  const isCustom = form.source === CUSTOM
  // A volume outside any stack is stored under its own name.
  const repository = isCustom
    ? form.location.trim()
    : `${form.source}/${form.stack.trim() || name || 'STACK'}`
  const secret = isCustom ? form.secret : ''
  const flags = {
    '--as': name || 'NAME',
    '--from': repository || 'SOURCE',
    '--secret': secret,
    '--to': form.node,
  }
  return (
    <Action
      label="Restore a lost volume…"
      title="Restore a lost volume"
      verb="Restore"
      icon={ArchiveRestore}
      command={commandLine('skein volume restore', flags, name || 'NAME')}
      run={async () => {
        await control.restoreVolume({ id: name, name, repository, secret, node: form.node })
        reset()
        return `${name}: restore started`
      }}
    >
      <p>Recreates a removed volume from its latest backup.</p>
      <TextInput label="Volume name" required {...fields.name} />
      {targets.length > 0 && (
        <SelectInput
          label="Source"
          options={[
            ...targets.map(({ name }) => [name, `Target ${name}`] as const),
            [CUSTOM, 'Another location'],
          ]}
          {...fields.source}
        />
      )}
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
      <NodeChoice
        label="Node"
        automatic="Automatic"
        hint="If the backups are in a directory, select the node that has the directory."
        {...fields.node}
      />
    </Action>
  )
}
