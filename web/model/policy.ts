import type { ConsoleServiceRow } from '../../proto/console.ts'
import { UpdateFailureAction, UpdateOrder } from '../../proto/index.ts'
import type { RolloutRecord } from '../../services/release/rollout-record.ts'
import {
  isPaused,
  isPausedManually,
  isRollback,
  isUpdating,
} from '../../services/release/update.ts'
import { WATCH_MS } from '../../services/release/working-revision.ts'
import { hasDefaultMonitor } from '../../services/spec/default-monitor.ts'
import { count } from './text.ts'
import { span } from './time.ts'

const kindOf = (service: RolloutRecord): 'rollback' | 'update' =>
  isRollback(service) ? 'rollback' : 'update'

/** Tells the user how to proceed with a paused update. Empty if the update is not paused. */
export function pausedText(
  service: RolloutRecord & Pick<ConsoleServiceRow, 'hasPrevious'>,
): string {
  if (!isPaused(service)) return ''
  if (isPausedManually(service))
    return `No more tasks will be replaced until you resume the ${kindOf(service)}.`
  const back = service.hasPrevious && !isRollback(service) ? 'Roll back, or edit' : 'Edit'
  return `No more tasks will be replaced. ${back} the service. To retry all tasks, resume the ${kindOf(service)}.`
}

/** Describes the policy by which tasks are being replaced: the rollback's or the update's. */
export function policyText(service: RolloutRecord & Pick<ConsoleServiceRow, 'spec'>): string {
  // After a completed rollback, further changes follow the update policy again.
  const what = isUpdating(service) || isPaused(service) ? kindOf(service) : 'update'
  const config = service.spec?.[what]
  if (!config) return ''
  const { parallelism, delayMs, monitorMs, order, failureAction } = config
  const afterFailure =
    failureAction === UpdateFailureAction.FAILURE_ROLLBACK
      ? 'the service is rolled back'
      : `the ${what} ${failureAction === UpdateFailureAction.FAILURE_CONTINUE ? 'continues' : 'pauses'}`
  const many =
    parallelism === 0
      ? 'All tasks are replaced at the same time'
      : `${count(parallelism, 'task')} at a time`
  const pause = delayMs === 0 ? '' : `, ${span(delayMs)} apart`
  const first =
    order === UpdateOrder.START_FIRST
      ? 'new tasks start before old ones stop'
      : 'old tasks stop before new ones start'
  const watch =
    what === 'update' && hasDefaultMonitor(config)
      ? ` Repeated crashes or mostly 5xx responses count as a failure until ${span(WATCH_MS)} after the update.`
      : ''
  return `${many}${pause}; ${first}. If a new task fails within ${span(monitorMs)}, ${afterFailure}.${watch}`
}
