// Records where the backups of removed volumes are, for as long as their holders keep them.
import type { RemovedVolume, Volume } from '../../../../proto/index.ts'
import { UNUSED_BACKUP_DAYS } from '../../../../services/backup/holders.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { storedOwner } from '../../../state/owner.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { holdersOf } from './placement.ts'

/** Bounds the size of the cluster object. */
const RECORDS_MAX = 500

export function recordRemoval(tx: Tx, volume: Volume, nowMs: number): void {
  const holders = holdersOf(volume).toSorted((a, b) => b.capturedAtMs - a.capturedAtMs)
  if (holders.length === 0) return
  const removed = {
    id: volume.id,
    name: nameOf(volume),
    owner: storedOwner(volume),
    removedAtMs: nowMs,
    holderIds: holders.map(({ nodeId }) => nodeId),
    isHostPath: volume.directory?.backupOnly === true,
  }
  const volumes = [removed, ...removedVolumes(tx, nowMs)].slice(0, RECORDS_MAX)
  tx.update('cluster', { ...tx.cluster(), removedVolumes: { volumes } })
}

/** Lists the removed volumes whose backups have not expired, most recently removed first. */
export function removedVolumes(tx: ReadTx, nowMs: number): readonly RemovedVolume[] {
  const { volumes = [] } = tx.cluster().removedVolumes ?? {}
  return volumes.filter(each => nowMs - each.removedAtMs < UNUSED_BACKUP_DAYS * 24 * 3_600_000)
}
