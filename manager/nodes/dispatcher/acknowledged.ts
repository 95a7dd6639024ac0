// Uses the nodes' endpoint table acknowledgements to determine whether all nodes route traffic to a
// task, and whether any node still does. A disconnected node is treated as not having acknowledged,
// because its containers keep using the last tables that it received.
import { type NetworkTable, type Node, NodeState, type Task } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { isDesired, isServing } from '../../../services/task/task.ts'
import type { TrafficSource } from '../../../services/task/withdrawal.ts'
import { isEndpointAllocated } from '../../allocator/endpoints.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { openMeshPorts } from './open-ports.ts'
import type { SessionRegistry } from './session-registry.ts'
import type { DispatcherSession } from './session.ts'

/** Whether every node has programmed the task into its kernel as a ready endpoint. */
export function isServed(tx: ReadTx, roster: SessionRegistry, task: Task): boolean {
  return unacknowledgedNodes(tx, roster, task, session => session.serves(task)).next().done === true
}

/** Returns the nodes that may still send new connections to the task. See Tables.sendersTo(). */
export function senders(
  tx: ReadTx,
  roster: SessionRegistry,
  task: Task,
  areAll: boolean,
): readonly TrafficSource[] {
  const found: TrafficSource[] = []
  for (const sender of unacknowledgedNodes(tx, roster, task, session =>
    session.hasWithdrawn(task),
  )) {
    found.push(sender)
    if (sender.isConnected && !areAll) break
  }
  return found
}

/** Returns the IDs of the connected nodes that have not applied the services' mesh ports yet. */
export function nodesLackingPorts(
  tx: ReadTx,
  roster: SessionRegistry,
  serviceIds: readonly string[],
): readonly string[] {
  const sessions = [...roster.sessions()].filter(({ open }) => open)
  const services = serviceIds.flatMap(id => tx.get('service', id) ?? [])
  // Ports are allocated after a change has been accepted.
  if (services.some(each => each.blockedBy === '' && !isEndpointAllocated(tx, each)))
    return sessions.map(({ nodeId }) => nodeId)
  // The ingress table lists only the services that have an endpoint in it.
  const isEndpoint = (task: Task): boolean =>
    isDesired(task) &&
    isServing(task) &&
    task.networks.some(({ networkId }) => tx.get('network', networkId)?.spec?.ingress)
  const wanted = services
    .filter(({ id }) => tx.tasksOfService(id).some(isEndpoint))
    .map(service => ({ id: service.id, ports: openMeshPorts(tx, service) }))
    .filter(({ ports }) => ports.length > 0)
  if (wanted.length === 0) return []
  // Most nodes have the same version of the table.
  const checked = new Map<NetworkTable, boolean>()
  const hasPorts = (table: NetworkTable): boolean =>
    checked.getOrInsertComputed(table, () =>
      wanted.every(({ id, ports }) =>
        equal(table.services.find(({ serviceId }) => serviceId === id)?.ports, ports),
      ),
    )
  return sessions
    .filter(session => !session.appliedIngressTables().some(hasPorts))
    .map(({ nodeId }) => nodeId)
}

function* unacknowledgedNodes(
  tx: ReadTx,
  roster: SessionRegistry,
  task: Task,
  has: (session: DispatcherSession) => boolean,
): Generator<TrafficSource, void> {
  for (const node of affectedNodes(tx, task)) {
    const session = roster.get(node.id)
    const isConnected = session?.open === true
    const isPending = isConnected ? !has(session) : roster.used.isUsing(tx, node, task)
    if (isPending) yield { name: nodeName(node), isConnected }
  }
}

/** Yields the nodes that have an address on one of the task's networks and are not DOWN. */
function* affectedNodes(tx: ReadTx, task: Task): Generator<Node, void> {
  const seen = new Set<string>()
  for (const { networkId } of task.networks)
    for (const { nodeId } of tx.get('network', networkId)?.gateways ?? []) {
      if (task.networks.length > 1) {
        if (seen.has(nodeId)) continue
        seen.add(nodeId)
      }
      const node = tx.get('node', nodeId)
      if (node && node.status?.state !== NodeState.DOWN) yield node
    }
}
