import { make } from '../../../proto/codec.ts'
import { type Port, type Task, v1 } from '../../../proto/index.ts'
import { portsAtStart } from '../../allocator/container-ports.ts'
import { requireStandaloneContainer } from './container.ts'
import type { ControlDeps } from '../deps.ts'
import { requireNoProxyPort } from '../../routes/proxy-ports.ts'
import { withContainerPortAddresses } from '../../workloads/admission/port-addresses.ts'

/**
 * Reserves a container's ports before it starts, or releases the reservation once the engine has
 * responded. A running container holds its ports without a reservation.
 *
 * @throws StatusError AlreadyExists, with Docker Engine's error message, if another container or a
 * service uses one of the ports
 */
export async function takePorts(
  deps: ControlDeps,
  request: { readonly id: string; readonly release: boolean },
): Promise<object> {
  const nowMs = deps.clock.now()
  await deps.store.update(tx => {
    const container = requireStandaloneContainer(tx, request.id)
    const { spec } = container
    if (!spec || spec.ports.length === 0) return
    if (request.release) {
      tx.update('container', { ...container, portsTakenAtMs: 0 })
      return
    }
    const bound = withContainerPortAddresses(tx, spec, true)
    const ports = portsAtStart(tx, { ...container, spec: bound }, nowMs)
    requireNoProxyPort(tx, ports)
    tx.update('container', { ...container, spec: { ...spec, ports }, portsTakenAtMs: nowMs })
    const task = tx.get('task', container.taskId)
    if (task) tx.update('task', withPorts(task, ports))
  })
  return {}
}

/**
 * Copies the port numbers to the task, because the node's endpoint table and any replacement task
 * on another node must use the same ports.
 */
function withPorts(task: Task, ports: readonly Port[]): Task {
  const { endpoint } = task
  if (!endpoint) return task
  const spec = make(v1.EndpointSpec, { ...endpoint.spec, ports })
  return { ...task, endpoint: { ...endpoint, spec, ports } }
}
