import assert from 'node:assert'
import type { BackupOrder, Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { containerAccessOf } from '../../../access/container-access.ts'
import { ownerOf } from '../../../state/owner.ts'
import { directoryOn } from '../../../../services/data/bound-volume.ts'
import { requireDirectoryBackup } from '../directories/limits.ts'
import { foldName, nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { CLUSTER_REPOSITORY } from '../../../../services/backup/repository.ts'
import { backupsOf } from '../../../../services/backup/destinations.ts'
import { requireUpgraded } from '../../../state/peer-release.ts'
import { lacksPassword } from '../../../../services/backup/password.ts'
import { resolveRepository, writableRepository } from './repository.ts'
import { tasksUsing } from '../users.ts'
import { markOn } from '../marks.ts'
import { dataIdOf, dataSinceMs } from '../identity.ts'
import { orderedRetention } from './retention.ts'
import { rootIdsOf } from '../id-ranges.ts'
import { revisionForBackup } from '../used-with.ts'
import { isStackRun } from '../../../../services/backup/stack-backup.ts'

/**
 * Builds the request that instructs a node to back up a volume.
 * @throws StatusError FailedPrecondition if the `--before` command cannot be restricted to the
 * permitted containers, or any error from resolveRepository()
 */
export function backupOrder(tx: ReadTx, volume: Volume, nodeId: string): BackupOrder {
  assert(volume.backup, 'the volume has no backup settings')
  const name = nameOf('volume', volume)
  const { repository: configured, environment } = resolveRepository(tx, volume.backup, name)
  const repository = writableRepository(tx, configured)
  // Only the node can tell whether the repository exists, and an outdated one would create it.
  const mayCreate = volume.backup.succeededAtMs === 0 || volume.backup.newRepository
  if (mayCreate && lacksPassword(repository, environment))
    requireUpgraded(
      tx.list('node').filter(({ id }) => id === nodeId),
      'a first backup with the default password',
    )
  const snapshot = needsRecordedSnapshot(tx, volume) ? volume.backup.snapshot : ''
  const retention = orderedRetention(volume, isStackRun(volume.backup))
  const backup = { ...volume.backup, ...retention, repository, snapshot }
  requireDirectoryBackup(tx, volume, backup)
  const directory = directoryOn(volume, nodeId)
  const rootIds = rootIdsOf(tx, volume, tx.get('node', nodeId))
  const revision = revisionForBackup(tx, volume)
  const source = {
    ...(revision && { revision }),
    ...(rootIds && { rootIds }),
    ...(directory && { directory }),
    dataMark: markOn(volume, nodeId),
    dataId: dataIdOf(volume),
    dataSinceMs: dataSinceMs(volume),
  }
  if (!backup.confined) return { ...source, backup, environment, containerIds: [], link: null }
  const containerIds = confinedContainers(tx, volume, nodeId)
  if (containerIds.length > 0) return { ...source, backup, environment, containerIds, link: null }
  throw new StatusError(
    'FailedPrecondition',
    `--before needs a running container of the same stack that mounts volume ${name}; a container with host access requires the "host" permission`,
  )
}

/**
 * The retention policy never deletes the snapshot specified in the backup request, so `--keep 1`
 * would leave two snapshots. That snapshot is only needed for volumes that use failover, store
 * backups on other nodes, or belong to a backup set. Other volumes are restored from the
 * repository's newest snapshot.
 */
function needsRecordedSnapshot(tx: ReadTx, { id, backup, failover }: Volume): boolean {
  if (backup?.keep !== 1 || failover || backup.stackSet || backup.repository === CLUSTER_REPOSITORY)
    return true
  const { setId } = backup
  return (
    setId !== '' &&
    tx
      .list('volume')
      .some(each => each.id !== id && backupsOf(each).some(other => other.setId === setId))
  )
}

/**
 * Returns the containers in which a restricted `--before` command may run, which are the containers
 * that belong to the volume's owner and have no host access. The list is computed for each run
 * because containers change between scheduled backups.
 */
export function confinedContainers(tx: ReadTx, volume: Volume, nodeId: string): readonly string[] {
  const owner = foldName(ownerOf(tx, 'volume', volume))
  return tasksUsing(tx, nameOf('volume', volume), nodeId).flatMap(task => {
    const container = tx.get('container', task.containerWorkloadId) ?? null
    const { stack, hostAccess } = containerAccessOf(tx, { container, task })
    const id = task.status?.container?.containerId ?? ''
    return id !== '' && foldName(stack) === owner && hostAccess.length === 0 ? [id] : []
  })
}
