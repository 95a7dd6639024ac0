import { SetMap } from '../../runtime/collections.ts'
import type { Network, Node, Service, Task } from '../../proto/index.ts'
import { referenceTo } from '../../services/node/node.ts'
import { isActive, isTerminal, observedState } from '../../services/task/task.ts'
import { AddressHolders } from '../allocator/address-holders.ts'
import { holderOf } from '../allocator/held-addresses.ts'
import { PathIndex } from '../data/paths/path-index.ts'
import type { StoreChange, ReadTx } from '../state/store/types.ts'
import { ExclusiveVolumes } from '../data/volumes/exclusive.ts'
import { VolumeIndex } from '../data/volumes/volume-index.ts'
import { GroupClaims } from './data-groups/claims.ts'
import { DataLinks } from './data-groups/links.ts'
import {
  SchedulerNodeInfo,
  PlacedTask,
  type TaskPlacement,
  usesSameResources,
} from './node-info.ts'
import { NodeLog } from './node-log.ts'
import { ServiceIndex } from './service-index.ts'
import { ServiceLists } from './service-lists.ts'
import { Rankings } from './rankings.ts'
import { UsageLedger } from './usage-ledger.ts'
import { Capacities } from './capacities.ts'
import { HeldPlaces } from './priority/held-places.ts'
import { SlotLedger } from './slot-ledger.ts'
import { isStandby } from '../../services/task/standby.ts'
import { TrialLimits } from './priority/trial-limits.ts'
import { isDrill } from '../../services/node/drill.ts'
import { hasReplicas } from '../data/unfenced.ts'
import { DrainingNodes } from './filters/draining.ts'
import { JobOutputs } from './filters/job-output.ts'

/**
 * The scheduler's cached view of the cluster. It is updated incrementally from store changes, so
 * that a scheduling pass never has to read all tasks. Placements are applied to the view
 * immediately, and undone if the store rejects them.
 */
