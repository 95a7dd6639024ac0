import type { Task, TaskSpec } from '../../proto/index.ts'
import { pathsOfTask } from '../../services/data/selections.ts'
import { holdsResources, isDesired } from '../../services/task/task.ts'
import type { ReadTx } from '../state/store/types.ts'
import { ClusterView } from './cluster-view.ts'
import { isInCycle, type WaitGraph, waitGraph } from './exchanges.ts'
import { dataGuards, fittingNode, withoutTasks } from './what-if.ts'
import { isStandby } from '../../services/task/standby.ts'
import { copiesLeftAsEmpty } from '../data/paths/placement.ts'

/**
 * Whether a pending task can be placed: `soon` if tasks that are already stopping will free enough
 * capacity, `instead` if its predecessors must be stopped first, and `none` if it would not fit in
 * either case. `instead` includes a standby that exchanges room with other slots (see waitGraph()).
 */
export type CapacityOutlook = 'soon' | 'instead' | 'none'

/** The cluster as it will be once the tasks that are stopping have gone. */
interface Forecast {
  /** Identifies the state that the view was built from. */
  readonly stamp: string
  readonly view: ClusterView
  waits?: WaitGraph
}

const forecasts = new WeakMap<ReadTx, Forecast>()

export function capacityOutlook(
  task: Task,
  predecessors: readonly Task[],
  state: ReadTx,
): CapacityOutlook {
  const forecast = forecastOf(state)
  const { view } = forecast
  const alone = withoutTasks(view, [task], (): CapacityOutlook => {
    // The limit of replicas per node expects a preassigned task to be on its node.
    if (!holdsResources(task)) view.putTask(task)
    if (fittingNode(view, task)) return 'soon'
    const guards = dataGuards(view, task)
    // A task without `meta` is judged by the last check of its host paths.
    const probe = awaitsLastWrite(task, view) ? { ...task, meta: null } : task
    const fits = withoutTasks(view, predecessors, () => fittingNode(view, probe, guards))
    return fits ? 'instead' : 'none'
  })
  if (alone !== 'none' || !isStandby(task)) return alone
  forecast.waits ??= waitGraph(view)
  return isInCycle(forecast.waits, task.id) ? 'instead' : 'none'
}

/** Whether a check of the task's host paths cannot finish until its predecessor has stopped. */
function awaitsLastWrite(task: Task, view: ClusterView): boolean {
  if (!isStandby(task)) return false
  const context = { node: (id: string) => view.nodes.get(id)?.node }
  return pathsOfTask(task)
    .flatMap(({ path }) => copiesLeftAsEmpty(task, view.paths.copies(path), context))
    .some(({ nodeId }) => view.slots.others(task).some(other => other.task.nodeId === nodeId))
}

function forecastOf(state: ReadTx): Forecast {
  const stamp = `${state.version}/${state.writeCount ?? 0}`
  const known = forecasts.get(state)
  if (known?.stamp === stamp) return known
  const forecast = { stamp, view: ClusterView.of(state) }
  for (const task of state.list('task')) if (!isDesired(task)) forecast.view.removeTask(task.id)
  forecasts.set(state, forecast)
  return forecast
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
    return !fittingNode(view, {
      ...task,
      nodeId: '',
      spec: task.spec && { ...task.spec, placement },
    })
  })
}
