import {
  type Node,
  type Service,
  type Task,
  TaskState,
  UpdateFailureAction,
} from '../../proto/index.ts'
import { crashText, hasCrashed } from './crash.ts'
import { isHealthOverdue } from './first-health.ts'
import { eligibleNodes } from './global.ts'
import { abandonedTask } from './restart.ts'
import { isCanarySlot } from './rollout.ts'
import { isGlobal, isJob } from './service.ts'
import { hasCompleted, isVacating, observedState, taskLabel, taskName } from './task.ts'
import { isDirty } from './outdated.ts'
import { activeConfig, isUpdating } from './update.ts'

// Detects services that cannot converge, so that their stack deploy can fail. Docker clients poll a
// service's up-to-date tasks until enough are running. With Swarm they would poll forever; Skein
// returns an error instead.

/** Number of consecutive failures after which a task is not expected to succeed. */
const SAME_FAILURES = 3
/** How long a task may remain unscheduled before the client stops waiting for it. */
const UNPLACED_MS = 60_000

/** Causes outside the spec, after which the service can still converge. */
export interface FailureExcuses {
  /** Whether a node that could run the tasks is unavailable. */
  awaitsNode(): boolean
  /** Whether the task has crashed while its node or a dependency was unavailable. */
  isExcused(task: Task): boolean
}

/**
 * Returns a user-facing explanation of why the service cannot converge with its current spec, or
 * undefined if it can still converge.
 * @param tasks all of the service's tasks, including outdated ones
 * @param nowMs wall time, Unix ms
 */
export function permanentFailureReason(
  service: Service,
  tasks: readonly Task[],
  nodes: ReadonlyMap<string, Node>,
  nowMs: number,
  excuses?: FailureExcuses,
): string | undefined {
  if (endsByItself(service) || service.spec === null) return undefined
  const eligible = isGlobal(service.spec)
    ? new Set(eligibleNodes(service, [...nodes.values()]).map(node => node.id))
    : undefined
  if (eligible?.size === 0) {
    if (excuses?.awaitsNode()) return undefined
    const ageMs = nowMs - (service.meta?.updatedAtMs ?? nowMs)
    return ageMs >= UNPLACED_MS ? 'no node satisfies its placement constraints' : undefined
  }
  // A stopping task may still hold the port or reservation that its replacement is waiting for.
  const isFreeingCapacity = tasks.some(task => isVacating(task, nodes.get(task.nodeId)))
  const counted = tasks.filter(
    task =>
      task.desiredState < TaskState.REMOVE &&
      !isCanarySlot(service.rollout, task.slot) &&
      (eligible?.has(task.nodeId) ?? true),
  )
  for (const slot of slotsOf(counted)) {
    const newest = slot.at(-1) as Task
    const abandoned = abandonedTask(service, slot, nodes)
    if (abandoned !== undefined)
      return `${taskLabel(abandoned, nodes.get(abandoned.nodeId))} stopped and will not be restarted: ${crashText(abandoned)}`
    if (isDirty(newest, service, nodes.get(newest.nodeId))) continue
    const mayBePlaced = isFreeingCapacity || excuses?.awaitsNode()
    const reason =
      crashReason(service, slot, excuses) ?? (mayBePlaced ? undefined : unplaced(newest, nowMs))
    if (reason !== undefined) return `${taskLabel(newest, nodes.get(newest.nodeId))} ${reason}`
  }
  return undefined
}

/**
 * Whether the update stops automatically when it fails. In that case it is paused or rolled back,
 * and clients detect that state directly.
 */
function endsByItself(service: Service): boolean {
  const action = activeConfig(service)?.failureAction
  return isUpdating(service) && action !== UpdateFailureAction.FAILURE_CONTINUE
}

/** Groups tasks by slot, oldest first within each slot. */
function slotsOf(tasks: readonly Task[]): readonly (readonly Task[])[] {
  const byAge = tasks.toSorted((a, b) => a.createdOrder - b.createdOrder)
  return [...Map.groupBy(byAge, taskName).values()]
}

function crashReason(
  service: Service,
  slot: readonly Task[],
  excuses?: FailureExcuses,
): string | undefined {
  const newest = slot.at(-1)
  if (newest === undefined) return undefined
  if (observedState(newest) === TaskState.RUNNING) return undefined
  if (isHealthOverdue(newest)) return 'has not passed its health check'
  const job = service.spec !== null && isJob(service.spec)
  if (job && slot.some(task => hasCompleted(task))) return undefined

  // A migration has failed only once it is no longer retried.
  if (newest.isMigration) return undefined
  const failed = slot.filter(hasCrashed)
  const last = failed.at(-1)
  if (!last || excuses?.isExcused(last)) return undefined
  // One crash after a dependency's outage is not a crash loop of the new revision.
  const before = failed.at(-2)
  if (service.updateStatus && before && excuses?.isExcused(before)) return undefined
  if (failed.length >= SAME_FAILURES && newest.crashCount >= SAME_FAILURES)
    return `failed ${newest.crashCount} times in a row: ${crashText(last)}`
  return undefined
}

function unplaced(task: Task, nowMs: number): string | undefined {
  const waitedMs = nowMs - (task.meta?.createdAtMs ?? nowMs)
  const isPending = observedState(task) === TaskState.PENDING
  return isPending && task.explanation !== null && waitedMs >= UNPLACED_MS
    ? `cannot be scheduled: ${task.explanation.summary}`
    : undefined
}
