// Compares the HTTP responses of canary tasks with those of the other tasks (see
// docs/design/rollout.md).
import type { ResponseCounts, RouteCounters } from '../../../proto/index.ts'
import { responsesOf } from '../../../services/routes/counters.ts'

export const NO_RESPONSES: ResponseCounts = { total: 0, errors: 0, othersTotal: 0, othersErrors: 0 }

/** Fewer 5xx responses than this are treated as noise. */
const ERRORS_MIN = 5
/** The canary's odds of a 5xx response must exceed those of the other tasks by this factor. */
const ODDS_RATIO = 2
/** The canary's share of 5xx responses must exceed that of the other tasks by this margin. */
const MARGIN = 0.01
/** The probability that a canary that is as good as the other tasks is ever judged to be worse. */
const FALSE_ALARM = 0.001
/** Counts are stored again when one of them has grown by this factor. */
const GROWTH = 1.2

/** The responses that one node's proxy has received from each task, by task ID. */
export type TaskResponses = ReadonlyMap<string, { readonly total: number; readonly errors: number }>

/**
 * Sums over all routes.
 * @param isLenient if true, a task's own 503 responses are not errors. A 0.5 agent does not report
 * them separately, so all of its 5xx responses remain errors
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
 * Whether the canary's share of 5xx responses is both much higher than that of the other tasks and
 * too high to be chance. May be called after every sample.
 */
export function hasMoreServerErrors(counts: ResponseCounts): boolean {
  const { total, errors, othersTotal, othersErrors } = counts
  if (errors < ERRORS_MIN || othersTotal === 0) return false
  const [share, othersShare] = [errors / total, othersErrors / othersTotal]
  const isMuchHigher =
    share > othersShare + MARGIN &&
    share * (1 - othersShare) > ODDS_RATIO * othersShare * (1 - share)
  return isMuchHigher && isSignificant(counts)
}

/**
 * A sequential likelihood ratio test. If all tasks are equally good, each error comes from the
 * canary with a probability equal to the canary's share of the traffic. Dividing the likelihood
 * ratio by the number of errors plus 1 gives a lower bound of a mixture martingale, so by Ville's
 * inequality FALSE_ALARM holds no matter how often the test is repeated.
 */
function isSignificant({ total, errors, othersTotal, othersErrors }: ResponseCounts): boolean {
  const allErrors = errors + othersErrors
  const pooledShare = allErrors / (total + othersTotal)
  const term = (observed: number, responses: number): number =>
    observed === 0 ? 0 : observed * Math.log(observed / (pooledShare * responses))
  const logRatio = term(errors, total) + term(othersErrors, othersTotal)
  return logRatio >= Math.log((allErrors + 1) / FALSE_ALARM)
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
