import type { Task, TaskSpec } from '../../../proto/index.ts'
import { isDesired } from '../../../services/model/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { ClusterView } from './cluster-view.ts'
import { filtersFor } from './filters.ts'
import { passesAll } from './filters/filter.ts'

/**
 * Whether a pending task can be placed: `soon` if tasks that are already stopping will free enough
 * capacity, `instead` if its predecessors must be stopped first, and `none` if it would not fit in
 * either case.
 */
export type CapacityOutlook = 'soon' | 'instead' | 'none'

export function capacityOutlook(
  task: Task,
  predecessors: readonly Task[],
  state: ReadTx,
): CapacityOutlook {
  const view = ClusterView.of(state)
  view.removeTask(task.id)
  for (const other of state.list('task')) if (!isDesired(other)) view.removeTask(other.id)
  const fitsNow = (): boolean => view.places.lend([task], () => fitsIn(view, task))
  if (fitsNow()) return 'soon'
  for (const { id } of predecessors) view.removeTask(id)
  return fitsNow() ? 'instead' : 'none'
}

/** Returns the first of the running tasks for which no node could run a task with this placement. */
export function firstUnplaceable(
  tasks: readonly Task[],
  placement: TaskSpec['placement'],
  state: ReadTx,
): Task | undefined {
  if (tasks.length === 0) return undefined
  const view = ClusterView.of(state)
  return tasks.find(task => {
    view.removeTask(task.id)
    return !fitsIn(view, { ...task, nodeId: '', spec: task.spec && { ...task.spec, placement } })
  })
}

/**
 * A nearly full node does not count even if the task is bound to it: the task's image may not fit,
 * so it is no reason to stop a running task.
 */
function fitsIn(view: ClusterView, task: Task): boolean {
  const filters = filtersFor(task, view)
  return [...view.nodes.values()].some(
    info =>
      !info.node.description?.diskPressure &&
      (task.nodeId === '' || task.nodeId === info.node.id) &&
      passesAll(filters, info),
  )
}
