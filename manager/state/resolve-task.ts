import type { Task } from '../../proto/index.ts'
import { isRunnable } from '../../services/task/task.ts'
import type { ReadTx } from './store/types.ts'

/**
 * Finds a task by ID, ID prefix, full name ("web.1.<id>"), slot ("web.1") or node ("agent.h1"). If
 * a slot has several tasks, prefers the task that should be running, and otherwise the newest.
 * @throws StatusError NotFound, or InvalidArgument if the reference is ambiguous
 */
export function resolveTask(tx: ReadTx, reference: string): Task {
  const tasks = tasksOfPlace(tx, reference)
  return tasks.findLast(isRunnable) ?? tasks.at(-1) ?? tx.resolve('task', reference)
}

/**
 * Returns a service's tasks in the given slot or on the given node. Service names and hostnames can
 * contain dots.
 */
function tasksOfPlace(tx: ReadTx, reference: string): readonly Task[] {
  for (let at = reference.lastIndexOf('.'); at > 0; at = reference.lastIndexOf('.', at - 1)) {
    const [service] = tx.byName('service', reference.slice(0, at))
    if (service === undefined) continue
    const place = reference.slice(at + 1)
    const tasks = /^[1-9][0-9]{0,8}$/.test(place)
      ? tx.tasksOfSlot(service.id, Number(place))
      : tx
          .tasksOfService(service.id)
          .filter(({ nodeId }) => nodeId === place || hostnameOf(tx, nodeId) === place)
    if (tasks.length > 0) return tasks
  }
  return []
}

function hostnameOf(tx: ReadTx, nodeId: string): string | undefined {
  return tx.get('node', nodeId)?.description?.hostname
}
