// Detects a route whose tasks fail every request, from the counters of the nodes' proxies.
import type { RouteCounters, RouteStatus } from '../../../proto/index.ts'
import { portsText } from '../../../services/model/listening.ts'
import { isDesired, isServing } from '../../../services/model/task.ts'
import type { ReadTx } from '../../state/store/types.ts'

const MIN_FAILURES = 3
/** Older failures say little about the present. */
const MAX_AGE_MS = 10 * 60_000

export function withResponses(
  tx: Pick<ReadTx, 'get'>,
  route: RouteStatus,
  counters: readonly RouteCounters[],
): RouteStatus {
  if (route.state !== 'serving') return route
  const latest = counters
    .flatMap(({ routeId, tasks }) => (routeId === route.id ? tasks : []))
    .flatMap(({ taskId, failureStreak = 0, idleMs }) => {
      const task = tx.get('task', taskId)
      const isCurrent = task && isDesired(task) && isServing(task)
      return isCurrent && idleMs !== undefined ? { task, failureStreak, idleMs } : []
    })
  const successAgeMs = Math.min(
    MAX_AGE_MS,
    ...latest.flatMap(each => (each.failureStreak === 0 ? each.idleMs : [])),
  )
  const failing = latest.filter(({ idleMs }) => idleMs < successAgeMs)
  const failures = failing.reduce((sum, { failureStreak }) => sum + failureStreak, 0)
  if (failures < MIN_FAILURES) return route
  const listeners = failing[0]?.task.status?.container?.listeners
  const ports = listeners ? `; the container listens on ${portsText(listeners.ports)}` : ''
  const problem = {
    part: 'tasks',
    reason: `the last ${failures} requests to port ${route.port} all got a 5xx status or no response${ports}`,
    next: "check the application's logs, and that the port serves the route's protocol (HTTPS requires backend_tls)",
  }
  return { ...route, state: 'failing', problems: [problem, ...route.problems] }
}
