import { make } from '../../../proto/codec.ts'
import {
  type IpamConfig,
  type Network,
  type NetworkSpec,
  type Task,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { displayName, specName } from '../../../services/kinds/object-names.ts'
import {
  hasProcess,
  isStandalone,
  isTerminal,
  isDesired,
  observedState,
  taskName,
} from '../../../services/task/task.ts'
import { checkFree, normalizeNetworkSpec, withSubnets } from '../../workloads/admission/network.ts'
import { removeIdleIngressNetwork, usesIngress } from '../../allocator/ingress.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { requireSpec, readCommitted } from '../sequence.ts'
import { requireUnused, usersOf, endWatchesUsing } from '../usage.ts'
import { checkEngineDefaults } from '../../workloads/admission/engine-defaults.ts'

/** Creates a network. The allocator assigns its VXLAN ID and, if none was requested, its subnet. */
export async function createNetwork(
  deps: ControlDeps,
  request: { readonly spec: NetworkSpec | null },
): Promise<{ network: Network }> {
  const spec = normalizeNetworkSpec(requireSpec(request.spec, 'network create'))
  const name = specName(spec)
  const id = newId(deps.random)
  await deps.store.update(tx => {
    if (spec.ingress) removeIdleIngressNetwork(tx)
    checkFree(tx, spec, name)
    checkEngineDefaults(tx, spec)
    tx.create('network', { ...make(v1.Network, { id }), spec })
  })
  return { network: readCommitted(deps.store, 'network', id, name) }
}

/**
 * Adds subnets to a network that may have running containers. A node configures the new subnet when
 * it receives its first task in that subnet.
 * @throws StatusError see withSubnets()
 */
export async function addSubnets(
  deps: ControlDeps,
  request: { readonly network: string; readonly subnets: readonly IpamConfig[] },
): Promise<{ network: Network }> {
  const { subnets } = request
  if (subnets.length === 0 || subnets.some(({ subnet }) => subnet === ''))
    throw new StatusError(
      'InvalidArgument',
      `network ${request.network}: specify at least one subnet to add`,
    )
  const id = await deps.store.update(tx => {
    const network = tx.resolve('network', request.network)
    const ipam = withSubnets(tx, network, subnets)
    tx.update(
      'network',
      { ...network, spec: network.spec && { ...network.spec, ipam } },
      { spec: true },
    )
    return network.id
  })
  return { network: readCommitted(deps.store, 'network', id, request.network) }
}

/**
 * Removes a network. As in Docker Engine, stopped standalone containers are disconnected from it
 * and can no longer be started.
 * @throws StatusError FailedPrecondition if a service or an active task is attached to the network
 */
export async function removeNetwork(
  deps: ControlDeps,
  request: { readonly id: string },
): Promise<object> {
  const id = await deps.store.update(tx => {
    const network = tx.resolve('network', request.id)
    const name = displayName(network)
    const idle = tx.list('task').filter(task => isIdle(task))
    const users = usersOf(
      tx,
      spec => spec.networks.some(({ target }) => target === network.id),
      new Set(idle),
    )
    const on = tx
      .list('task')
      .filter(task => task.networks.some(({ networkId }) => networkId === network.id))
    const attached = on
      .filter(task => !isTerminal(observedState(task)) && !idle.includes(task))
      .filter(task => !users.services.includes(task.serviceName))
      .map(taskName)
    requireUnused(deps, tx, `network ${name}`, {
      services: network.spec?.ingress ? publishers(tx) : users.services,
      tasks: [...new Set([...users.tasks, ...attached])],
    })
    for (const task of on)
      if (idle.includes(task))
        tx.update('task', {
          ...task,
          networks: task.networks.filter(({ networkId }) => networkId !== network.id),
        })
    tx.delete('network', network.id)
    return network.id
  })
  await endWatchesUsing(deps.store, ({ task }) => !!task?.networks.some(on => on.target === id))
  return {}
}

/** Whether this is a standalone container that exists without a running process. */
function isIdle(task: Task): boolean {
  const exists = observedState(task) === TaskState.RUNNING && isDesired(task)
  return isStandalone(task) && exists && !hasProcess(task)
}

/** Services that publish ports on every node or have routes. */
function publishers(tx: ReadTx): readonly string[] {
  return tx
    .list('service')
    .filter(usesIngress)
    .map(service => displayName(service))
}
