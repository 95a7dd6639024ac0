// Selects the tasks that explain why a service is not running properly.
import type { ConsoleTaskRow } from '../../proto/console.ts'
import { TaskState } from '../../proto/index.ts'
import { STABLE_RUN_MS } from '../../services/task/crash.ts'
import type { ServiceView } from './service.ts'
import { historyOf, isCurrent } from './slots.ts'

/** Returns a task that is waiting for a node. */
export function pendingTask({ tasks }: Pick<ServiceView, 'tasks'>): ConsoleTaskRow | undefined {
  return tasks.find(({ state, crashes }) => state < TaskState.ASSIGNED && crashes === 0)
}

/**
 * Returns the latest failed task, unless the service has changed or recovered since. A recent
 * failure counts even while all tasks are running, because a crash loop has such moments.
 */
export function currentFailure(
  {
    service,
    look,
    mode,
    running,
    wanted,
  }: Pick<ServiceView, 'service' | 'look' | 'mode' | 'running' | 'wanted'>,
  all: readonly ConsoleTaskRow[],
  nowMs: number,
): ConsoleTaskRow | undefined {
  const failed = historyOf(all).find(({ state }) => state === TaskState.FAILED)
  if (failed && !isCurrent(failed, service) && all.some(task => supersedes(task, failed)))
    return undefined
  if (!failed || look === 'failed') return failed
  if (mode === 'job' || wanted === 0 || !isCurrent(failed, service)) return undefined
  return running === 0 || nowMs - failed.sinceMs < STABLE_RUN_MS ? failed : undefined
}

/** Whether a later task shows that the revision has recovered, or that another one cannot start. */
function supersedes(task: ConsoleTaskRow, failed: ConsoleTaskRow): boolean {
  if (task.order <= failed.order) return false
  return task.fingerprint === failed.fingerprint
    ? task.state === TaskState.RUNNING && task.slot === failed.slot
    : task.state === TaskState.REJECTED || task.state <= TaskState.PREPARING
}
