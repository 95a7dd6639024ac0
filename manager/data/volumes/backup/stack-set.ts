// The runs in which all volumes of a stack are backed up together. A volume that has its own
// schedule for the same destination takes part in them between its own runs.
import type { Volume, VolumeBackup } from '../../../../proto/index.ts'
import {
  backupsOf,
  destinationName,
  findDestination,
  narrowedTo,
} from '../../../../services/backup/destinations.ts'
import { isStackRun, settingsVolume } from '../../../../services/backup/stack-backup.ts'
import type { ReadTx } from '../../../state/store/types.ts'

type Member = Volume & { readonly backup: VolumeBackup }

/** Makes a run part of the stack's set. */
export function withStackRun(backup: VolumeBackup, runId = backup.runId): VolumeBackup {
  const { stackSet, askedAtMs } = backup
  return stackSet?.shared ? { ...backup, stackSet: { ...stackSet, runId, askedAtMs } } : backup
}

/** Returns when a volume with its own schedule has to start its stack's backup, or Infinity. */
export function nextStackRunMs({ stackSet }: VolumeBackup): number {
  return stackSet?.everyMs ? stackSet.askedAtMs + stackSet.everyMs : Infinity
}

/** Returns the volumes that a stack backs up to a destination, each narrowed to it. */
export function stackMembers(tx: ReadTx, stack: string, destination: string): readonly Member[] {
  return tx.list('volume').flatMap(volume =>
    backupsOf(volume)
      .filter(each => each.stackSet?.stack === stack)
      .filter(each => destinationName(volume, each) === destination)
      .map(each => narrowedTo(volume, each)),
  )
}

export function otherStackMembers(tx: ReadTx, member: Member): readonly Member[] {
  const { id, backup } = member
  const all = stackMembers(tx, backup.stackSet?.stack ?? '', destinationName(member, backup))
  return all.filter(other => other.id !== id)
}

/** In a run of its stack, a volume is suspended at least as much as the stack's mode requires. */
export function withStackMode(tx: ReadTx, volume: Volume, run: VolumeBackup): VolumeBackup {
  if (!run.stackSet?.shared || !isStackRun(run)) return run
  const [stack] = tx.byName('stack', run.stackSet.stack)
  const settings = stack && findDestination(settingsVolume(stack), destinationName(volume, run))
  const stop = run.stop || settings?.stop === true
  return { ...run, stop, pause: !stop && (run.pause || settings?.pause === true) }
}
