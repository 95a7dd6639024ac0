import type { ServiceSpec, Task, TaskSpec } from '../../proto/index.ts'
import { claimsOfSpec, type DataClaim, isWrittenSource } from '../data/claims.ts'
import { formatDuration } from '../resource/parse.ts'
import { isJob } from '../service/service.ts'
import { isTerminal, observedState } from './task.ts'
import { routePortsOf } from '../routes/servers.ts'

/**
 * Default duration for which a task continues to serve requests after it is removed from every
 * node's endpoint table.
 */
export const DRAIN_WAIT_MS = 2_000
const LONG_GRACE_MS = 20_000

/** The named volumes and host paths that the task can write to, as written in its spec. */
export function writtenVolumes({ spec }: Pick<Task, 'spec'>): readonly string[] {
  return writtenClaims(spec).map(({ declaredSource }) => declaredSource)
}

/** Returns the claims of writtenVolumes(). */
export function writtenClaims(spec: TaskSpec | null | undefined): readonly DataClaim[] {
  return claimsOfSpec(spec).filter(isWrittenSource)
}

export function isOnHostNetwork(spec: TaskSpec | null): boolean {
  return spec?.container?.networkMode === 'host'
}

/**
 * How long, in ms, the task keeps serving after nodes stop sending it new connections, because
 * clients that recently resolved its name may still connect. This is the service's setting if there
 * is one, or DRAIN_WAIT_MS if the task is reachable through a network or a published port.
 * @param spec the service's spec, or null if the service was removed
 */
export function drainWaitMs(task: Task, spec: ServiceSpec | null): number {
  if (spec !== null && (spec.drainWaitMs !== undefined || isJob(spec))) return specDrainWaitMs(spec)
  const isReachable = task.networks.length > 0 || (task.endpoint?.ports.length ?? 0) > 0
  return isReachable || isOnHostNetwork(task.spec) ? DRAIN_WAIT_MS : 0
}

/** Returns the connection drain delay for the service's new tasks, in ms. */
export function specDrainWaitMs(spec: ServiceSpec): number {
  if (spec.drainWaitMs !== undefined) return spec.drainWaitMs
  const isReachable = [spec.task?.networks, spec.endpoint?.ports, routePortsOf(spec.routes)].some(
    list => list?.length,
  )
  return (isReachable || isOnHostNetwork(spec.task)) && !isJob(spec) ? DRAIN_WAIT_MS : 0
}

/**
 * Whether a task that should stop is being kept running because nodes may still send new
 * connections to it.
 */
export function isStopHeld(task: Task): boolean {
  return task.leaving !== null && task.leaving.withdrawnAtMs === 0
}

/** Whether a rebalance is moving the task to another node. */
export function isMoving(task: Task): boolean {
  return task.move !== null && task.move.givenUp === ''
}

/** Returns the task's stop grace period if users may notice it as a delay, or else ''. */
export function longGraceText({ spec }: Task): string {
  const graceMs = spec?.container?.stopGraceMs ?? 0
  return graceMs > LONG_GRACE_MS ? formatDuration(graceMs) : ''
}

/**
 * Explains why the shutdown of a task is or was delayed. Returns '' if there is nothing to explain.
 */
export function shutdownDelayText(task: Task): string {
  const { leaving } = task
  if (leaving === null) return ''
  const { unacknowledged: node } = leaving
  if (isStopHeld(task) && node !== '' && !isTerminal(observedState(task)))
    return `leaving: the daemon on ${node} is not running, and its host still sends requests to this task; start the daemon, or run: skein node update --availability pause ${node}`
  const why =
    leaving.stopFirst === '' ? [] : [`stops before its replacement starts: ${leaving.stopFirst}`]
  if (leaving.unacknowledged !== '')
    why.push(`${leaving.unacknowledged} did not acknowledge the removal of its endpoint`)
  if (isTerminal(observedState(task))) return why.join('; ')
  if (leaving.withdrawnAtMs === 0)
    return ['leaving: waiting for every node to remove its endpoint', ...why].join('; ')
  const grace = longGraceText(task)
  if (grace) why.unshift(`stopping: has up to ${grace} to exit after its stop signal`)
  if (leaving.waitMs <= (grace ? DRAIN_WAIT_MS : 0)) return why.join('; ')
  const duration = `${leaving.endsWhenIdle ? 'up to ' : ''}${formatDuration(leaving.waitMs)}`
  return [`leaving: draining connections for ${duration}`, ...why].join('; ')
}
