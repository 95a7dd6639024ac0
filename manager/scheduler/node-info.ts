import {
  type GenericResource,
  type Node,
  NodeAvailability,
  NodeState,
  type Resources,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { holdsResources, isActive, observedState, ownerId } from '../../services/task/task.ts'
import { demandOf, heldBy } from '../../services/resource/demand.ts'
import { subtractGeneric } from '../../services/resource/generic.ts'
import { NO_RESOURCES } from '../../services/resource/resource.ts'
import type { Amount } from '../state/store/load-reports.ts'
import { fullness, TASK_CPUS, TASK_MEMORY } from './fullness.ts'
import { boundPorts } from '../../services/net/host-ports.ts'
import { Capacities } from './capacities.ts'

/** A node ranks lower if tasks have failed on it within this time window. */
export const FAILURE_WINDOW_MS = 5 * 60_000
export const FAILURES_MAX = 5

/**
 * The scheduler's state for one node: the node object, and totals over its tasks that are updated
 * incrementally.
 */
export class SchedulerNodeInfo {
  node: Node
  /** Unreserved generic resources. */
  freeGeneric: readonly GenericResource[] = []
  /** Number of tasks that count for ranking (see SlotLedger). */
  activeTotal = 0
  /** Usage beyond the reservations (see UsageLedger). Undefined while no node reports usage. */
  excess: Amount | undefined = undefined
  /**
   * A small integer that identifies the node within the cluster view. The view and the rankings use
   * it as an array index.
   */
  readonly number: number
  /** The position of the node's most recent entry in the NodeLog. */
  loggedAt = -1
  readonly #capacities: Capacities
  /** Whether the node has been removed from the view. */
  isRemoved = false
  // These collections are created lazily, because there may be many nodes and most nodes do not
  // need every collection.
  #occupants: PlacedTask[] | undefined
  #hostPorts: Map<string, Map<string, string>> | undefined
  #failures: Map<string, Map<string, number>> | undefined

  constructor(node: Node, number = 0, capacities = new Capacities()) {
    this.node = node
    this.number = number
    this.#capacities = capacities
    this.#free()
  }

  /** Returns a copy of this state that has the same tasks but a different node object. */
  changed(node: Node): SchedulerNodeInfo {
    const copy = new SchedulerNodeInfo(node)
    for (const { task, placement, shared } of this.occupants) {
      const occupant = new PlacedTask(task)
      occupant.placement = placement
      occupant.shared = shared
      copy.put(occupant)
    }
    return copy
  }

  get hostname(): string {
    return nodeName(this.node)
  }

  /** Whether the node accepts new tasks. */
  get isReady(): boolean {
    const availability = this.node.spec?.availability ?? NodeAvailability.ACTIVE
    return (
      this.node.status?.state === NodeState.NODE_READY && availability === NodeAvailability.ACTIVE
    )
  }

  /** The reserved fraction of CPU or memory, whichever is higher. */
  get load(): number {
    return this.#fullnessWith(0, 0)
  }

  /** The node's utilization if each task uses its reservations and a small fixed amount. */
  get nominalFullness(): number {
    return this.#fullnessWith(this.activeTotal * TASK_CPUS, this.activeTotal * TASK_MEMORY)
  }

  /** The node's utilization, as measured if possible. The spread strategy balances this value. */
  get fullness(): number {
    const { excess } = this
    return excess ? this.#fullnessWith(excess.cpus, excess.memory) : this.nominalFullness
  }

  #fullnessWith(moreCpus: number, moreMemory: number): number {
    const cpus = this.#capacities.cpus[this.number] ?? 0
    const memory = this.#capacities.memory[this.number] ?? 0
    const usedMemory = memory - this.freeMemory + moreMemory
    return fullness(cpus, cpus - this.freeCpus + moreCpus, memory, usedMemory)
  }

  /** Unreserved CPU, in nano-CPUs. May be negative if the node's capacity was reduced. */
  get freeCpus(): number {
    return this.#capacities.freeCpus[this.number] ?? 0
  }

  /** Unreserved memory, in bytes. May be negative if the node's capacity was reduced. */
  get freeMemory(): number {
    return this.#capacities.freeMemory[this.number] ?? 0
  }

  get available(): Resources {
    return {
      nanoCpus: this.freeCpus,
      memoryBytes: this.freeMemory,
      generic: this.freeGeneric,
    }
  }

  setNode(node: Node): void {
    const { description } = this.node
    this.node = node
    // Unchanged fields keep their object identity between versions of a node, so they can be
    // compared by reference. Usually only the status has changed.
    if (node.description !== description) this.#free()
  }

  #free(): void {
    const has = this.node.description?.resources ?? NO_RESOURCES
    this.#capacities.open(this.number, has.nanoCpus, has.memoryBytes)
    this.freeGeneric = has.generic
    for (const occupant of this.occupants) if (occupant.holds) this.#hold(occupant.held)
  }

  #hold(held: Resources): void {
    this.#capacities.take(this.number, held.nanoCpus, held.memoryBytes)
    if (held.generic.length > 0) this.freeGeneric = subtractGeneric(this.freeGeneric, held.generic)
  }

  /** The tasks on the node, in no particular order. */
  get occupants(): readonly PlacedTask[] {
    return this.#occupants ?? NO_OCCUPANTS
  }

  /** Counts the service's replicas on the node. This scans all of the node's tasks. */
  activeOf(serviceId: string): number {
    let count = 0
    for (const { task, shared } of this.occupants)
      if (task.serviceId === serviceId && isActive(task) && !shared?.isSameReplica) count += 1
    return count
  }

  /** Returns the tasks that are using the published port, as a map from task ID to service name. */
  holdersOfPort(key: string): ReadonlyMap<string, string> | undefined {
    return this.#hostPorts?.get(key)
  }

  /** The number of other nodes that this node cannot reach over the overlay networks. */
  get brokenPaths(): number {
    return this.node.description?.unreachablePeers.length ?? 0
  }

  /**
   * Counts the recent task failures on this node for the given owner and spec version.
   * @param owner see ownerId()
   */
  failures(owner: string, specVersion: number, nowMs: number): number {
    const times = this.#failures?.get(`${owner}/${specVersion}`)
    let count = 0
    for (const [id, atMs] of times ?? [])
      if (nowMs - atMs < FAILURE_WINDOW_MS) count += 1
      else times?.delete(id)
    return count
  }

  /** Adds a task to this node. The task must not be on any other node. */
  put(occupant: PlacedTask): void {
    const { task } = occupant
    this.#occupants ??= []
    occupant.info = this
    occupant.at = this.#occupants.length
    this.#occupants.push(occupant)
    if (occupant.holds) {
      this.#hold(occupant.held)
      for (const key of boundPorts(task)) {
        this.#hostPorts ??= new Map()
        this.#hostPorts.getOrInsertComputed(key, () => new Map()).set(task.id, task.serviceName)
      }
    }
    const state = observedState(task)
    if (state === TaskState.FAILED || state === TaskState.REJECTED) {
      const key = `${ownerId(task)}/${task.specVersion}`
      this.#failures ??= new Map()
      this.#failures
        .getOrInsertComputed(key, () => new Map())
        .set(task.id, task.status?.appliedAtMs ?? 0)
    }
  }

  /**
   * Removes a task. If the task failed, the failure is still counted until it ages out of the
   * failure window.
   */
  remove(occupant: PlacedTask): void {
    const { task } = occupant
    const last = this.#occupants?.pop()
    if (last && last !== occupant && this.#occupants) {
      this.#occupants[occupant.at] = last
      last.at = occupant.at
    }
    occupant.info = undefined
    if (!occupant.holds) return
    const { held } = occupant
    // The node may have lost generic resources in the meantime, so recompute the free resources
    // instead of adding the task's share back.
    if (held.generic.length > 0) this.#free()
    else this.#capacities.take(this.number, -held.nanoCpus, -held.memoryBytes)
    for (const key of boundPorts(task)) {
      const holders = this.#hostPorts?.get(key)
      holders?.delete(task.id)
      if (holders?.size === 0) this.#hostPorts?.delete(key)
    }
  }
}

