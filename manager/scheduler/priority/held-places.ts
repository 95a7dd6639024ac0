import { make } from '../../../proto/codec.ts'
import { type Resources, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { portKey } from '../../../services/net/port.ts'
import { isTerminal, observedState } from '../../../services/task/task.ts'
import { claimGeneric } from '../../../services/resource/generic.ts'
import { commonResources, fits } from '../../../services/resource/resource.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { needsCapacity, type Place, placeOfSlot, slotKey } from './place.ts'

const ID_PREFIX = 'place/'

/** The part of ClusterView that held places use. */
interface OccupiedView {
  readonly nodes: ReadonlyMap<string, SchedulerNodeInfo>
  tasks(): Iterable<Task>
  putTask(task: Task): void
  removeTask(taskId: string): void
  isPlaced(taskId: string): boolean
}

/**
 * The held places of a cluster view. Each one occupies its node as a placeholder task, so filters
 * and rankings treat it like a task that is stopping. Changes take effect in refresh().
 */
export class HeldPlaces {
  readonly #view: OccupiedView
  readonly #places = new Map<string, Place>()
  readonly #onNode = new Map<string, Set<Place>>()
  /** One task of each slot whose place may have changed. */
  readonly #dirtySlots = new Map<string, Task>()
  readonly #dirtyNodes = new Set<string>()

  constructor(view: OccupiedView) {
    this.#view = view
  }

  get needsRefresh(): boolean {
    return this.#dirtySlots.size + this.#dirtyNodes.size > 0
  }

  /** Whether no place is held or about to be. */
  get isEmpty(): boolean {
    return this.#places.size === 0 && !this.needsRefresh
  }

  /** Called after the view's tasks have been replaced. */
  reset(tx: ReadTx): void {
    this.#places.clear()
    this.#onNode.clear()
    for (const task of this.#view.tasks()) this.#noticeTask(task)
    this.refresh(tx)
  }

  notice(change: StoreChange): void {
    if (change.kind === 'task') {
      const task = change.after ?? change.before
      if (task) this.#noticeTask(task)
      return
    }
    const id = (change.after ?? change.before)?.id ?? ''
    if (change.kind === 'node') for (const place of this.on(id)) this.#recheck(place.task)
    else if (change.kind === 'service')
      for (const { task } of this.#places.values()) if (task.serviceId === id) this.#recheck(task)
  }

  #noticeTask(task: Task): void {
    if (this.#onNode.has(task.nodeId)) this.#dirtyNodes.add(task.nodeId)
    const mayHold = task.claim !== null || (isTerminal(observedState(task)) && needsCapacity(task))
    if (mayHold || this.of(task)) this.#recheck(task)
  }

  #recheck(task: Task): void {
    if (task.serviceId !== '') this.#dirtySlots.set(slotKey(task), task)
  }

  /** Brings the places up to date. Returns the IDs of the nodes whose places may have changed. */
  refresh(tx: ReadTx): readonly string[] {
    for (const [key, member] of this.#dirtySlots) this.#set(key, placeOfSlot(tx, member))
    this.#dirtySlots.clear()
    const nodeIds = [...this.#dirtyNodes]
    this.#dirtyNodes.clear()
    for (const nodeId of nodeIds) this.#arrange(nodeId)
    return nodeIds
  }

  /** Returns the place of the task's slot. */
  of(task: Task): Place | undefined {
    return this.#places.size === 0 ? undefined : this.#places.get(slotKey(task))
  }

  on(nodeId: string): readonly Place[] {
    return [...(this.#onNode.get(nodeId) ?? [])]
  }

  /** Returns the place that a placeholder task stands for, or undefined for a real task. */
  behind({ id }: Task): Place | undefined {
    return id.startsWith(ID_PREFIX) ? this.#places.get(id.slice(ID_PREFIX.length)) : undefined
  }

  /** Adds a claim that has not been stored yet. */
  claim(place: Place): void {
    this.#set(place.key, place)
    this.#arrange(place.nodeId)
  }

  /**
   * Runs `work` with the places of these tasks' slots available. Afterwards, the tasks that have
   * not been placed hold their places again.
   */
  lend<T>(tasks: readonly Task[], work: () => T): T {
    const lent = tasks.flatMap(task => this.of(task) ?? [])
    for (const { key } of lent) this.#view.removeTask(ID_PREFIX + key)
    try {
      return work()
    } finally {
      for (const task of tasks) {
        if (!this.of(task) || !this.#view.isPlaced(task.id)) continue
        this.#set(slotKey(task), undefined)
        // The store may reject the placement.
        this.#recheck(task)
      }
      for (const nodeId of new Set(lent.map(place => place.nodeId))) this.#arrange(nodeId)
    }
  }

  #set(key: string, place: Place | undefined): void {
    const before = this.#places.get(key)
    if (before) {
      this.#view.removeTask(ID_PREFIX + key)
      this.#places.delete(key)
      const others = this.#onNode.get(before.nodeId)
      others?.delete(before)
      if (others?.size === 0) this.#onNode.delete(before.nodeId)
      this.#dirtyNodes.add(before.nodeId)
    }
    if (!place) return
    this.#places.set(key, place)
    this.#onNode.getOrInsertComputed(place.nodeId, () => new Set()).add(place)
    this.#dirtyNodes.add(place.nodeId)
  }

  /**
   * Divides a node's free capacity among its places, so that they never block each other. A claim
   * takes what has been freed so far, and precedes the places that it outranks, which keep the
   * rest. Any other place counts only if all of it is free, and the most recent one comes first.
   */
  #arrange(nodeId: string): void {
    const places = this.on(nodeId).toSorted((a, b) => b.sinceMs - a.sinceMs)
    for (const { key } of places) this.#view.removeTask(ID_PREFIX + key)
    const info = this.#view.nodes.get(nodeId)
    if (!info) return
    const claims = places.filter(({ kind }) => kind === 'claim').sort((a, b) => b.rank - a.rank)
    const restarts = places.filter(({ kind }) => kind === 'restart')
    const top = claims[0]?.rank ?? -Infinity
    const ordered = [
      ...restarts.filter(({ rank }) => rank >= top),
      ...claims,
      ...restarts.filter(({ rank }) => rank < top),
    ]
    for (const place of ordered) {
      const ports = place.ports.filter(port => !info.holdersOfPort(port))
      const isFree = fits(place.resources, info.available) && ports.length === place.ports.length
      const takesRest = place.kind === 'claim' || place.rank < top
      if (isFree || takesRest) this.#view.putTask(placeholderOf(place, info, ports))
    }
  }
}

/** Returns a task that occupies the free part of the place, and has no other effect. */
function placeholderOf(place: Place, info: SchedulerNodeInfo, keys: readonly string[]): Task {
  const reservations: Resources = commonResources(place.resources, info.available)
  const { endpoint, serviceName } = place.task
  const ports = endpoint?.ports.length ? endpoint.ports : (endpoint?.spec?.ports ?? [])
  return make(v1.Task, {
    id: ID_PREFIX + place.key,
    nodeId: place.nodeId,
    serviceName,
    desiredState: TaskState.SHUTDOWN,
    status: { state: TaskState.ASSIGNED },
    spec: { resources: { reservations } },
    assignedGeneric: { generic: claimGeneric(reservations.generic, info.freeGeneric) ?? [] },
    endpoint: { ports: ports.filter(port => keys.includes(portKey(port))) },
  })
}
