// Proxies hold a standalone container's requests from before it stops until it listens again.
// @see docs/design/docker-api.md#containers
import type { Task } from '../../proto/index.ts'
import { routedPorts } from '../task/listening.ts'
import { isServing } from '../task/task.ts'

/** As long as a proxy holds one request. It also ends a hold whose stop was never sent. */
export const HOLD_LIMIT_MS = 30_000

export function withRouteHold(task: Task, nowMs: number): Task {
  return { ...task, routeHold: { sinceMs: nowMs, pid: task.status?.container?.pid ?? 0 } }
}

/** Returns when the task's hold ends, or undefined if it has none. */
export function routeHoldEndMs(task: Task, nowMs: number): number | undefined {
  const { routeHold, routePorts, status } = task
  if (!routeHold) return undefined
  const { pid, listeners, exposedPorts = [] } = status?.container ?? {}
  const isReady =
    isServing(task) &&
    pid !== routeHold.pid &&
    routedPorts(routePorts, exposedPorts).every(port => listeners?.ports.includes(port) ?? true)
  const hasClockJumped = routeHold.sinceMs > nowMs + HOLD_LIMIT_MS
  return isReady || hasClockJumped ? nowMs : routeHold.sinceMs + HOLD_LIMIT_MS
}

/** Compose removes the old container some time before it starts the one that it has created. */
export function awaitsContainer({ routeHold, routePorts, status }: Task): boolean {
  return Boolean(routeHold) || (routePorts.length > 0 && status?.container?.state === 'created')
}
