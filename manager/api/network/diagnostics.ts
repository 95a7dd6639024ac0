import { make } from '../../../proto/codec.ts'
import {
  type CheckNetworksResponse,
  type ExplainNameResponse,
  type ExplainPathResponse,
  type Network,
  NodeState,
  type PathHop,
  type PathQuestionInit,
  type Task,
  type TracedPath,
  v1,
} from '../../../proto/index.ts'
import { failedPrecondition, messageOf, StatusError } from '../../../runtime/errors.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { isTerminal, observedState, taskName } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { queryNode } from '../../nodes/query-node.ts'
import type { ControlDeps } from '../deps.ts'
import { resolveTask } from '../../state/resolve-task.ts'

// Network diagnostics that require querying the nodes. The results are not stored.

const NAME_TYPES = ['', 'A', 'AAAA', 'SRV', 'PTR']

/**
 * Asks every node to check its kernel state and send test packets to the other nodes. If a node
 * cannot be queried, the result includes the error for that node.
 */
export async function checkNetworks(
  deps: ControlDeps,
  request: { readonly networks: readonly string[]; readonly nodes: readonly string[] },
): Promise<CheckNetworksResponse> {
  const { networkIds, nodes } = deps.store.view(tx => ({
    networkIds: request.networks.map(reference => tx.resolve('network', reference).id),
    nodes:
      request.nodes.length === 0
        ? tx.list('node')
        : request.nodes.map(reference => tx.resolve('node', reference)),
  }))
  const peerIds = request.nodes.length === 0 ? [] : nodes.map(({ id }) => id)
  const network = make(v1.NetworkQuestion, { check: { networkIds, peerIds } })
  const reports = await Promise.all(
    nodes.map(async ({ id, status }) => {
      try {
        if (status?.state === NodeState.DOWN)
          throw new StatusError('Unavailable', 'the node is down')
        const response = await queryNode(deps, id, { kind: 'network', network })
        const report = response.kind === 'report' ? response.report : null
        return make(v1.NodeNetworkReport, { nodeId: id, report })
      } catch (error) {
        return make(v1.NodeNetworkReport, { nodeId: id, error: messageOf(error) })
      }
    }),
  )
  return { nodes: reports }
}

/**
 * Explains how a DNS name resolves for a task.
 * @throws StatusError if the task does not exist or its node cannot be queried
 */
export async function explainName(
  deps: ControlDeps,
  request: { readonly name: string; readonly type: string; readonly task: string },
): Promise<ExplainNameResponse> {
  const type = request.type.toUpperCase()
  if (!NAME_TYPES.includes(type))
    throw new StatusError(
      'InvalidArgument',
      `unsupported DNS record type ${request.type}; supported types are ${NAME_TYPES.slice(1).join(', ')}`,
    )
  const task = deps.store.view(tx => requirePlaced(resolveTask(tx, request.task)))
  const network = make(v1.NetworkQuestion, { name: { name: request.name, type, taskId: task.id } })
  const response = await queryNode(deps, task.nodeId, { kind: 'network', network })
  return {
    task: redact('task', task),
    answer: response.kind === 'name' ? response.name : null,
  }
}

/** The destination of a traced path: a task or a service's virtual IP. */
interface PathDestination {
  readonly name: string
  /** IP addresses by network ID. */
  readonly addresses: ReadonlyMap<string, string>
}

/** Traces a packet from a task to another task or to a service, on each network that they share. */
export async function explainPath(
  deps: ControlDeps,
  request: { readonly from: string; readonly to: string },
): Promise<ExplainPathResponse> {
  const { from, to, shared, unreachable } = deps.store.view(tx => {
    const task = requirePlaced(resolveTask(tx, request.from))
    const end = resolveDestination(tx, request.to)
    // Tasks cannot reach each other on the ingress network.
    const connects = (id: string): boolean => !tx.get('network', id)?.spec?.ingress
    const ids = task.networks.map(({ networkId }) => networkId).filter(connects)
    const networks = ids
      .filter(id => end.addresses.has(id))
      .flatMap(id => tx.get('network', id) ?? [])
    const names = (all: Iterable<string>): string =>
      [...all].flatMap(id => tx.get('network', id)?.spec?.annotations?.name ?? []).join(', ') ||
      'none'
    return {
      from: task,
      to: end,
      shared: networks,
      unreachable: `no network in common: ${taskName(task)} is on ${names(ids)}, but ${end.name} is on ${names([...end.addresses.keys()].filter(connects))}`,
    }
  })
  if (shared.length === 0) return make(v1.ExplainPathResponse, { unreachable })
  const paths = await Promise.all(shared.map(network => trace(deps, network, from, to)))
  return { paths, unreachable: '' }
}

