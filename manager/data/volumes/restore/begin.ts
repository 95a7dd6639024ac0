// An in-place restore replaces the data of existing volumes with backups, on the same node or on
// another node. It is stored as a `VolumeMove` with `restore` and `fromNodeId` set.
import { make } from '../../../../proto/codec.ts'
import { v1, type Volume, type VolumeRestore } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { relocationObstacle } from '../directories/limits.ts'
import type { Tx } from '../../../state/store/types.ts'
import { cancelBackups } from '../backup/requests.ts'
import type { BackupSource } from '../backup/sources.ts'
import { requireContainersKeepData } from '../container-volumes.ts'
import { homeNodeId, isOutOfService } from './state.ts'
import { mapBackups } from '../../../../services/backup/destinations.ts'
import { busyReason } from '../move/request.ts'

export interface RestorePlan {
  /** A new random ID for the restore. */
  readonly id: string
  readonly nowMs: number
  /** The node to restore on. See scheduler/data-groups/destination.ts. */
  readonly toNodeId: string
  /** Whether the user was warned that the group of the volume's member cannot spare it. */
  readonly ignoresGroup?: boolean
  /**
   * The snapshots to restore by volume ID (see backupSources()). Defaults to the newest verified
   * snapshot.
   */
  readonly snapshots?: ReadonlyMap<
    string,
    Pick<BackupSource, 'snapshot' | 'holderId'> & Pick<VolumeRestore, 'dataId' | 'unconfirmed'>
  >
  /**
   * The repository to restore from. Defaults to the repository in each volume's backup settings.
   */
  readonly source?: Pick<VolumeRestore, 'repository' | 'secret' | 'repositoryName'>
  /** The volume that was backed up. Defaults to the volume that is restored. */
  readonly origin?: Pick<VolumeRestore, 'volume' | 'volumeId'>
  /** See VolumeRestore.stack. */
  readonly stack?: string
  /** See VolumeRestore.setAside. */
  readonly setAside?: string
  /** Whether to delete the replaced data instead of keeping it. Defaults to false. */
  readonly discard?: boolean
  /** The reason shown in the restore's events. */
  readonly reason?: string
  /**
   * Whether the restore is automatic, in which case it is abandoned if the lost node returns before
   * the data is staged. Defaults to false.
   */
  readonly automatic?: boolean
}

/**
 * Starts restoring volumes. The restore is atomic: either all volumes
 * receive their new data in one transaction, or none do. The result is recorded in
 * `Volume.lastMove`. If the node is lost, the restore does not wait for the node's tasks, so the
 * caller must ensure that they have stopped.
 * @param volumes each narrowed to the destination to restore from
 * @param planOf overrides the plan for a volume
 * @returns the updated volumes
 * @throws StatusError FailedPrecondition if a volume is busy or its data is not on exactly one node
 */
export function beginRestore(
  tx: Tx,
  volumes: readonly Volume[],
  common: RestorePlan,
  planOf: (volume: Volume) => Partial<RestorePlan> = () => ({}),
): readonly Volume[] {
  return volumes.map((volume, at) => {
    const plan = { ...common, ...planOf(volume) }
    const name = nameOf('volume', volume)
    if (volume.move || volume.restoringStack)
      throw new StatusError('FailedPrecondition', busyReason(volume))
    const obstacle = relocationObstacle(tx, volume)
    if (obstacle !== '') throw new StatusError('FailedPrecondition', obstacle)
    const fromNodeId = homeNodeId(volume)
    requireContainersKeepData(tx, name, { fromNodeId, toNodeId: plan.toNodeId })
    const { repository = '', secret = '', repositoryName } = plan.source ?? volume.backup ?? {}
    const {
      snapshot = '',
      holderId = '',
      dataId,
      unconfirmed,
    } = plan.snapshots?.get(volume.id) ?? {}
    const home = tx.get('node', fromNodeId)
    const move = make(v1.VolumeMove, {
      id: at === 0 ? plan.id : `${plan.id}-${at}`,
      fromNodeId,
      toNodeId: plan.toNodeId,
      startedAtMs: plan.nowMs,
      ...(plan.ignoresGroup && { force: true }),
      together: volumes.filter(other => other !== volume).map(other => other.id),
      restore: {
        repository,
        secret,
        ...(repositoryName && { repositoryName }),
        volume: plan.origin?.volume ?? name,
        volumeId: plan.origin?.volumeId ?? volume.id,
        snapshot,
        holderId,
        ...(dataId && { dataId }),
        ...(unconfirmed && { unconfirmed }),
        ...(plan.stack && { stack: plan.stack }),
        ...(plan.setAside && { setAside: plan.setAside }),
        ...(plan.discard && { discard: true }),
        reason: plan.reason ?? '',
        homeLost: isOutOfService(home),
        homeSinceMs: home?.status?.sinceMs ?? 0,
        automatic: plan.automatic ?? false,
      },
    })
    const after = {
      // Cancel any running backup, because its retention policy could delete the snapshot that is
      // being restored.
      ...mapBackups(tx.get('volume', volume.id) ?? volume, each => cancelBackups(each, plan.nowMs)),
      move,
      // Keep any data that an earlier restore replaced. Even if tasks are healthy after this
      // restore, that does not prove that the earlier restore was good.
      leftovers: volume.leftovers.filter(({ kind }) => kind !== v1.VolumeLeftover.Kind.REPLACED),
    }
    tx.update('volume', after)
    return after
  })
}