export class ClusterView {
  isDrill = false
  restoredAtMs = 0
  readonly nodes = new Map<string, SchedulerNodeInfo>()
  readonly networks = new Map<string, Network>()
  readonly volumes = new VolumeIndex()
  readonly paths = new PathIndex()
  readonly exclusiveVolumes = new ExclusiveVolumes()
  readonly links = new DataLinks(path => this.paths.connects(path))
  readonly claims = new GroupClaims()
  readonly places = new HeldPlaces(this)
  readonly draining = new DrainingNodes()
  readonly outputs = new JobOutputs()
  readonly trials = new TrialLimits()
  /** The priorities that are not 0, by service ID. */
  readonly priorities = new Map<string, number>()
  /** The services that have kept anonymous volumes, by ID. */
  readonly volumeKeepers = new Map<string, Service>()
  /** The IDs of the services that have several replicas. */
  readonly replicated = new Set<string>()
  readonly #log = new NodeLog(this.nodes)
  readonly usage = new UsageLedger(this.nodes, info => this.#touched(info))
  readonly rankings = new Rankings(this.nodes, this.#log, () => this.usage.refresh())
  readonly slots = new SlotLedger({
    nodes: this.nodes,
    recounted: (occupant, info) => this.#recounted(occupant, info),
    touched: info => this.#touched(info),
  })
  readonly #services = new ServiceLists()
  readonly #index = new ServiceIndex()
  readonly #capacities = new Capacities()
  /** The indexes of removed nodes, which are available for reuse. */
  readonly #numbers: number[] = []
  /** IDs of tasks whose assigned node is missing from the cluster view, keyed by node ID. */
  readonly #strays = new SetMap<string>()
  readonly #addresses = new AddressHolders()
  readonly #tasks = new Map<string, PlacedTask>()

  static of(tx: ReadTx): ClusterView {
    const view = new ClusterView()
    view.reset(tx)
    return view
  }

  reset(tx: ReadTx): void {
    this.isDrill = isDrill(tx)
    this.restoredAtMs = tx.list('cluster')[0]?.restores.at(-1)?.atMs ?? 0
    this.nodes.clear()
    this.rankings.clear()
    this.usage.reset(tx.loads)
    this.slots.clear()
    this.#services.clear()
    this.#index.clear()
    this.#numbers.length = 0
    this.#strays.clear()
    this.networks.clear()
    this.volumes.clear()
    this.paths.reset(tx)
    this.draining.reset(tx.list('node'))
    this.outputs.reset(tx.list('volume'))
    this.exclusiveVolumes.clear()
    this.links.clear()
    this.volumeKeepers.clear()
    this.replicated.clear()
    this.claims.clear()
    this.trials.clear()
    this.priorities.clear()
    this.#addresses.clear()
    this.#tasks.clear()
    for (const node of tx.list('node'))
      this.nodes.set(node.id, new SchedulerNodeInfo(node, this.nodes.size, this.#capacities))
    for (const role of tx.list('role')) this.#index.putRole(role.id, role)
    for (const network of tx.list('network')) this.networks.set(network.id, network)
    for (const volume of tx.list('volume')) this.volumes.putVolume(volume.id, volume)
    for (const service of tx.list('service')) this.#putService(service.id, undefined, service)
    for (const task of tx.list('task')) this.putTask(task)
    this.places.reset(tx)
    this.trials.refresh(tx)
  }

  apply(change: StoreChange): void {
    const id = (change.after ?? change.before)?.id ?? ''
    this.places.notice(change)
    if (change.kind === 'task') {
      if (change.after) this.putTask(change.after)
      else this.removeTask(id)
    } else if (change.kind === 'node') {
      this.draining.put(id, change.after)
      this.#putNode(id, change.after)
    } else if (change.kind === 'network') {
      if (change.after) this.networks.set(id, change.after)
      else this.networks.delete(id)
    } else if (change.kind === 'volume') {
      this.volumes.putVolume(id, change.after)
      this.outputs.put(change.before, change.after)
      if (change.before?.move && !change.after?.move) this.claims.clear()
    } else if (change.kind === 'role') {
      this.#index.putRole(id, change.after)
    } else if (change.kind === 'path') {
      this.paths.put(id, change.after)
    } else if (change.kind === 'cluster') {
      this.restoredAtMs = change.after?.restores.at(-1)?.atMs ?? 0
    } else if (change.kind === 'service') {
      this.#putService(id, change.before, change.after)
    }
  }

  #putService(id: string, before: Service | undefined, after: Service | undefined): void {
    this.volumes.putService(id, after)
    this.trials.putService(id, after)
    this.links.putService(before, after)
    this.#index.putService(id, before, after)
    if (after?.keptVolumes?.slots.length) this.volumeKeepers.set(id, after)
    else this.volumeKeepers.delete(id)
    if (hasReplicas(after)) this.replicated.add(id)
    else this.replicated.delete(id)
    if (after?.spec?.priority) this.priorities.set(id, after.spec.priority)
    else this.priorities.delete(id)
    if (before?.meta?.specVersion !== after?.meta?.specVersion) this.claims.remove(id)
  }

  /** Updates the view with the task's stored state, and discards any uncommitted placement. */
  putTask(task: Task): void {
    const known = this.#tasks.get(task.id)
    if (known?.info && known.placement === undefined && usesSameResources(known.task, task)) {
      this.#restate(known, task)
      return
    }
    const occupant = this.#vacated(task)
    if (task.nodeId !== '') this.#putOnNode(occupant)
    if (task.nodeId !== '') this.exclusiveVolumes.put(task)
    if (task.networks.length > 0 && !isTerminal(observedState(task))) this.#addresses.add(task)
  }

  /** Updates a task whose reservations are unchanged. Only its desired state matters. */
  #restate(occupant: PlacedTask, task: Task): void {
    const before = occupant.task
    occupant.task = task
    if (isActive(before) === isActive(task) && isStandby(before) === isStandby(task)) return
    this.slots.remove(occupant)
    this.slots.add(occupant)
  }

  #recounted(occupant: PlacedTask, info: SchedulerNodeInfo): void {
    info.activeTotal += occupant.isCounted ? 1 : -1
    if (occupant.isCounted) {
      this.#services.add(occupant)
      this.usage.add(occupant)
    } else {
      this.#services.remove(occupant)
      this.usage.remove(occupant)
    }
    this.#touched(info)
  }

  /**
   * Records a placement so that later decisions take it into account. It remains in effect until
   * the store reports a change to the task.
   */
  place(placement: TaskPlacement, info: SchedulerNodeInfo): void {
    const { task } = placement
    const occupant = this.#vacated(task)
    occupant.placement = placement
    this.volumes.plan(task, info.node.id)
    this.paths.plan(task, info.node.id)
    this.exclusiveVolumes.put(task)
    this.#enter(occupant, info)
    if (task.networks.length > 0) this.#addresses.add(task)
  }

  /** Removes the task from its node and returns its record, creating one if necessary. */
  #vacated(task: Task): PlacedTask {
    let occupant = this.#tasks.get(task.id)
    if (occupant) {
      this.#leave(occupant)
      occupant.task = task
    } else {
      occupant = new PlacedTask(task)
      this.#tasks.set(task.id, occupant)
    }
    return occupant
  }