async function trace(
  deps: ControlDeps,
  network: Network,
  from: Task,
  to: PathDestination,
): Promise<TracedPath> {
  const networkId = network.id
  const source = from.networks.find(each => each.networkId === networkId)?.address ?? ''
  const address = to.addresses.get(networkId) ?? ''
  const departing = await hopsOf(deps, from.nodeId, { networkId, taskId: from.id, address })
  const targets = deps.store.view(tx => tasksAt(tx, networkId, departing.next))
  const arriving = await Promise.all(
    targets
      .filter(({ id }) => id !== from.id)
      .map(async ({ id: taskId, nodeId }) => {
        const arrival = { networkId, taskId, address: source, arrival: true }
        return (await hopsOf(deps, nodeId, arrival)).hops.map(hop => ({ nodeId, hop }))
      }),
  )
  // The packet test is listed last, although it ran first.
  const own = departing.hops.map(hop => ({ nodeId: from.nodeId, hop }))
  const isPacket = ({ hop }: { readonly hop: PathHop }): boolean => hop.kind === 'packet'
  const hops = [...own.filter(h => !isPacket(h)), ...arriving.flat(), ...own.filter(isPacket)]
  return {
    network: displayName(network),
    from: `${taskName(from)} ${source}`,
    to: `${to.name} ${address}`,
    hops,
  }
}

/**
 * If a node does not respond, it is reported as a failed hop so that the other nodes' hops are
 * still shown.
 */
async function hopsOf(
  deps: ControlDeps,
  nodeId: string,
  path: PathQuestionInit,
): Promise<{ readonly hops: readonly PathHop[]; readonly next: readonly string[] }> {
  try {
    const network = make(v1.NetworkQuestion, { path })
    const response = await queryNode(deps, nodeId, { kind: 'network', network })
    if (response.kind === 'path') return response.path
    throw new StatusError('Internal', 'the node returned an unexpected response type')
  } catch (error) {
    const hop = {
      kind: 'node',
      text: 'querying the node for its part of the path',
      wrong: messageOf(error),
    }
    return { hops: [hop], next: [] }
  }
}

/** Returns the active tasks that have one of these addresses. */
function tasksAt(tx: ReadTx, networkId: string, addresses: readonly string[]): readonly Task[] {
  return tx
    .list('task')
    .filter(task => task.nodeId !== '' && !isTerminal(observedState(task)))
    .filter(task =>
      task.networks.some(a => a.networkId === networkId && addresses.includes(a.address)),
    )
}

/** @throws StatusError NotFound when neither a task nor a service has this name */
function resolveDestination(tx: ReadTx, reference: string): PathDestination {
  const [service] = tx.byName('service', reference)
  if (service === undefined) {
    const task = requirePlaced(resolveTask(tx, reference))
    const addresses = new Map(task.networks.map(a => [a.networkId, a.address]))
    return { name: taskName(task), addresses }
  }
  const addresses = new Map(
    (service.endpoint?.virtualIps ?? []).map(vip => [vip.networkId, vip.address]),
  )
  // Clients connect to a service without a virtual IP through its tasks' addresses, so trace the
  // path to one running task as an example.
  if (addresses.size === 0)
    for (const task of tx.tasksOfService(service.id).toReversed())
      if (task.nodeId !== '' && !isTerminal(observedState(task)))
        for (const { networkId, address } of task.networks) addresses.set(networkId, address)
  return { name: reference, addresses }
}

/** @throws StatusError FailedPrecondition if the task is not running on a node */
function requirePlaced(task: Task): Task {
  if (task.nodeId !== '' && !isTerminal(observedState(task))) return task
  throw failedPrecondition(
    `task ${taskName(task)} is not running on any node; to see the reason, run: skein why ${taskName(task)}`,
  )
}
