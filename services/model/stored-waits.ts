// Reads the waits that the orchestrator has stored.
import { RolloutCode, type Service, type Task, type Wait } from '../../proto/index.ts'
import { nameOf } from './object-names.ts'
import { rolloutOf } from './rollout-record.ts'
import { isDesired } from './task.ts'
import { isRollback, isUpdating } from './update.ts'
import { storedWait } from './wait.ts'

/** Returns what has held up the service's update for some time. */
export function updateWait(service: Service): Wait | undefined {
  const { updateReason: reason } = rolloutOf(service)
  if (!isUpdating(service) || isRollback(service)) return undefined
  if (reason?.code !== RolloutCode.REASON_TEXT) return undefined
  return storedWait(reason.wait, reason.detail, nameOf(service))
}

/** Returns what has kept a change from stopping the task for some time. */
export function stopWait(task: Task): Wait | undefined {
  return isDesired(task) ? storedWait(task.wait, task.groupWait, task.serviceName) : undefined
}
