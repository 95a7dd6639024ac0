// Evaluates a task on a private cluster view from which other tasks are temporarily removed.
import type { Task } from '../../proto/index.ts'
import type { ClusterView } from './cluster-view.ts'
import { filtersFor } from './filters.ts'
import { type Filter, passesAll } from './filters/filter.ts'
import { LOCAL_DATA } from './filters/local-data.ts'
import type { SchedulerNodeInfo } from './node-info.ts'

/** Runs `work` without these tasks, and then restores them, even if `work` has placed them. */
export function withoutTasks<T>(view: ClusterView, tasks: readonly Task[], work: () => T): T {
  const known = tasks.flatMap(({ id }) => view.task(id) ?? [])
  for (const { id } of tasks) view.removeTask(id)
  try {
    return work()
  } finally {
    for (const { id } of tasks) view.removeTask(id)
    for (const task of known) view.putTask(task)
  }
}

/** Returns the filters that stopping the predecessor would lift only by abandoning its data. */
export function dataGuards(view: ClusterView, task: Task): readonly Filter[] {
  return view.forTask(task, () => filtersFor(task, view).filter(({ name }) => name === LOCAL_DATA))
}

/**
 * Returns a node that can run the task. A nearly full node does not count even if the task is bound
 * to it: the task's image may not fit, so it is no reason to stop a running task.
 */
export function fittingNode(
  view: ClusterView,
  task: Task,
  guards: readonly Filter[] = [],
): SchedulerNodeInfo | undefined {
  return view.forTask(task, () => {
    const filters = [...guards, ...filtersFor(task, view)]
    for (const info of task.nodeId === '' ? view.nodes.values() : [view.nodes.get(task.nodeId)])
      if (info && !info.node.description?.diskPressure && passesAll(filters, info)) return info
    return undefined
  })
}
