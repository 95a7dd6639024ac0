import { addTo } from '../../../runtime/collections.ts'
import {
  NodeState,
  TaskState,
  type Network,
  type Node,
  type Service,
  type Task,
} from '../../../proto/index.ts'
import { displayName, nodeName } from '../../kinds/object-names.ts'
import { containerName, isTerminal, isDesired, observedState } from '../../task/task.ts'
import type { Json } from '../json.ts'
import { networkObject } from './write-network.ts'

const NO_SERVICE: Json = { VIP: '', Ports: [], LocalLBIndex: 0, Tasks: [] }

/** The objects from which a network's endpoint table is built. */
export interface NetworkUsers {
  readonly tasks: readonly Task[]
  readonly services: readonly Service[]
  readonly nodes: readonly Node[]
}

/**
 * Formats a network like `docker network inspect --verbose`: `Peers` lists the attached nodes, and
 * `Services` lists each service's virtual IP and tasks. A task's `State` and a peer's `Gateway` are
 * Skein extensions.
 */
export function verboseNetworkObject(network: Network, users: NetworkUsers): Json {
  const nodes = new Map(users.nodes.map(node => [node.id, node]))
  const hostIp = (id: string): string => nodes.get(id)?.description?.dataPathAddress ?? ''
  const peers = [...new Set(network.gateways.map(({ nodeId }) => nodeId))].map(id => ({
    Name: nodeName(nodes.get(id) ?? { id }),
    IP: hostIp(id),
    Gateway: network.gateways
      .filter(({ nodeId }) => nodeId === id)
      .map(({ address }) => address)
      .join(', '),
  }))
  const byService = new Map<string, Json[]>()
  for (const task of users.tasks.toSorted((a, b) => a.slot - b.slot)) {
    const attachment = task.networks.find(({ networkId }) => networkId === network.id)
    if (attachment === undefined || isTerminal(observedState(task))) continue
    addTo(byService, task.serviceName, {
      Name: containerName(task),
      EndpointID: task.id,
      EndpointIP: attachment.address,
      Info: {
        'Host IP': hostIp(task.nodeId),
        Node: nodeName(nodes.get(task.nodeId) ?? { id: task.nodeId }),
        MacAddress: attachment.mac,
      },
      State: endpointState(task, nodes.get(task.nodeId)),
    })
  }
  const services: Record<string, Json> = {}
  for (const service of users.services) {
    const name = displayName(service)
    const vip = service.endpoint?.virtualIps.find(each => each.networkId === network.id)
    if (vip === undefined && !byService.has(name)) continue
    services[name] = { ...NO_SERVICE, VIP: vip?.address ?? '', Ports: portsOf(service) }
  }
  for (const [name, Tasks] of byService)
    services[name] = { ...NO_SERVICE, ...services[name], Tasks }
  return { ...networkObject(network), Peers: peers, Services: services }
}

function portsOf(service: Service): string[] {
  return (service.endpoint?.ports ?? []).map(
    ({ target, published }) => `Target: ${target}, Publish: ${published}`,
  )
}

/** Returns the task's state as it appears in the nodes' endpoint tables. */
function endpointState(task: Task, node: Node | undefined): string {
  if (observedState(task) < TaskState.ASSIGNED) return 'absent: it has no node yet'
  if (node === undefined || node.status?.state === NodeState.DOWN)
    return node && isDesired(task) ? 'unconfirmed: its node is down' : 'absent: its node is down'
  if (!isDesired(task)) return 'draining'
  return observedState(task) === TaskState.RUNNING ? 'ready' : 'starting'
}
