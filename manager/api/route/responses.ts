// Detects a route whose tasks fail every request, or far more than usual, from proxy counters.
import type { ErrorSurge, RouteCounters, RouteProblem, RouteStatus } from '../../../proto/index.ts'
import { portsText } from '../../../services/task/listening.ts'
import { isDesired, isServing } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { hasMoreServerErrors } from '../../../services/release/traffic.ts'
import { FORWARD_AUTH_FEATURE } from './status.ts'

const MIN_FAILURES = 3
/** Older failures say little about the present. */
const MAX_AGE_MS = 10 * 60_000
/** The least that a surge of errors needs to be a problem. */
const SURGE = { durationMs: 10_000, errors: 10, share: 0.1 }
/** A route that has had no errors is credited with this many responses. */
const ASSUMED_RESPONSES = 100

type Streak = Pick<RouteCounters, 'failureStreak' | 'idleMs'>

export function withResponses(
  tx: Pick<ReadTx, 'get'>,
  route: RouteStatus,
  counters: readonly RouteCounters[],
  nowMs: number,
): RouteStatus {
  if (route.state !== 'serving') return route
  const own = counters.filter(({ routeId }) => routeId === route.id)
  // An update may have corrected the route's auth settings without replacing a task.
  const ageMs = nowMs - (tx.get('service', route.ownerId)?.meta?.updatedAtMs ?? -Infinity)
  const sinceUpdate = own.filter(({ idleMs = Infinity }) => idleMs < ageMs)
  const problem = authProblem(route, sinceUpdate) ?? taskProblem(tx, route, own)
  if (problem) return { ...route, state: 'failing', problems: [problem, ...route.problems] }
  const surges = own.flatMap(({ surge }) => (surge && surge.idleMs < ageMs ? surge : []))
  const jump = surgeProblem(route, surges)
  return jump ? { ...route, problems: [jump, ...route.problems] } : route
}

function surgeProblem(route: RouteStatus, surges: readonly ErrorSurge[]): RouteProblem | undefined {
  if (!surges.some(({ durationMs }) => durationMs >= SURGE.durationMs)) return undefined
  const sum = (key: keyof ErrorSurge): number => surges.reduce((all, each) => all + each[key], 0)
  const [total, errors, othersErrors] = [sum('total'), sum('errors'), sum('usualErrors')]
  const othersTotal = Math.max(sum('usualTotal'), othersErrors === 0 ? ASSUMED_RESPONSES : 0)
  if (errors < Math.max(SURGE.errors, SURGE.share * total)) return undefined
  if (!hasMoreServerErrors({ total, errors, othersTotal, othersErrors })) return undefined
  const usual = Math.round((100 * othersErrors) / othersTotal)
  return {
    part: 'responses',
    reason: `${errors} of ${total} recent requests got a 5xx status or no response, compared with ${usual}% before`,
    next: `skein logs --tail 20 ${route.ownerName}`,
  }
}

/** While a route has ready tasks, only its auth service can make the proxy respond with a 5xx. */
function authProblem(
  route: RouteStatus,
  counters: readonly RouteCounters[],
): RouteProblem | undefined {
  const failures = failuresOf(failingAmong(counters))
  if (failures < MIN_FAILURES || !route.features.includes(FORWARD_AUTH_FEATURE)) return undefined
  return {
    part: 'tasks',
    reason: `forward authentication: the last ${failures} requests all got a 5xx status, because the auth service did not respond or failed`,
    next: "check the port in the route's forward_auth, and the auth service's logs",
  }
}

function taskProblem(
  tx: Pick<ReadTx, 'get'>,
  route: RouteStatus,
  counters: readonly RouteCounters[],
): RouteProblem | undefined {
  const current = counters
    .flatMap(({ tasks }) => tasks)
    .flatMap(each => {
      const task = tx.get('task', each.taskId)
      return task && isDesired(task) && isServing(task) ? { ...each, task } : []
    })
  const failing = failingAmong(current)
  const failures = failuresOf(failing)
  if (failures < MIN_FAILURES) return undefined
  const listeners = failing[0]?.task.status?.container?.listeners
  const ports = listeners ? `; the container listens on ${portsText(listeners.ports)}` : ''
  return {
    part: 'tasks',
    reason: `the last ${failures} requests to port ${route.port} all got a 5xx status or no response${ports}`,
    next: "check the application's logs, and that the port serves the route's protocol (HTTPS requires backend_tls)",
  }
}

/** Returns the counters whose failures are recent, and newer than every success. */
function failingAmong<T extends Streak>(counters: readonly T[]): readonly T[] {
  const successAgeMs = Math.min(
    MAX_AGE_MS,
    ...counters.flatMap(({ failureStreak, idleMs }) => (failureStreak ? [] : (idleMs ?? []))),
  )
  return counters.filter(({ idleMs = Infinity }) => idleMs < successAgeMs)
}

function failuresOf(counters: readonly Streak[]): number {
  return counters.reduce((sum, { failureStreak = 0 }) => sum + failureStreak, 0)
}
