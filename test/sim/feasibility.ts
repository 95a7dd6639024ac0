// An independent check on placement: a naive scheduler that evaluates the whole cluster state from
// scratch for one task.
import {
  EndpointMode,
  type GenericResource,
  type Network,
  type Node,
  PublishMode,
  type Resources,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { matchesAll } from '../../services/constraint/match.ts'
import { parseConstraint } from '../../services/constraint/parse.ts'
import { joinedService, joinedTask } from '../../services/service/joined.ts'
import {
  holdsResources,
  isActive,
  isDesired,
  isTerminal,
  observedState,
  taskName,
} from '../../services/task/task.ts'
import { type Cidr, contains, ipToNumber, parseCidr } from '../../services/net/ip.ts'
import { subnetsOf } from '../../services/net/subnets.ts'
import { demandOf } from '../../services/resource/demand.ts'
import { genericAmount } from '../../services/resource/generic.ts'
import { addressFor } from '../../services/template/expand.ts'
import { type Invariants, takesTasks } from './invariants.ts'
import { slotOf } from './slots.ts'

type State = Pick<Invariants, 'tasks' | 'nodes' | 'networks' | 'services' | 'volumes'>

export class Feasibility {
  readonly #state: State

  constructor(state: State) {
    this.#state = state
  }

  /** Returns the ID of a node that the task could run on now, or undefined if there is none. */
  nodeFor(task: Task): string | undefined {
    const nodes = [...this.#state.nodes.values()]
    const candidates = task.nodeId === '' ? nodes : nodes.filter(({ id }) => id === task.nodeId)
    return candidates.find(node => this.#fits(task, node))?.id
  }

  /**
   * Returns true if there are free IP addresses for the task, and for the node's gateway if the
   * node does not have one yet.
   */
  #addressable(task: Task, node: Node): boolean {
    const service = this.#state.services.get(task.serviceId)
    // All tasks of a service, including tasks with an older spec, wait until the service has
    // virtual IPs on the networks in its current spec.
    const others = service && !service.endpoint ? (service.spec?.task?.networks ?? []) : []
    for (const wanted of [...(task.spec?.networks ?? []), ...others]) {
      const network = this.#state.networks.get(wanted.target)
      if (!network || network.subnet === '') return false
      const own =
        task.networks.find(({ networkId }) => networkId === network.id)?.address ??
        addressFor(wanted, Math.max(1, task.slot))
      const isSomewhere = subnetsOf(network).some(({ subnet }) =>
        this.#isRoomIn(parseCidr(subnet), network, task, node, own),
      )
      if (!isSomewhere) return false
    }
    return true
  }

  /** @param own the IP address that the task was assigned or has requested, if any */
  #isRoomIn(
    subnet: Cidr,
    network: Network,
    task: Task,
    node: Node,
    own: string | undefined,
  ): boolean {
    const { first, last } = subnet
    if (own !== undefined && !this.#mayTake(own, network.id, task, first, last)) return false
    const used = new Set([...this.#kept(network.id)].filter(address => contains(subnet, address)))
    if (own !== undefined) used.add(own)
    const gateways = network.gateways.filter(({ address }) => contains(subnet, address))
    const isThere = gateways.some(({ nodeId }) => nodeId === node.id)
    const needs = (own === undefined ? 1 : 0) + (isThere ? 0 : 1)
    const left = last - first + 1 - used.size
    // A virtual IP is allocated only if enough addresses remain for a task and its node's gateway.
    const least = gateways.length === 0 ? 3 : 2
    return left >= (this.#lacksVirtualIp(task, network.id) ? Math.max(needs + 1, least) : needs)
  }

  /** Whether the task's service needs a virtual IP on the network and is still waiting for it. */
  #lacksVirtualIp(task: Task, networkId: string): boolean {
    const service = this.#state.services.get(task.serviceId)
    if (!service || service.spec?.endpoint?.mode === EndpointMode.DNSRR) return false
    return !(service.endpoint?.virtualIps ?? []).some(vip => vip.networkId === networkId)
  }

  /** Returns true if the address is free or is used only by tasks in the same slot as `task`. */
  #mayTake(address: string, networkId: string, task: Task, first: number, last: number): boolean {
    const number = ipToNumber(address)
    if (number < first || number > last) return false
    const gateways = this.#state.networks.get(networkId)?.gateways ?? []
    if (gateways.some(gateway => gateway.address === address)) return false
    for (const { endpoint } of this.#state.services.values())
      if (endpoint?.virtualIps.some(vip => vip.networkId === networkId && vip.address === address))
        return false
    for (const { id, identities } of this.#state.services.values())
      for (const each of identities?.addresses ?? [])
        if (each.networkId === networkId && each.address === address)
          return id === task.serviceId && each.slot === task.slot
    return !this.#live().some(
      other =>
        other.id !== task.id &&
        !(task.slot > 0 && other.serviceId === task.serviceId && other.slot === task.slot) &&
        other.networks.some(n => n.networkId === networkId && n.address === address),
    )
  }

  /**
   * Returns the reserved IP addresses, which are those assigned to tasks or gateways and those
   * requested in specs.
   */
  #kept(networkId: string): Set<string> {
    const kept = new Set<string>()
    for (const task of this.#live())
      for (const n of task.networks) if (n.networkId === networkId) kept.add(n.address)
    for (const { address } of this.#state.networks.get(networkId)?.gateways ?? []) kept.add(address)
    for (const { endpoint } of this.#state.services.values())
      for (const vip of endpoint?.virtualIps ?? [])
        if (vip.networkId === networkId) kept.add(vip.address)
    for (const { spec } of this.#state.services.values())
      for (const wanted of spec?.task?.networks ?? [])
        if (wanted.target === networkId) for (const address of wanted.addresses) kept.add(address)
    for (const { identities } of this.#state.services.values())
      for (const each of identities?.addresses ?? [])
        if (each.networkId === networkId) kept.add(each.address)
    return kept
  }

  #live(): readonly Task[] {
    return [...this.#state.tasks.values()].filter(task => !isTerminal(observedState(task)))
  }

  /** New data is created only where every service that mounts it may run. */
  #suitsSharers({ serviceId, spec }: Task, node: Node): boolean {
    const sources = spec?.container?.mounts.map(({ source }) => source) ?? []
    return [...this.#state.services.values()]
      .flatMap(other => (other.id !== serviceId && other.spec?.task) || [])
      .filter(({ container }) => container?.mounts.some(({ source }) => sources.includes(source)))
      .every(({ placement }) => matchesAll(placement?.constraints.map(parseConstraint) ?? [], node))
  }

  #fits(task: Task, node: Node): boolean {
    if (!takesTasks(node) || !this.#mayJoin(task, node)) return false
    const home = this.#state.volumes.homeOf(task)
    if (home !== undefined && home !== node.id) return false
    if (home === undefined && !this.#suitsSharers(task, node)) return false
    if (this.#state.volumes.isTaken(task, this.#state.tasks.values())) return false
    const constraints = (task.spec?.placement?.constraints ?? []).map(parseConstraint)
    if (!matchesAll(constraints, node)) return false
    // A successor may take its predecessor's room.
    const others = [...this.#state.tasks.values()].filter(
      t => t.nodeId === node.id && slotOf(t) !== slotOf(task),
    )
    const holding = [...others.filter(holdsResources), ...this.#mayHoldPlaces(task, node)]
    return (
      this.#addressable(task, node) &&
      this.#hasRoom(task, node, holding) &&
      !portsOf(task).some(port => holding.some(other => portsOf(other).includes(port))) &&
      this.#mayHaveMore(task, others)
    )
  }

  /** Returns other slots' waiting or failed tasks that have claimed the node or have run on it. */
  #mayHoldPlaces(task: Task, node: Node): readonly Task[] {
    const tasks = [...this.#state.tasks.values()]
    const stopped = tasks.filter(each => each.nodeId === node.id && isTerminal(observedState(each)))
    const slots = new Set(stopped.filter(each => !each.eviction).map(taskName))
    return tasks
      .filter(each => isDesired(each) && !holdsResources(each) && taskName(each) !== taskName(task))
      .filter(each => observedState(each) !== TaskState.COMPLETE)
      .filter(each => each.claim?.nodeId === node.id || slots.has(taskName(each)))
  }

  /**
   * Returns true if the container whose namespaces the task shares is running on the given node.
   */
  #mayJoin(task: Task, node: Node): boolean {
    const name = joinedService(task.spec?.container)
    if (name === undefined) return true
    const others = [...this.#state.tasks.values()].filter(each => each.serviceName === name)
    return joinedTask(task, others)?.nodeId === node.id
  }

  #hasRoom(task: Task, node: Node, holding: readonly Task[]): boolean {
    const has = node.description?.resources
    const reserved = [...holding, task].map(t => t.spec?.resources?.reservations)
    const sum = (of: (resources: Resources) => number): number =>
      reserved.reduce((total, resources) => total + (resources ? of(resources) : 0), 0)
    return (
      sum(r => r.nanoCpus) <= (has?.nanoCpus ?? 0) &&
      sum(r => r.memoryBytes) <= (has?.memoryBytes ?? 0) &&
      hasDevices(task, node, holding)
    )
  }

  #mayHaveMore(task: Task, others: readonly Task[]): boolean {
    const limit = task.spec?.placement?.maxReplicasPerNode ?? 0
    if (limit === 0) return true
    const own = others.filter(other => other.serviceId === task.serviceId && isActive(other))
    return own.length < limit
  }
}

/** Devices of one kind are interchangeable, so only their count is checked. */
function hasDevices(task: Task, node: Node, holding: readonly Task[]): boolean {
  const total = (kind: string, entries: readonly GenericResource[]): number =>
    entries.filter(e => e.kind === kind).reduce((sum, e) => sum + genericAmount(e), 0)
  const taken = holding.flatMap(other => demandOf(other.spec).generic)
  const has = node.description?.resources?.generic ?? []
  return demandOf(task.spec).generic.every(
    ({ kind, count }) => total(kind, taken) + count <= total(kind, has),
  )
}

/** Returns the host ports that the engine binds for the task on its node. */
function portsOf(task: Task): readonly string[] {
  const ports = task.endpoint?.ports.length
    ? task.endpoint.ports
    : (task.endpoint?.spec?.ports ?? [])
  return ports
    .filter(p => p.mode === PublishMode.HOST && p.published !== 0)
    .map(p => `${p.published}/${p.protocol}`)
}