  /**
   * Discards the placement of a new task unless it has been committed.
   * @returns whether the placement was discarded
   */
  withdraw(taskId: string): boolean {
    if (!this.isPlaced(taskId)) return false
    this.removeTask(taskId)
    return true
  }

  /** Whether the task has a placement that has not been committed. */
  isPlaced(taskId: string): boolean {
    return this.#tasks.get(taskId)?.placement !== undefined
  }

  serviceOf({ serviceName }: Task): Service | undefined {
    return this.#index.byName(serviceName)
  }

  priorityOf({ serviceId }: Task): number {
    return this.priorities.get(serviceId) ?? 0
  }

  removeTask(taskId: string): void {
    const occupant = this.#tasks.get(taskId)
    if (!occupant) return
    this.#tasks.delete(taskId)
    this.#leave(occupant)
  }

  #leave(occupant: PlacedTask): void {
    const { task, info } = occupant
    if (info) this.#exit(occupant, info)
    else if (task.nodeId !== '') this.#strays.remove(task.nodeId, task.id)
    this.volumes.settled(task)
    this.paths.settled(task)
    this.exclusiveVolumes.remove(task)
    occupant.placement = undefined
    if (task.networks.length > 0) this.#addresses.remove(task)
  }

  /** Returns the node index for each of the service's slots that has an active task. */
  nodesOf(serviceId: string): readonly number[] {
    return this.#services.nodesOf(serviceId)
  }

  /** Like nodesOf(), but for all members of the service's group, which are spread together. */
  spreadOf(serviceId: string): readonly number[] {
    const services = this.#index.groupOf(serviceId)?.services ?? []
    return services.length > 1
      ? services.flatMap(({ id }) => this.nodesOf(id))
      : this.nodesOf(serviceId)
  }

  /** Returns the active, assigned tasks of the service with this name. */
  tasksOf(serviceName: string): readonly Task[] {
    return this.#services
      .tasksOf(this.#index.byName(serviceName)?.id ?? '')
      .flatMap(task => [...this.slots.others(task).map(other => other.task), task])
      .filter(isActive)
  }

  /** Runs `work` with everything available that the task's slot holds for it. */
  forTask<T>(task: Task, work: () => T): T {
    return this.places.lend([task], () => this.slots.vacate([task], work))
  }

  /** Whether a filter that shapeKey() does not cover applies to the task's whole service. */
  isRestricted(task: Task): boolean {
    return Boolean(this.trials.of(task) ?? this.draining.filter(task) ?? this.outputs.filter(task))
  }

  /** Whether the task may fit on other nodes than the tasks of the same shape (see shapeKey). */
  differsFromShape(task: Task): boolean {
    const own = this.places.of(task) ?? this.isRestricted(task)
    const isJoined = this.links.joinersOf(task.serviceName).length > 0
    return Boolean(own) || isJoined || this.slots.hasOwnRoom(task)
  }

  /** Whether a service name in the task's spec now belongs to an owner that it is not bound to. */
  isNameTaken({ serviceName }: Task, name: string): boolean {
    return this.#index.isNameTaken(serviceName, name)
  }

  /** Returns the active, assigned tasks of standalone containers. */
  containers(): readonly Task[] {
    return this.#services.tasksOf('')
  }

  task(id: string): Task | undefined {
    return this.#tasks.get(id)?.task
  }

  /**
   * Returns the task's node, even if the placement is not committed yet, or undefined if the task
   * has no node.
   */
  nodeOf(taskId: string): Node | undefined {
    return this.#tasks.get(taskId)?.info?.node
  }

  /** Returns the name or ID by which to refer to a node in a suggested command. */
  referenceTo(nodeId: string): string {
    const nodes = Array.from(this.nodes.values(), ({ node }) => node)
    return referenceTo(nodeId, nodes)
  }

  *tasks(): Iterable<Task> {
    for (const { task } of this.#tasks.values()) yield task
  }

  /** Returns the name of a live task outside `group` that is using the address, if there is one. */
  addressHolder(networkId: string, address: string, group: string): string | undefined {
    for (const id of this.#addresses.of(networkId, address)) {
      const task = this.task(id)
      const holder = task && holderOf(task)
      if (holder && holder.group !== group) return holder.name
    }
    return undefined
  }

  #putNode(id: string, node: Node | undefined): void {
    const info = this.nodes.get(id)
    if (!node) {
      if (info) this.#removeNode(id, info)
    } else if (info) {
      info.setNode(node)
      this.#touched(info)
    } else {
      const made = new SchedulerNodeInfo(
        node,
        this.#numbers.pop() ?? this.nodes.size,
        this.#capacities,
      )
      this.nodes.set(id, made)
      this.usage.open(made)
      this.#touched(made)
      if (this.#strays.size === 0) return
      const strays = this.#strays.get(id) ?? []
      this.#strays.delete(id)
      for (const taskId of strays) {
        const occupant = this.#tasks.get(taskId)
        if (occupant) this.#putOnNode(occupant)
      }
    }
  }

  #removeNode(id: string, info: SchedulerNodeInfo): void {
    this.nodes.delete(id)
    this.#numbers.push(info.number)
    info.isRemoved = true
    for (let each = info.occupants.at(-1); each; each = info.occupants.at(-1)) {
      this.slots.remove(each)
      info.remove(each)
      // The store will reject placements on a removed node.
      if (each.placement) each.placement = undefined
      else this.#strays.add(id, each.task.id)
    }
    this.#touched(info)
  }

  #putOnNode(occupant: PlacedTask): void {
    const { nodeId, id } = occupant.task
    const info = this.nodes.get(nodeId)
    if (info) this.#enter(occupant, info)
    else this.#strays.add(nodeId, id)
  }

  #enter(occupant: PlacedTask, info: SchedulerNodeInfo): void {
    info.put(occupant)
    this.slots.add(occupant)
    this.#touched(info)
  }

  #exit(occupant: PlacedTask, info: SchedulerNodeInfo): void {
    this.slots.remove(occupant)
    info.remove(occupant)
    this.#touched(info)
  }

  /** Records a node change in the log that the rankings read, if there are any. */
  #touched(info: SchedulerNodeInfo): void {
    if (!this.rankings.isEmpty) this.#log.touched(info)
  }
}
