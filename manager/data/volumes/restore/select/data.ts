// Decides which data a restore brings back if a repository has the backups of different data.
import type { Volume, VolumeRestore, VolumeSnapshot } from '../../../../../proto/index.ts'
import { requireSameData } from '../../../../../services/backup/data-identity.ts'
import { dataIdOf, dataSinceMs } from '../../identity.ts'

export interface ListedBackup extends VolumeSnapshot {
  readonly holderId: string
}

export const isLatest = ({ snapshot }: Pick<VolumeRestore, 'snapshot'>): boolean =>
  snapshot === '' || snapshot === 'latest'

/** Assigns to the volume's data the backups that an earlier release made while it had that data. */
export function withOwnData<Backup extends VolumeSnapshot>(
  backups: readonly Backup[],
  volume: Volume | undefined,
): readonly Backup[] {
  return backups.map(backup =>
    volume && !backup.dataId && backup.atMs >= dataSinceMs(volume)
      ? { ...backup, dataId: dataIdOf(volume) }
      : backup,
  )
}

/**
 * Returns the backups that a restore may use if the user has not specified one. An earlier restore
 * counts as a choice, unless other data has been backed up since.
 * @throws StatusError FailedPrecondition if the user must choose
 */
export function defaultBackups(
  name: string,
  backups: readonly ListedBackup[],
  volume: Volume | undefined,
): readonly ListedBackup[] {
  const currentId = volume && dataIdOf(volume)
  const own = backups.filter(({ dataId }) => dataId === currentId)
  const isChosen =
    volume?.dataRestored === true &&
    backups.every(({ dataId, atMs }) => dataId === currentId || atMs <= dataSinceMs(volume))
  if (isChosen && own.length > 0) return own
  requireSameData(name, backups, currentId)
  return backups
}

/**
 * Returns what a restore records about the data of the selected snapshot.
 * @param listed undefined if the repository was not read, in which case the node checks the choice
 * @param newId the identity for a backup that has none
 */
export function restoredData(
  request: Pick<VolumeRestore, 'snapshot'>,
  snapshot: string,
  listed: readonly ListedBackup[] | undefined,
  newId: string,
): Pick<VolumeRestore, 'dataId' | 'unconfirmed'> {
  if (!listed) return isLatest(request) ? { unconfirmed: true } : {}
  const backup = listed.find(({ id }) => id.startsWith(snapshot))
  // The original may live on, and the two must not be mistaken for each other.
  if (backup?.ofOtherCluster) return { dataId: newId }
  return backup ? { dataId: backup.dataId || newId } : {}
}
