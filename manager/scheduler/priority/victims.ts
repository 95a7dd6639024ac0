// Decides which tasks may be evicted, and which of them have to go.
import { RestartCondition, type Service, type Task, TaskState } from '../../../proto/index.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import { inheritsVolumes, isScratchTarget } from '../../../services/data/kept-volumes.ts'
import { isJob } from '../../../services/service/service.ts'
import { isMoving } from '../../../services/task/shutdown.ts'
import { byAge, isActive, isSameSlot, observedState } from '../../../services/task/task.ts'

/** The number of combinations of tasks to try on one node before settling for the best so far. */
const COMBINATIONS_MAX = 1_000

/** Whether Skein can stop the task and start it again later, without losing work or data. */
export function canComeBack(task: Task, service: Service | undefined): boolean {
  if (!service?.spec || isJob(service.spec)) return false
  if (task.spec?.restart?.condition === RestartCondition.NONE) return false
  return !hasAnonymousData(task) && mountedVolumes(task).every(({ isRequired }) => isRequired)
}

function hasAnonymousData(task: Task): boolean {
  const { status, storage } = task
  const reported = status?.anonymousVolumes
  const isReportDue =
    storage?.keepsVolumes && !reported && observedState(task) === TaskState.RUNNING
  if (isReportDue || inheritsVolumes(task)) return true
  return claimsOf(task).some(
    ({ kind, mount }) => kind === 'anonymous' && !isScratchTarget(normalPath(mount.target)),
  )
}

/**
 * Whether stopping the task would affect more than the task itself: it takes part in a move, it is
 * about to take over from another task, or another container runs in its namespaces.
 * @param siblings the tasks of its service
 * @param neighbours the tasks on its node
 */
export function isEntangled(
  task: Task,
  siblings: readonly Task[],
  neighbours: readonly Task[],
): boolean {
  return (
    isMoving(task) ||
    siblings.some(other => isSameSlot(other, task) && byAge(other, task) < 0 && isActive(other)) ||
    neighbours.some(other => other.joinedTaskId === task.id && isActive(other))
  )
}

/**
 * Returns the smallest subset of `candidates` that is enough, or undefined if there is none. Among
 * subsets of the same size, it avoids the candidates at the end of the list.
 * @param size an estimate of how much a candidate contributes
 */
export function fewest<T>(
  candidates: readonly T[],
  isEnough: (chosen: readonly T[]) => boolean,
  size: (candidate: T) => number,
): readonly T[] | undefined {
  if (!isEnough(candidates)) return undefined
  let budget = COMBINATIONS_MAX
  for (let count = 0; count <= candidates.length && budget > 0; count++)
    for (const chosen of combinations(candidates, count, candidates.length)) {
      if (isEnough(chosen)) return chosen
      budget -= 1
      if (budget === 0) break
    }
  // Sparing the smallest candidates first is exact if only one kind of resource is short.
  let chosen = candidates
  for (const spared of candidates.toReversed().sort((a, b) => size(a) - size(b))) {
    const rest = chosen.filter(each => each !== spared)
    if (isEnough(rest)) chosen = rest
  }
  return chosen
}

/** Yields the subsets of `count` items below index `end`, ordered by their last item. */
function* combinations<T>(items: readonly T[], count: number, end: number): Iterable<readonly T[]> {
  if (count === 0) return yield []
  for (let last = count - 1; last < end; last++)
    for (const others of combinations(items, count - 1, last)) yield [...others, items[last] as T]
}
