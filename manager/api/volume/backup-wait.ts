import { type Volume, type Wait, WaitReason } from '../../../proto/index.ts'
import { backupsOf } from '../../../services/backup/destinations.ts'
import { waitOf, waitToStore } from '../../../services/wait/wait.ts'
import { usersOfAll } from '../../data/volumes/backup/groups.ts'
import { groupObstacle } from '../../gate/group.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { BackupQueue } from '../../data/volumes/backup/loop.ts'

/** Returns why the volume's requested backup has not started, or cannot stop its tasks. */
export function backupWait(
  tx: ReadTx,
  volume: Volume,
  nowMs: number,
  queue: BackupQueue | undefined,
): Wait | null {
  const requested = backupsOf(volume).filter(({ runId }) => runId !== '')
  const due = requested.find(({ stop, stoppedSinceMs }) => stop && stoppedSinceMs === 0)
  const obstacle = due && groupObstacle(tx, usersOfAll(tx, [volume]))
  const wait = waitToStore(obstacle, nowMs)
  if (due && wait) return { ...wait, deadlineMs: queue?.groupDeadlineMs(due.runId) ?? 0 }
  const isQueued = requested.length > 0 && requested.every(({ runId }) => queue?.isQueued(runId))
  return isQueued && !obstacle
    ? waitOf(WaitReason.WAIT_BACKUP_QUEUE, { subject: nameOf(volume) })
    : null
}
