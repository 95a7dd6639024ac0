// Records damaged backups. A holder repairs its own repository (see agent/volumes/holder), and
// keeps reporting the repair, so a lost report or a change of leader causes only a delay.
import type { BackupHolder, RepositoryDamage, VolumeBackup } from '../../../../proto/index.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { OperationContext } from '../../../controller/operations.ts'
import type { RepositoryAccess } from '../backup/repository-link.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'

/** Returns write access to a holder's repository that first records the holder's repairs. */
export function writeAccess(context: OperationContext, access: RepositoryAccess): RepositoryAccess {
  const { volumeId, holderId } = access
  return {
    ...access,
    write: true,
    onRepairs: repairs => context.write(tx => recordRepairs(tx, volumeId, holderId, repairs)),
  }
}

/**
 * Updates a volume's records with all repairs that a holder reports.
 * @param repairs oldest first; may include other volumes
 */
export function recordRepairs(
  tx: Tx,
  volumeId: string,
  nodeId: string,
  repairs: readonly RepositoryDamage[],
): void {
  const volume = tx.get('volume', volumeId)
  if (!volume?.backup) return
  const own = repairs.filter(each => each.volumeId === volumeId)
  const backup = withRepairs(tx, volume.backup, nodeId, own)
  if (backup !== volume.backup) tx.update('volume', { ...volume, backup })
}

function withRepairs(
  tx: ReadTx,
  backup: VolumeBackup,
  nodeId: string,
  repairs: readonly RepositoryDamage[],
): VolumeBackup {
  const known = backup.damage.find(each => each.nodeId === nodeId)
  const latest = repairs.at(-1)
  if (known?.atMs === latest?.atMs) return backup
  const others = backup.damage.filter(each => each !== known)
  if (!latest) return { ...backup, damage: others }
  const holders = backup.holders.flatMap(each =>
    each.nodeId === nodeId
      ? repairs.reduce(afterRepair, [each])
      : { ...each, copiedTo: each.copiedTo.filter(id => id !== nodeId) },
  )
  const { atMs, path, lost } = latest
  const detail = `the copy on ${nodeNameOf(tx, nodeId)} was damaged and has been set aside in ${path} (unreadable backups: ${lost.length})`
  const refillFrom = holders.map(each => each.nodeId).filter(id => id !== nodeId)
  return { ...backup, holders, damage: [...others, { nodeId, atMs, detail, refillFrom }] }
}

/** A holder whose recorded backup was lost falls back to its newest intact one, if it has any. */
function afterRepair(
  holders: readonly BackupHolder[],
  { lost, newest }: RepositoryDamage,
): BackupHolder[] {
  return holders.flatMap(holder => {
    if (!lost.includes(holder.snapshot)) return holder
    if (!newest) return []
    // The snapshot's time comes from another node's clock.
    const capturedAtMs = Math.min(newest.atMs, holder.capturedAtMs - 1)
    const [{ torn: _, ...others }, { id: snapshot, setId, torn }] = [holder, newest]
    return { ...others, snapshot, setId, capturedAtMs, ...(torn && { torn }) }
  })
}

/** Whether a repaired repository has yet to receive another holder's backups. */
export function needsRefill(backup: VolumeBackup | null, nodeId: string, fromId: string): boolean {
  return (backup?.damage ?? []).some(
    each => each.nodeId === nodeId && each.refillFrom.includes(fromId),
  )
}

export function afterRefill(backup: VolumeBackup, nodeId: string, fromId: string): VolumeBackup {
  const damage = backup.damage.map(each =>
    each.nodeId === nodeId
      ? { ...each, refillFrom: each.refillFrom.filter(id => id !== fromId) }
      : each,
  )
  return { ...backup, damage }
}

/** Records what the verification of a successful backup found in the rest of its repository. */
export function withVerification(backup: VolumeBackup, found: string, atMs: number): VolumeBackup {
  const others = backup.damage.filter(({ nodeId }) => nodeId !== '')
  if (found === '') return { ...backup, damage: others }
  if (others.length < backup.damage.length) return backup
  const detail = `the latest backup is intact, but its repository is damaged (${found}); run restic check --read-data for details`
  return { ...backup, damage: [...others, { nodeId: '', atMs, detail, refillFrom: [] }] }
}

/** Whether the previous backup may have run into damage that its holder has not found yet. */
export function isSuspected(backup: VolumeBackup | null): boolean {
  if (!backup) return false
  return (
    (backup.error !== '' && !backup.cancelled) || backup.damage.some(({ nodeId }) => nodeId === '')
  )
}
