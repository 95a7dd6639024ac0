import type { Task } from '../../../proto/index.ts'
import { joinedService, joinedTask } from '../../../services/service/joined.ts'
import { taskName } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ClusterView } from '../cluster-view.ts'
import { type Filter, rejecting } from './filter.ts'
import { referencedService } from '../../state/name-binding.ts'

export const JOINED_SERVICE = 'joined-service'

/** Whether the task joins the namespaces of another service's containers. */
export function joinsService({ spec }: Task): boolean {
  return joinedService(spec?.container) !== undefined
}

/** Accepts only the node that runs the container whose namespaces this task joins. */
export function joinedServiceFilter(task: Task, view: ClusterView): Filter | undefined {
  const service = joinedService(task.spec?.container)
  if (service === undefined) return undefined
  if (view.isNameTaken(task, service)) {
    const reason = `the task joins service ${service}, which now belongs to another stack; restore the original service, or create this service again`
    return rejecting(JOINED_SERVICE, reason)
  }
  const joined = joinedTask(task, view.tasksOf(service))
  if (joined === undefined) {
    const name = task.slot === 0 ? service : `${service}.${task.slot}`
    const reason = `the task joins the container of ${name}, which is not running`
    return rejecting(JOINED_SERVICE, reason)
  }
  const host = view.nodes.get(joined.nodeId)?.hostname ?? joined.nodeId
  const reason = `the task joins the container of ${taskName(joined)}, which is running on ${host}`
  return rejecting(JOINED_SERVICE, reason, [joined.nodeId])
}

/**
 * Returns the ID of the task on this node whose container namespaces `task` joins, or an empty
 * string if it joins none. Returns undefined if that task is no longer running on the node.
 */
export function joinedTaskOn(tx: ReadTx, task: Task, nodeId: string): string | undefined {
  const name = joinedService(task.spec?.container)
  if (name === undefined) return ''
  const service = referencedService(tx, tx.get('service', task.serviceId), name)
  const joined = service && joinedTask(task, tx.tasksOfService(service.id))
  return joined?.nodeId === nodeId ? joined.id : undefined
}
