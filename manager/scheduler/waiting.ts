import { SetMap } from '../../runtime/collections.ts'
import { type Task, TaskState } from '../../proto/index.ts'
import { isJoinable, joinedService } from '../../services/service/joined.ts'
import { producerOf } from '../../services/data/job-output.ts'
import { isDesired, observedState } from '../../services/task/task.ts'
import { demandOf } from '../../services/resource/demand.ts'
import { NO_RESOURCES } from '../../services/resource/resource.ts'
import type { Addresses } from '../allocator/addresses.ts'
import type { StoreChange } from '../state/store/types.ts'
import type { ClusterView } from './cluster-view.ts'
import { type Filter, passesAll } from './filters/filter.ts'
import { filtersFor } from './filters.ts'
import type { SchedulerNodeInfo } from './node-info.ts'
import { shapeKey } from './shape.ts'
import { isStandby } from '../../services/task/standby.ts'
import { equal } from '../../runtime/equal.ts'

/** A set of pending tasks that are unschedulable for the same reasons. */
interface ParkedGroup {
  readonly key: string
  readonly ids: Set<string>
  /** The tasks' filters, used to re-evaluate a node when it changes. */
  readonly filters: readonly Filter[]
  readonly networks: Set<string>
  /**
   * The resources that each task reserves, or -Infinity if it reserves none. Reservations are
   * checked before the filters, because most pending tasks are waiting for resources.
   */
  readonly cpus: number
  readonly memory: number
}

/** Whether the scheduler has to find a node for the task. */
export function isPending(task: Task): boolean {
  return observedState(task) === TaskState.PENDING && isDesired(task)
}

/**
 * The queue of tasks that are waiting for a node. Unschedulable tasks are set aside (parked) in
 * groups with the same requirements (see shapeKey). A node change wakes only the groups that can
 * now run on that node, so an irrelevant change only requires checking one node, regardless of how
 * many tasks are waiting. The caller must apply a change to `view` before calling notice().
 */
export class PendingQueue {
  readonly #view: ClusterView
  readonly #addresses: Addresses | undefined
  /** Tasks to place in the next scheduling pass. */
  readonly #awake = new Set<string>()
  readonly #shapes = new Map<string, ParkedGroup>()
  /** Unschedulable tasks that have a preassigned node, by node ID. */
  readonly #byNode = new Map<string, ParkedGroup>()
  /**
   * Unschedulable tasks that have a static address, mount a volume or join the namespaces of
   * another service's container. Any change in the cluster may make them schedulable.
   */
  readonly #alone: ParkedGroup = emptyLot('', [])
  /**
   * IDs of tasks that join the namespaces of another service's containers, keyed by that service's
   * name. These tasks are also retried when one of that service's tasks starts running.
   */
  readonly #joining = new SetMap<string>()
  readonly #lotOf = new Map<string, ParkedGroup>()
  /**
   * True if anything has changed since the explanations for the unschedulable tasks were written.
   */
  isOutdated = false

  constructor(view: ClusterView, addresses?: Addresses) {
    this.#view = view
    this.#addresses = addresses
  }

  get parked(): number {
    return this.#lotOf.size
  }

  /** Whether no tasks are waiting for a node. */
  get isEmpty(): boolean {
    return this.#awake.size === 0 && this.#lotOf.size === 0
  }

