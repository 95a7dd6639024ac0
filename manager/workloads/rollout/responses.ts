// Counts the HTTP responses of new tasks and of the other tasks (see docs/design/judge.md).
import type { ResponseCounts, RouteCounters } from '../../../proto/index.ts'
import { responsesOf } from '../../../services/routes/counters.ts'

export const NO_RESPONSES: ResponseCounts = { total: 0, errors: 0, othersTotal: 0, othersErrors: 0 }

/** Counts are stored again when one of them has grown by this factor. */
const GROWTH = 1.2

/** The responses that one node's proxy has received from each task, by task ID. */
export type TaskResponses = ReadonlyMap<string, { readonly total: number; readonly errors: number }>

/**
 * Sums over all routes.
 * @param isLenient if true, a task's own 503 responses are not errors
 */
export function responsesByTask(
  routes: readonly RouteCounters[],
  isLenient = false,
): TaskResponses {
  const sums = new Map<string, { total: number; errors: number }>()
  for (const { taskId, counters, unavailable = 0 } of routes.flatMap(route => route.tasks)) {
    if (!counters) continue
    const { total = 0, errors = 0 } = sums.get(taskId) ?? {}
    const added = counters.status_5xx - (isLenient ? unavailable : 0)
    sums.set(taskId, { total: total + responsesOf(counters), errors: errors + added })
  }
  return sums
}

/**
 * Adds the responses between two samples from one node. The interval is skipped if the node did not
 * have a canary task throughout, or if its counters restarted, so that both groups of tasks are
 * always counted over the same period.
 * @param isCanary maps task IDs to their group. Other tasks are ignored
 */
export function addInterval(
  counts: ResponseCounts,
  [before, after]: readonly [TaskResponses, TaskResponses],
  isCanary: ReadonlyMap<string, boolean | undefined>,
): ResponseCounts {
  const changes = [...after].flatMap(([taskId, { total, errors }]) => {
    const [earlier, canary] = [before.get(taskId), isCanary.get(taskId)]
    if (!earlier || canary === undefined) return []
    return [{ canary, total: total - earlier.total, errors: errors - earlier.errors }]
  })
  const hasRestarted = changes.some(({ total, errors }) => errors < 0 || total < errors)
  if (hasRestarted || !changes.some(({ canary }) => canary)) return counts
  const sum = (canary: boolean, counter: 'total' | 'errors'): number =>
    changes.reduce((all, change) => all + (change.canary === canary ? change[counter] : 0), 0)
  return {
    total: counts.total + sum(true, 'total'),
    errors: counts.errors + sum(true, 'errors'),
    othersTotal: counts.othersTotal + sum(false, 'total'),
    othersErrors: counts.othersErrors + sum(false, 'errors'),
  }
}

/**
 * Returns the counts to store while the canary is running. The stored counts are kept until they
 * are noticeably out of date, so that a canary that runs for days causes few writes.
 */
export function countsToStore(
  stored: ResponseCounts | null,
  current: ResponseCounts | null,
): ResponseCounts | null {
  if (!stored || !current) return current ?? stored
  const counters = ['total', 'errors', 'othersTotal', 'othersErrors'] as const
  return counters.some(counter => current[counter] > GROWTH * stored[counter]) ? current : stored
}
