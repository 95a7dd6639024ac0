// Rules that decide whether a slot's task is replaced. The orchestrator applies them, and clients
// that wait for a service use them to report its outcome.
import {
  type Node,
  NodeState,
  RestartCondition,
  type Service,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { mayComplete, restartCondition } from './completion.ts'
import { lackedData } from '../data/missing-data.ts'
import { isDirty } from './outdated.ts'
import { isBetweenRuns, isJob } from '../service/service.ts'
import { hasCompleted, appliedAtMs, byAge, isDesired, isTerminal, observedState } from './task.ts'
import { isRollback } from '../release/update.ts'
import { wasStoppedFirst } from './stop-cause.ts'
import { isDrainedFor } from '../node/node.ts'
import { hasCrashed, isShortageVictim } from './crash.ts'

/**
 * The attempts of a migration whose restart policy sets no limit. Its deploy must end, and a later
 * success would release what that deploy has reported as failed.
 */
const MIGRATION_ATTEMPTS = 5

/**
 * Whether the restart policy allows `task`, which has stopped, to be replaced. Attempts are counted
 * from the slot's stored tasks, so that a new leader computes the same count. The task reaper
 * retains max_attempts + 1 failures for this purpose.
 * @param siblings all tasks in the slot, including `task`
 */
export function mayRestart(task: Task, siblings: readonly Task[]): boolean {
  // A task that was not started because its data was missing is not an attempt.
  if (lackedData(task)) return true
  const policy = task.spec?.restart
  const condition = restartCondition(task)
  if (condition === RestartCondition.NONE) return false
  const completed = hasCompleted(task)
  if (condition === RestartCondition.ON_FAILURE && completed) return false
  if (task.status?.container?.failedByItself && !isShortageVictim(task)) return false
  const limit = policy?.maxAttempts ?? 0
  if (limit === 0 && task.isMigration && hasCrashed(task))
    return task.crashCount + 1 < MIGRATION_ATTEMPTS
  if (limit === 0 || !isFailure(task)) return true
  const failedAtMs = appliedAtMs(task)
  const windowMs = policy?.windowMs ?? 0
  const restarts = siblings
    .filter(other => other.id !== task.id && other.specVersion === task.specVersion)
    .filter(isFailure)
    .filter(other => windowMs === 0 || appliedAtMs(other) > failedAtMs - windowMs)
  return restarts.length < limit
}

/**
 * Whether the task exited or could not start, which uses up an attempt. A task that was stopped or
 * lost has not failed. Nor has a running container that was rejected because its node no longer
 * qualifies.
 */
export function isFailure(task: Task): boolean {
  const state = observedState(task)
  if (lackedData(task) || wasStoppedFirst(task) || task.leaving?.suspended) return false
  if (state === TaskState.REJECTED) return !task.status?.runningAtMs
  return state === TaskState.FAILED || state === TaskState.COMPLETE
}

/**
 * Returns the task that held the slot last, which is the newest one except for successors that
 * ended before they took over.
 * @param tasks oldest first
 */
export function lastHolder(tasks: readonly Task[]): Task | undefined {
  const heldUntilMs = (task: Task): number => {
    if (!task.status?.runningAtMs) return 0
    if (isFailure(task)) return appliedAtMs(task)
    return wasStoppedFirst(task) ? (task.leaving?.sinceMs ?? 0) : 0
  }
  const isOutlived = (task: Task, at: number): boolean =>
    isTerminal(observedState(task)) &&
    tasks.slice(0, at).some(older => heldUntilMs(older) > appliedAtMs(task))
  return tasks.findLast((task, at) => !isOutlived(task, at))
}

/**
 * Whether a new task is created for a slot whose tasks have all been shut down. A task that was
 * stopped ahead of its replacement, e.g. to move its volume, or with its stack, is always replaced.
 * @param last see lastHolder()
 */
export function willBeReplaced(last: Task, siblings: readonly Task[]): boolean {
  return wasStoppedFirst(last) || last.leaving?.suspended === true || mayRestart(last, siblings)
}

/**
 * Returns the slot's last task if neither the restart policy nor an update will replace it.
 * Otherwise returns undefined.
 * @param slot all of the slot's tasks, including outdated ones
 */
export function abandonedTask(
  service: Service,
  slot: readonly Task[],
  nodes: ReadonlyMap<string, Node>,
): Task | undefined {
  const isOfJob = service.spec !== null && isJob(service.spec)
  const tasks = slot
    .filter(task => task.desiredState < TaskState.REMOVE)
    .filter(task => !isOfJob || task.jobIteration === (service.jobStatus?.iteration ?? 0))
    .toSorted(byAge)
  const last = tasks.some(isDesired) ? tasks.at(-1) : lastHolder(tasks)
  if (last === undefined || isDesired(last)) return undefined
  if (willBeReplaced(last, tasks) && !isBetweenRuns(service)) return undefined
  const wanted = tasks.filter(isDesired)
  if (isOfJob) {
    const isComplete = tasks.some(task => hasCompleted(task))
    return isComplete || wanted.length > 0 ? undefined : last
  }
  const isOutdated = (task: Task): boolean => isDirty(task, service, nodes.get(task.nodeId))
  if (wanted.length > 0) {
    // If an update's last attempt in a slot has failed, the old task is left running.
    const wasTried = isFailure(last) && last.specVersion === service.meta?.specVersion
    return wasTried && wanted.every(task => isOutdated(task) && keepsRunning(task, nodes))
      ? last
      : undefined
  }
  // An update restarts slots whose task has stopped permanently, but a rollback does not restart
  // them.
  return isOutdated(last) && !isRollback(service) ? undefined : last
}

/**
 * Whether a rollback has nothing to run in the slot, because its program runs once. Unless it is a
 * migration, the last task of the restored spec shows that, if that task has not been pruned.
 */
export function isCompleteAfterRollback(
  service: Service,
  slot: readonly Task[],
  nodes: ReadonlyMap<string, Node>,
): boolean {
  if (!isRollback(service) || !service.spec || !mayComplete(service.spec.task)) return false
  if (isJob(service.spec) || slot.some(isDesired)) return false
  const tasks = slot.toSorted(byAge)
  const isRestored = (task: Task): boolean => !isDirty(task, service, nodes.get(task.nodeId))
  const holder = lastHolder(tasks)
  if (holder?.isMigration && !isRestored(holder)) return true
  const last = abandonedTask(service, slot, nodes)
  return last !== undefined && hasCompleted(tasks.findLast(isRestored) ?? last)
}

/**
 * Whether the task is expected to keep running. Returns false if the orchestrator may replace the
 * task because the task has stopped or its node is lost or drained.
 */
function keepsRunning(task: Task, nodes: ReadonlyMap<string, Node>): boolean {
  const node = nodes.get(task.nodeId)
  if (node === undefined || node.status?.state === NodeState.DOWN) return false
  const isDrained = isDrainedFor(node, task.serviceId)
  return observedState(task) === TaskState.RUNNING && !isDrained
}