  /** Yields the unschedulable tasks, grouped by the reason why they cannot be placed. */
  *lots(): Iterable<readonly Task[]> {
    for (const { ids } of this.#shapes.values()) yield this.#tasks(ids)
    // Each remaining task is waiting for a different reason, so these tasks are returned
    // individually.
    for (const { ids } of [...this.#byNode.values(), this.#alone])
      for (const task of this.#tasks(ids)) yield [task]
  }

  /** Returns the unschedulable tasks that meet a condition. */
  parkedWhere(isWanted: (task: Task) => boolean): readonly Task[] {
    return this.#tasks(this.#lotOf.keys()).filter(isWanted)
  }

  /** Rebuilds the queue from the tasks in the view. */
  reset(): void {
    this.#awake.clear()
    this.#shapes.clear()
    this.#byNode.clear()
    this.#alone.ids.clear()
    this.#joining.clear()
    this.#lotOf.clear()
    this.isOutdated = false
    for (const task of this.#view.tasks()) if (isPending(task)) this.#awake.add(task.id)
  }

  /**
   * Returns the tasks to place now, oldest first. The caller must mark as unschedulable (park) any
   * task that it cannot place.
   */
  take(): readonly Task[] {
    const tasks = this.#tasks(this.#awake)
    this.#awake.clear()
    return tasks.toSorted((a, b) => a.createdOrder - b.createdOrder)
  }

  /**
   * Requeues a task for the next scheduling pass, for example after the store rejected its
   * placement.
   */
  wake(taskId: string): void {
    this.#unpark(taskId)
    this.#awake.add(taskId)
  }

  park(tasks: readonly Task[]): void {
    for (const task of tasks) {
      const lot = this.#lotFor(task)
      lot.ids.add(task.id)
      for (const { networkId } of task.networks) lot.networks.add(networkId)
      this.#lotOf.set(task.id, lot)
      const joined = joinedService(task.spec?.container)
      if (joined === undefined) continue
      this.#joining.add(joined, task.id)
    }
  }

  /** Applies a change. @returns whether a scheduling pass is needed */
  notice(change: StoreChange): boolean {
    if (change.kind === 'task') return this.#task(change.before, change.after)
    if (this.parked === 0) return false
    if (change.kind === 'service')
      return change.before?.spec?.priority !== change.after?.spec?.priority
    if (change.kind === 'node') return this.freed(change.before?.id ?? change.after?.id ?? '')
    if (change.kind !== 'network' && change.kind !== 'volume' && change.kind !== 'path')
      return false
    this.isOutdated = true
    const id = change.before?.id ?? change.after?.id ?? ''
    if (change.kind === 'network') this.#wakeOnNetworks([id])
    else
      for (const { nodeId, missing } of change.before?.marks ?? []) if (missing) this.freed(nodeId)
    if (change.kind === 'volume' && change.before && !change.after && producerOf(change.before))
      for (const lot of this.#byNode.values()) this.#wakeLot(lot)
    this.#wakeLot(this.#alone)
    return this.#awake.size > 0
  }

  #task(before: Task | undefined, after: Task | undefined): boolean {
    const id = before?.id ?? after?.id ?? ''
    if (after && isPending(after)) {
      // Ignore updates to a task that is already pending, such as a change to the reason why it is
      // pending.
      if (before && isPending(before) && hasSameNeeds(before, after)) return false
      this.wake(id)
      return true
    }
    this.#awake.delete(id)
    this.#unpark(id)
    const hasWoken = after !== undefined && this.#wakeJoining(before, after)
    if (this.parked === 0 || !before || !freesSomething(before, after)) return hasWoken
    this.#wakeOnNetworks(before.networks.map(({ networkId }) => networkId))
    if (before.nodeId !== '') return this.freed(before.nodeId)
    this.#wakeLot(this.#alone)
    return this.#awake.size > 0
  }

  /**
   * Handles a change to a node or its tasks, or the discarding of an uncommitted placement on the
   * node. Returns true even if no task became schedulable, because the reasons why tasks are
   * pending may have changed.
   */
  freed(nodeId: string): boolean {
    this.isOutdated = true
    const own = this.#byNode.get(nodeId)
    if (own) this.#wakeLot(own)
    this.#wakeLot(this.#alone)
    for (const { task } of this.#view.places.on(nodeId))
      if (this.#lotOf.has(task.id)) this.wake(task.id)
    const info = this.#view.nodes.get(nodeId)
    if (info)
      for (const lot of this.#shapes.values()) if (canRunGroup(info, lot)) this.#wakeLot(lot)
    return true
  }

  #wakeOnNetworks(ids: readonly string[]): void {
    for (const lot of this.#shapes.values())
      if (ids.some(id => lot.networks.has(id))) this.#wakeLot(lot)
    for (const lot of this.#byNode.values())
      if (ids.some(id => lot.networks.has(id))) this.#wakeLot(lot)
  }

  /**
   * Wakes the tasks that were waiting for this task to start running.
   * @returns whether any task was woken
   */
  #wakeJoining(before: Task | undefined, after: Task): boolean {
    if (this.#joining.size === 0 || !isJoinable(after)) return false
    if (before && isJoinable(before)) return false
    const ids = [...(this.#joining.get(after.serviceName) ?? [])]
    for (const id of ids) this.wake(id)
    return ids.length > 0
  }

  #wakeLot(lot: ParkedGroup): void {
    for (const id of lot.ids) this.wake(id)
  }

  #unpark(taskId: string): void {
    const lot = this.#lotOf.get(taskId)
    if (!lot) return
    this.#lotOf.delete(taskId)
    for (const name of this.#joining.keys()) this.#joining.remove(name, taskId)
    lot.ids.delete(taskId)
    if (lot.ids.size > 0) return
    for (const lots of [this.#shapes, this.#byNode])
      if (lots.get(lot.key) === lot) lots.delete(lot.key)
  }

  #lotFor(task: Task): ParkedGroup {
    // The filters of a group would count the task's own room against it.
    if (task.nodeId === '' && this.#view.differsFromShape(task)) return this.#alone
    const lots = task.nodeId === '' ? this.#shapes : this.#byNode
    const key = task.nodeId === '' ? shapeKey(task, this.#view.networks) : task.nodeId
    if (key === undefined) return this.#alone
    let lot = lots.get(key)
    if (!lot) {
      const filters = task.nodeId === '' ? filtersFor(task, this.#view, this.#addresses) : []
      lots.set(key, (lot = emptyLot(key, filters, demandOf(task.spec))))
    }
    return lot
  }

  #tasks(ids: Iterable<string>): readonly Task[] {
    return [...ids].flatMap(id => this.#view.task(id) ?? [])
  }
}

function hasSameNeeds(a: Task, b: Task): boolean {
  if (!equal(a.spec?.resources, b.spec?.resources)) return false
  return equal(a.storage, b.storage) && isStandby(a) === isStandby(b)
}

function emptyLot(key: string, filters: readonly Filter[], need = NO_RESOURCES): ParkedGroup {
  const { nanoCpus, memoryBytes } = need
  return {
    key,
    ids: new Set(),
    filters,
    networks: new Set(),
    cpus: nanoCpus > 0 ? nanoCpus : -Infinity,
    memory: memoryBytes > 0 ? memoryBytes : -Infinity,
  }
}

function canRunGroup(info: SchedulerNodeInfo, { cpus, memory, filters }: ParkedGroup): boolean {
  return info.freeCpus >= cpus && info.freeMemory >= memory && passesAll(filters, info)
}

/** Whether the change may free resources, a port or an address, or lower a node's replica count. */
function freesSomething(before: Task, after: Task | undefined): boolean {
  if (!after) return true
  return (
    before.desiredState !== after.desiredState ||
    (observedState(before) <= TaskState.RUNNING && observedState(after) > TaskState.RUNNING)
  )
}
