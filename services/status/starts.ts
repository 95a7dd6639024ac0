// The problems of services whose tasks take too long to become ready.
import { type Service, type Task, TaskState } from '../../proto/index.ts'
import { pluralize } from '../format/counted.ts'
import { awaitsPorts } from '../task/listening.ts'
import { effectiveService, isRolloutHeld } from '../release/rollout.ts'
import { servingRevisions } from '../release/serving-text.ts'
import {
  appliedAtMs,
  createdAtMs,
  isDesired,
  isRunnable,
  isTerminal,
  observedState,
} from '../task/task.ts'
import { waitCause, waitText } from '../wait/wait.ts'
import { routePortsOf } from '../routes/servers.ts'
import { type Finding, REPORT_AFTER_MS } from './problem.ts'
import type { NodesById } from './replicas.ts'
import { oldTaskWait, phaseWait } from './waits.ts'

/** How long a replacement may take to start while a service without routes has no running task. */
const OUTAGE_MS = 45_000

/** Whether the task's container has been started, and should be ready by now. */
export function isSlowToStart(task: Task, nowMs: number): boolean {
  if (!isDesired(task) || observedState(task) !== TaskState.STARTING) return false
  const startPeriodMs = task.spec?.container?.healthcheck?.startPeriodMs ?? 0
  return nowMs - appliedAtMs(task) >= Math.max(REPORT_AFTER_MS, startPeriodMs)
}

/** Whether the agent keeps retrying, as it does for a rate-limited pull. */
function failsToPrepare(task: Task, nowMs: number): boolean {
  const isRetrying = observedState(task) === TaskState.PREPARING && Boolean(task.status?.error)
  return isRetrying && isDesired(task) && nowMs - createdAtMs(task) >= REPORT_AFTER_MS
}

export function unreadyCause(task: Task): string {
  const { error, container } = task.status ?? {}
  const isPreparing = observedState(task) === TaskState.PREPARING
  if ((isPreparing || awaitsPorts(task)) && error) return error
  if (container?.health === 'starting') return 'its health check has not passed yet'
  if (container?.health === 'unhealthy') return 'its health check is failing'
  return `its new task is ${isPreparing ? 'still being prepared' : 'not ready yet'}`
}

/** @param tasks those on reachable nodes */
export function slowStartFinding(
  service: Service,
  tasks: readonly Task[],
  remedy: string,
  nowMs: number,
): Finding | undefined {
  const slow = tasks.filter(task => isSlowToStart(task, nowMs) || failsToPrepare(task, nowMs))
  if (!slow[0]) return undefined
  const serving = service.watch ? `; ${servingRevisions(service, tasks)}` : ''
  const message = `has ${pluralize(slow.length, 'task')} still starting: ${unreadyCause(slow[0])}${serving}`
  const sinceMs = appliedAtMs(slow[0])
  return { code: 'tasks-starting', message, remedy, sinceMs, tasks: slow.length }
}

/**
 * Reports a service without a running task that has routes, or that used to run.
 * @param slots each oldest first
 */
export function outageFinding(
  service: Service,
  slots: readonly (readonly Task[])[],
  nodes: NodesById,
  remedy: string,
  nowMs: number,
): Finding | undefined {
  const tasks = slots.flat()
  const { routes = [] } = effectiveService(service).spec ?? service.spec ?? {}
  const sinceMs = outageStartMs(service, tasks)
  const isDue =
    routePortsOf(routes).length > 0
      ? nowMs - sinceMs >= REPORT_AFTER_MS
      : slots.some(slot => hasLateReplacement(slot, nowMs))
  const old = slots.map(awaitedTask).find(Boolean)
  if (old && nowMs - sinceMs >= REPORT_AFTER_MS) {
    // The task's error may quote its health check, whose output may contain secrets.
    const status = old.status && { ...old.status, error: '' }
    const message = `has no running task: ${waitCause(oldTaskWait({ ...old, status }, nodes))}`
    const severity = isDue ? 'critical' : 'warning'
    return { code: 'replicas-missing', severity, message, remedy, sinceMs }
  }
  if (!isDue) return undefined
  const task = tasks.findLast(isRunnable)
  const held = isRolloutHeld(service) ? service.rollout : null
  const cause = task ? unreadyCause(task) : held && 'its rollout has not started any yet'
  const message = `has no running task${cause ? `: ${cause}` : ''}`
  const wait = phaseWait(service)
  const output = held ? [wait ? waitText(wait) : held.message] : []
  return { code: 'replicas-missing', severity: 'critical', message, remedy, sinceMs, output }
}

/** Returns the stopping task that the slot's next task has to wait for. */
function awaitedTask(slot: readonly Task[]): Task | undefined {
  if (slot.findLast(isDesired)?.desiredState !== TaskState.READY) return undefined
  const started: readonly TaskState[] = [TaskState.STARTING, TaskState.RUNNING]
  return slot.findLast(task => !isDesired(task) && started.includes(observedState(task)))
}

function hasLateReplacement(slot: readonly Task[], nowMs: number): boolean {
  const [task, previous] = [slot.at(-1), slot.at(-2)]
  if (!task || !previous?.status?.runningAtMs || previous.leaving?.suspended) return false
  const isStarting = isDesired(task) && observedState(task) === TaskState.STARTING
  return isStarting && nowMs - appliedAtMs(task) >= OUTAGE_MS
}

/** Returns when the last task stopped serving, or when the service was asked to run. */
function outageStartMs({ meta }: Service, all: readonly Task[]): number {
  const latest = (times: readonly number[]): number => times.reduce((a, b) => Math.max(a, b), 0)
  const stoppedMs = latest(all.map(({ leaving }) => (leaving?.suspended ? leaving.sinceMs : 0)))
  const tasks = all.filter(
    task => task.desiredState !== TaskState.REMOVE && createdAtMs(task) > stoppedMs,
  )
  if (tasks.length === 0) return meta?.updatedAtMs ?? 0
  const endOf = (task: Task): number =>
    task.leaving?.sinceMs ??
    (isTerminal(observedState(task)) ? appliedAtMs(task) : (task.meta?.updatedAtMs ?? 0))
  const endedMs = latest(tasks.filter(({ status }) => status?.runningAtMs).map(endOf))
  return endedMs || tasks.map(createdAtMs).reduce((a, b) => Math.min(a, b))
}
