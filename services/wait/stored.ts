// Reads the waits that the orchestrator has stored.
import {
  type Retirement,
  RolloutCode,
  type Service,
  type Task,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { nameOf } from '../kinds/object-names.ts'
import { rolloutOf } from '../release/rollout-record.ts'
import { isDesired } from '../task/task.ts'
import { isRollback, isUpdating } from '../release/update.ts'
import { waitCause, waitOf } from './wait.ts'
import { KEEPS_SERVING } from './reasons.ts'

/** Returns what has held up the service's update for some time. */
export function updateWait(service: Service): Wait | undefined {
  const { updateReason: reason } = rolloutOf(service)
  if (!isUpdating(service) || isRollback(service)) return undefined
  return reason?.code === RolloutCode.REASON_TEXT ? (reason.wait ?? undefined) : undefined
}

/** Returns what has kept a change from stopping the task for some time. */
export function stopWait(task: Task): Wait | undefined {
  // A wait without a text only carries a deadline.
  return isDesired(task) && task.groupWait ? (task.wait ?? undefined) : undefined
}

/** Returns the fields in which a pruned service stores its wait. */
export function retirementFields(wait: Wait): Pick<Retirement, 'wait' | 'waitsFor'> {
  return { wait, waitsFor: waitCause(wait).slice(KEEPS_SERVING.length) }
}

/** Returns why a pruned service still runs. */
export function retirementWait(service: Service): Wait | undefined {
  if (!service.retirement) return undefined
  // The deploy prunes the service, and the stack's loop stores the wait in a later transaction.
  return (
    service.retirement.wait ??
    waitOf(WaitReason.WAIT_RETIREMENT, { subject: 'its successor', service: nameOf(service) })
  )
}
