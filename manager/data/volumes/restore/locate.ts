import type { RestoreRecord, VolumeRestore, VolumeSnapshot } from '../../../../proto/index.ts'
import { hasCode } from '../../../../runtime/errors.ts'
import { requireSameData } from '../../../../services/backup/data-identity.ts'
import { lineageOf, listLineage, type ListRepository } from '../../../../services/backup/lineage.ts'

/**
 * Returns the repository to restore from, which in a restored cluster may be an ancestor's.
 * @param dataId restricts the latest backup to this data
 * @throws StatusError if a repository that takes precedence cannot be read
 */
export async function locateSnapshot(
  restores: readonly RestoreRecord[],
  { repository: original, snapshot, unconfirmed, volume }: VolumeRestore,
  dataId: string | undefined,
  list: ListRepository,
): Promise<string> {
  const restored = lineageOf(restores, original).slice(0, -1)
  const isUnconfirmed = unconfirmed === true || snapshot === ''
  // The node makes the same check, but sees only one repository.
  if (isUnconfirmed && restored.length > 0)
    requireSameData(volume, (await listLineage(restores, original, list)).backups, dataId)
  const matches = (backup: VolumeSnapshot): boolean =>
    snapshot === 'latest'
      ? isUnconfirmed || !dataId || !backup.dataId || backup.dataId === dataId
      : backup.id.startsWith(snapshot)
  for (const { repository } of restored) {
    try {
      if ((await list(repository)).backups.some(matches)) return repository
    } catch (error) {
      if (!hasCode(error, 'NotFound')) throw error
    }
  }
  return original
}
