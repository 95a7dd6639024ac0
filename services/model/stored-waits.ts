// Reads the waits that the orchestrator has stored.
import {
  type Retirement,
  RolloutCode,
  type Service,
  type Task,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { nameOf } from './object-names.ts'
import { rolloutOf } from './rollout-record.ts'
import { isDesired } from './task.ts'
import { isRollback, isUpdating } from './update.ts'
import { storedWait, waitCause, waitOf } from './wait.ts'
import { KEEPS_SERVING } from './wait-reasons.ts'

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

/** Returns the fields in which a pruned service stores its wait. */
export function retirementFields(wait: Wait): Pick<Retirement, 'wait' | 'waitsFor'> {
  return { wait, waitsFor: waitCause(wait).slice(KEEPS_SERVING.length) }
}

/** Returns why a pruned service still runs. */
export function retirementWait(service: Service): Wait | undefined {
  if (!service.retirement) return undefined
  const { wait, waitsFor } = service.retirement
  const detail = KEEPS_SERVING + waitsFor
  if (wait && waitCause(wait) === detail) return wait
  const plain = waitOf(WaitReason.WAIT_RETIREMENT, { subject: nameOf(service), detail })
  return { ...plain, reason: WaitReason.WAIT_OTHER }
}
