// A deploy can schedule backups for a volume that is still empty. The first backup is delayed until
// the volume has data.
import { TaskState, type Volume, type VolumeBackup } from '../../../../proto/index.ts'
import { observedState } from '../../../../services/task/task.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { isStackOnly } from '../../../../services/backup/destinations.ts'
import { homeNodeIds } from '../restore/state.ts'
import { tasksUsing } from '../users.ts'
import { waitingRequests } from './requests.ts'

/** Whether a stack's scheduled backup has to wait. See manager/workloads/stack/backup/unstarted.ts. */
export type StackWait = (tx: ReadTx, backup: VolumeBackup, nowMs: number) => boolean

/**
 * A volume is assigned to a node before its first container starts, so the first backup waits up to
 * one interval for that container. A stack's backup also waits for the stack's other data.
 */
export function awaitsFirstData(
  tx: ReadTx,
  volume: Volume,
  nowMs: number,
  awaitsStackData: StackWait,
): boolean {
  const { backup, firstUsedAtMs } = volume
  if (!backup || backup.runId !== '' || waitingRequests(backup).length > 0) return false
  if (isStackOnly(backup) && awaitsStackData(tx, backup, nowMs)) return true
  if (backup.askedAtMs !== 0 || backup.requests.length > 0) return false
  const [home] = homeNodeIds(volume)
  if (home === undefined) return true
  const users = tasksUsing(tx, nameOf('volume', volume), home)
  const isRunning = users.some(task => observedState(task) === TaskState.RUNNING)
  return !isRunning && nowMs < firstUsedAtMs + backup.everyMs
}
