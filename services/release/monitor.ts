import {
  Monitoring,
  type Service,
  type ServiceSpec,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { isJob } from '../service/service.ts'
import { observedState } from '../task/task.ts'
import { activeConfig } from './update.ts'

// The monitoring period of a new task. The agent measures it, because the managers only see a task
// start or exit when a status report arrives, which can be seconds later on a busy node.

/**
 * The monitoring period for a task that has no health check and is not being monitored as part of
 * an update.
 */
export const SETTLE_MS = 1_000
/**
 * How long the agent may take, after the monitoring period ends, to confirm that the task is still
 * running. A hung engine can delay the confirmation.
 */
export const CONFIRM_LIMIT_MS = 30_000

/**
 * How long a repeatedly failing service is given to recover, measured from the most recent start of
 * another service.
 */
export const RECOVERY_MS = 20_000

/** Maximum time by which the agent may confirm a task before its monitoring period ends. */
const EARLY_MS = 500

/**
 * How long the agent monitors a newly started task of the service. This is slightly shorter than
 * the monitoring period, so that the agent's confirmation arrives before the period ends. Docker
 * clients measure the period themselves and expect the update to be complete when it ends.
 */
export function monitorMs(service: Service): number {
  const periodMs = periodOf(service)
  return periodMs - Math.min(EARLY_MS, Math.floor(periodMs / 4))
}

function periodOf(service: Service): number {
  const { spec } = service
  if (spec === null || isJob(spec)) return 0
  return activeConfig(service)?.monitorMs || (hasHealthcheck(spec) ? 0 : SETTLE_MS)
}

export function hasHealthcheck(spec: ServiceSpec): boolean {
  const test = spec.task?.container?.healthcheck?.test ?? []
  return test.length > 0 && test[0] !== 'NONE'
}

/** Whether the task was last reported as running and is still in its monitoring period. */
export function isMonitored({ status }: Task): boolean {
  return status?.state === TaskState.RUNNING && status.monitoring === Monitoring.MONITORED
}

/** Whether the task is running and has passed its monitoring period. */
export function hasPassedMonitoring(task: Task): boolean {
  return observedState(task) === TaskState.RUNNING && task.status?.monitoring === Monitoring.PROVEN
}
