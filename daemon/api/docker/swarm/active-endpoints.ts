import type { Task } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { hasProcess, isStandalone, isDesired } from '../../../../services/task/task.ts'
import { requestNode, isUp } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { nodeOf } from '../containers/owner.ts'

/**
 * Rejects the removal of a network while standalone containers are running on it. It does not wait,
 * because these containers run until a user stops or removes them. The engines are queried because
 * they have the most current container state.
 * @throws StatusError PermissionDenied with Docker's error message, which lists the running
 * containers
 */
export async function requireNoActiveEndpoints(
  backend: Backend,
  call: DockerApiCall,
  { id, name }: { readonly id: string; readonly name: string },
): Promise<void> {
  const { tasks } = await backend.control.listTasks({})
  const on = tasks.filter(
    task =>
      isStandalone(task) &&
      isDesired(task) &&
      hasProcess(task) &&
      task.networks.some(({ networkId }) => networkId === id),
  )
  const active = await Promise.all(
    on.map(async task => ((await runs(backend, call, task)) ? [task] : [])),
  )
  const endpoints = active
    .flat()
    .map(task => `name:"${task.serviceName}" id:"${task.id.slice(0, 12)}"`)
  if (endpoints.length === 0) return
  throw new StatusError(
    'PermissionDenied',
    `error while removing network: network ${name} has active endpoints (${endpoints.join(', ')})`,
  )
}

/** Whether a task's container is running. It is assumed to be running if its node is down. */
async function runs(backend: Backend, call: DockerApiCall, task: Task): Promise<boolean> {
  const node = await nodeOf(backend.control, task)
  if (!isUp(node)) return true
  const path = `/containers/${task.status?.container?.containerId ?? ''}/json`
  const { status, json } = await requestNode(backend, call, node, path)
  const { State: state } = (json ?? {}) as { readonly State?: { readonly Running?: boolean } }
  return status === 200 && state?.Running === true
}