const NO_OCCUPANTS: readonly PlacedTask[] = []

/** An uncommitted decision to place a task on a node. */
export interface TaskPlacement {
  readonly task: Task
  readonly nodeId: string
  /** The generic resources assigned to the task on the node. Undefined if the task needs none. */
  readonly generic: readonly GenericResource[] | undefined
}

/** How a standby shares a node with other tasks of its slot. */
export interface SharedRoom {
  /** What the standby reserves beyond those tasks. */
  readonly extra: Resources
  /** Whether one of those tasks already counts toward the limit of replicas per node. */
  readonly isSameReplica: boolean
}

/**
 * A task in the cluster view. There may be 100,000 tasks, so each one stores its index in the lists
 * that contain it.
 */
export class PlacedTask {
  task: Task
  /**
   * The uncommitted placement. Cleared when the store reports that the task was assigned or
   * removed.
   */
  placement: TaskPlacement | undefined = undefined
  /** The task's node. Undefined if the task is unassigned or its node no longer exists. */
  info: SchedulerNodeInfo | undefined = undefined
  /** The task's index in its node's task list. */
  at = 0
  /** The task's index in its service's task list, or a negative number if it is not in the list. */
  atService = -1
  // SlotLedger maintains the remaining fields.
  atSlot = -1
  nextInSlot: PlacedTask | undefined = undefined
  /** Whether the task counts for ranking. */
  isCounted = false
  isVacated = false
  shared: SharedRoom | undefined = undefined

  constructor(task: Task) {
    this.task = task
  }

  /** Whether the task occupies reserved resources and ports on its node. */
  get holds(): boolean {
    return this.placement !== undefined || holdsResources(this.task)
  }

  /** The resources that the task occupies on its node. */
  get held(): Resources {
    return this.shared?.extra ?? this.reserved
  }

  /** The resources that the task would occupy if it shared none. */
  get reserved(): Resources {
    const { placement, task } = this
    if (placement === undefined) return heldBy(task)
    const demand = demandOf(task.spec)
    return placement.generic ? { ...demand, generic: placement.generic } : demand
  }
}

/**
 * Whether a task still uses the same resources on the same node, which is true for most updates
 * because they only change the state. Versions of a task share their unchanged fields, so comparing
 * references is enough.
 */
export function usesSameResources(before: Task, after: Task): boolean {
  return (
    before.nodeId === after.nodeId &&
    before.spec === after.spec &&
    before.endpoint === after.endpoint &&
    before.networks === after.networks &&
    before.assignedGeneric === after.assignedGeneric &&
    holdsResources(before) &&
    holdsResources(after)
  )
}
