// Dialogs that restore a volume's backup in place, as a new volume, or with the rest of its stack.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { Volume, VolumeBackup, VolumeSnapshot } from '../../../proto/index.ts'
import { toStatusError } from '../../../runtime/errors.ts'
import {
  defaultBackup,
  destinationName,
  isStackOnly,
} from '../../../services/backup/destinations.ts'
import { CLUSTER_REPOSITORY, parseTargetReference } from '../../../services/backup/repository.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { commandLine } from '../../model/command-line.ts'
import { ConfirmDialog, DialogButton } from '../../parts/action.tsx'
import { CheckInput, SelectInput, TextInput, useDraft } from '../../parts/inputs.tsx'
import { NodeChoice } from '../volumes/volume-actions.tsx'
import { isNodeLost, titleOf } from '../volumes/volume-parts.tsx'
import { SHORT_SNAPSHOT } from './results.tsx'
import { destinationFlag } from './schedule-form.ts'
import { SnapshotChoice } from './snapshot-choice.tsx'
import { StackRestoreDialog } from './stack-restore.tsx'

const MODES = [
  ['new', 'A new volume'],
  ['replace', 'This volume (replace its data)'],
] as const

/** Restoring from a directory or bucket that is not a backup target requires `host`. */
export function mayRestoreFrom({ repository }: VolumeBackup): boolean {
  return may('host') || repository === CLUSTER_REPOSITORY || !!parseTargetReference(repository)
}

export function mayRestore(volume: Volume, backup = defaultBackup(volume)): boolean {
  const isFirstRun = backup?.succeededAtMs === 0 && backup.runId !== ''
  return !!backup && !isFirstRun && mayRestoreFrom(backup)
}

interface RestoreProps {
  readonly volume: Volume
  /** The destination to restore from. */
  readonly backup: VolumeBackup
  /** The backup to preselect. Default: the latest. */
  readonly selected?: VolumeSnapshot | undefined
  readonly close: () => void
}

export function Restore({
  volume,
  backup = defaultBackup(volume) ?? undefined,
  selected,
}: Pick<RestoreProps, 'volume'> & Partial<Pick<RestoreProps, 'backup' | 'selected'>>) {
  if (!backup) return null
  return (
    <DialogButton
      label="Restore…"
      isDangerous
      dialog={close => <RestoreDialog {...{ volume, backup, selected, close }} />}
    />
  )
}

function RestoreDialog(props: RestoreProps) {
  const { volume, backup, selected, close } = props
  const stack = backup.stackSet?.stack
  const [mode, setMode] = useState<string>(isStackOnly(backup) ? 'stack' : 'new')
  const ofStack = stack
    ? [['stack', `All volumes of stack ${stack} (replace their data)`] as const]
    : []
  const choice = (
    <SelectInput<string>
      label="Restore to"
      options={[...ofStack, ...MODES]}
      value={mode}
      change={setMode}
    />
  )
  if (stack && mode === 'stack')
    return (
      <StackRestoreDialog
        name={stack}
        repository={destinationName(volume, backup)}
        snapshot={selected ? selected.setId || selected.id : ''}
        close={close}
      >
        {choice}
      </StackRestoreDialog>
    )
  return (
    <VolumeRestoreDialog {...props} isInPlace={mode === 'replace'}>
      {choice}
    </VolumeRestoreDialog>
  )
}

function VolumeRestoreDialog(
  props: RestoreProps & { readonly isInPlace: boolean; readonly children: ComponentChildren },
) {
  const { volume, backup, selected, isInPlace, close, children } = props
  const name = nameOf(volume)
  const { form, fields } = useDraft({
    as: `${name}-restored`,
    snapshot: selected?.id ?? '',
    node: '',
    force: false,
  })
  const [needsForce, setNeedsForce] = useState(false)
  const repository = destinationFlag(volume, backup)
  const backups = useQuery(() => control.listVolumeBackups({ id: volume.id, repository }), [])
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
    <ConfirmDialog
      close={close}
      isDangerous={isInPlace}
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
        return `${as || name}: restore started`
      }}
    >
      {children}
      <SnapshotChoice query={backups} {...fields.snapshot} />
      {isInPlace ? (
        <p class="callout">
          Everything written to {titleOf(volume)} after this backup is replaced. The replaced data
          is set aside until you remove it. Its containers restart once the backup has been restored
          and verified. Volumes that the same containers mount are restored too, if this backup has
          them.
          {backup.stackSet &&
            ` The other volumes of stack ${backup.stackSet.stack} keep their current data, which may not match.`}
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
    </ConfirmDialog>
  )
}
