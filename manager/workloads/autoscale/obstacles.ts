// Finds the reasons, other than the load, to keep a service's replica count or to lower it.
import { type Service, type Task, TaskState } from '../../../proto/index.ts'
import { runningReplicas, withoutUnplaced } from '../../../services/service/autoscale.ts'
import { LOOP_FROM } from '../../../services/task/crash.ts'
import { effectiveService, rolloutOutcome } from '../../../services/release/rollout.ts'
import { createdAtMs, isDesired, observedState } from '../../../services/task/task.ts'
import { keptTarget } from '../admission/autoscale.ts'
import { DOWN_WINDOW_MS, type ScalingInput } from './decide.ts'

/** How long a task must run before its earlier crashes no longer prevent a scale-up. */
const RECOVERY_MS = 60_000
/** How long an update is held up by an added task that no node has room for. */
const UNPLACED_MS = 15_000

/** @param tasks the service's tasks, except those on lost nodes */
export function obstaclesOf(
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): ScalingInput['obstacles'] {
  const target = keptTarget(service, effectiveService(service).spec)
  if (target) {
    const reason = `each task has its own data in the anonymous volume at ${target}; mount a tmpfs there if the data is not needed`
    return { up: reason, down: reason }
  }
  const isRollingOut = ['inProgress', 'paused', 'awaitingPromotion'].includes(
    rolloutOutcome(service),
  )
  return {
    up: obstacleToAdding(service, tasks.filter(isDesired), nowMs),
    down: isRollingOut ? 'an update is in progress or paused' : undefined,
  }
}

function obstacleToAdding(
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): string | undefined {
  const isStarting = (task: Task): boolean => observedState(task) < TaskState.RUNNING
  const isNew = (task: Task): boolean =>
    observedState(task) !== TaskState.RUNNING ||
    nowMs - (task.status?.runningAtMs ?? 0) < RECOVERY_MS
  if (tasks.some(task => task.crashCount >= LOOP_FROM && isNew(task)))
    return 'tasks are crash-looping'
  if (tasks.some(task => task.nodeId === '')) return 'tasks are pending'
  // Some task is starting throughout an update, which must not prevent a scale-up.
  if (rolloutOutcome(service) !== 'inProgress')
    return tasks.some(isStarting) ? 'tasks are still starting' : undefined
  const last = service.scaling?.decisions.at(-1)
  const isFull = last?.unplaced && Math.abs(nowMs - last.atMs) < DOWN_WINDOW_MS
  return isFull ? 'no node had room for more tasks during this update' : undefined
}

/**
 * An update ends only once every slot has a running task. Returns the count without the added tasks
 * that prevent this, or undefined if there are none.
 */
export function countWithoutUnplaced(
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): number | undefined {
  if (rolloutOutcome(service) !== 'inProgress') return undefined
  const placed = withoutUnplaced(service, tasks)
  const kept = new Set(placed.tasks)
  const isOverdue = tasks.some(task => !kept.has(task) && nowMs - createdAtMs(task) >= UNPLACED_MS)
  return isOverdue ? runningReplicas(placed.service) : undefined
}
