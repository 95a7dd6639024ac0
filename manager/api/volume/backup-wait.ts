import type { Volume, Wait } from '../../../proto/index.ts'
import { backupsOf } from '../../../services/model/backup-destinations.ts'
import { waitToStore } from '../../../services/model/wait.ts'
import { usersOfAll } from '../../data/volumes/backup/groups.ts'
import { groupObstacle } from '../../gate/group.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** Returns what has kept the volume's requested backup from stopping its tasks for some time. */
export function backupWait(tx: ReadTx, volume: Volume, nowMs: number): Wait | null {
  const isDue = backupsOf(volume).some(
    ({ stop, runId, stoppedSinceMs }) => stop && runId !== '' && stoppedSinceMs === 0,
  )
  return isDue ? waitToStore(groupObstacle(tx, usersOfAll(tx, [volume])), nowMs) : null
}
