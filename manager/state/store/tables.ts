// The committed objects and their indexes. Objects are immutable, but tables are modified in place.
// The arrays that tables return are built at most once between changes and are never modified
// afterwards, so readers may keep them.
import assert from 'node:assert'
import type { Task } from '../../../proto/index.ts'
import { KINDS } from '../../../services/kinds/descriptors.ts'
import { foldName, nameOf } from './kinds.ts'
import type { Kind, StoreObject, Tables } from './types.ts'

const NOTHING: readonly never[] = []

/** Objects by ID, in insertion order. The list and the ID map are each built on first use. */
export class Bucket<T extends { readonly id: string }> {
  #byId: Map<string, T> | undefined
  #list: readonly T[] | undefined

  /**
   * @param objects objects with distinct IDs
   * @param byId the same objects by ID, if such a map already exists
   */
  constructor(objects: readonly T[] = NOTHING, byId?: Map<string, T>) {
    this.#list = objects
    this.#byId = byId
  }

  get size(): number {
    return this.#byId?.size ?? this.list().length
  }

  get(id: string): T | undefined {
    return this.#ids().get(id)
  }

  ids(): Iterable<string> {
    return this.#ids().keys()
  }

  list(): readonly T[] {
    this.#list ??= [...this.#ids().values()]
    return this.#list
  }

  set(object: T): void {
    this.#ids().set(object.id, object)
    this.#list = undefined
  }

  delete(id: string): void {
    if (this.#ids().delete(id)) this.#list = undefined
  }

  #ids(): Map<string, T> {
    if (this.#byId !== undefined) return this.#byId
    const byId = new Map<string, T>()
    for (const object of this.list()) byId.set(object.id, object)
    assert(byId.size === this.size, 'duplicate object ID')
    this.#byId = byId
    return byId
  }
}

/** The objects of one kind, indexed by ID and by lowercase name. */
export class StoreTable<K extends Kind> {
  readonly #kind: K
  #rows = new Bucket<Tables[K]>()
  readonly #names = new Map<string, readonly Tables[K][]>()

  constructor(kind: K) {
    this.#kind = kind
  }

  get size(): number {
    return this.#rows.size
  }

  get(id: string): Tables[K] | undefined {
    return this.#rows.get(id)
  }

  ids(): Iterable<string> {
    return this.#rows.ids()
  }

  list(): readonly Tables[K][] {
    return this.#rows.list()
  }

  byName(name: string): readonly Tables[K][] {
    return this.#names.get(foldName(name)) ?? NOTHING
  }

  put(object: Tables[K]): void {
    const before = this.#rows.get(object.id)
    this.#rows.set(object)
    this.#reindexName(before, object)
  }

  remove(id: string): void {
    const before = this.#rows.get(id)
    if (before === undefined) return
    this.#rows.delete(id)
    this.#reindexName(before, undefined)
  }

  /** Replaces all rows. The new rows must not have names. */
  protected fill(rows: Bucket<Tables[K]>): void {
    this.#rows = rows
  }

  #reindexName(before: Tables[K] | undefined, after: Tables[K] | undefined): void {
    const oldName = before === undefined ? '' : foldName(nameOf(this.#kind, before))
    const newName = after === undefined ? '' : foldName(nameOf(this.#kind, after))
    if (oldName !== '' && oldName !== newName)
      setOrDelete(this.#names, oldName, without(this.#names.get(oldName), before))
    if (newName === '' || after === undefined) return
    const same = oldName === newName ? before : undefined
    this.#names.set(newName, withOne(this.#names.get(newName), same, after))
  }
}

/**
 * Most slots hold one task, and some also hold a short task history. All tasks of a global service
 * share slot 0.
 */
type Group = Task | readonly Task[] | Bucket<Task>
const SMALL_GROUP = 16

/** A service's tasks, in order of creation and by slot. */
class ServiceTasks extends Bucket<Task> {
  newest: Task | undefined
  #slots: Map<number, Group> | undefined

  constructor(tasks?: readonly Task[]) {
    super(tasks)
    this.newest = tasks?.at(-1)
  }

  /** Callers that add or remove a task must update the slots first. */
  get slots(): Map<number, Group> {
    if (this.#slots !== undefined) return this.#slots
    const slots = new Map<number, Group>()
    for (const task of this.list())
      slots.set(task.slot, joined(slots.get(task.slot), undefined, task))
    this.#slots = slots
    return slots
  }
}

/**
 * Collects tasks for a table and indexes them one at a time, so that no single step blocks for
 * long.
 */
export class TaskLoad {
  readonly list: Task[] = []
  readonly byId = new Map<string, Task>()
  readonly byService = new Map<string, Task[]>()
  readonly byNode = new Map<string, Task[]>()

  add(task: Task): void {
    this.list.push(task)
    this.byId.set(task.id, task)
    upsert(this.byService, task.serviceId, () => []).push(task)
    upsert(this.byNode, task.nodeId, () => []).push(task)
  }
}

/**
 * Tasks, also indexed by service, slot and node. Tasks without a service or node are indexed under
 * ''.
 */
export class TaskTable extends StoreTable<'task'> {
  readonly #services = new Map<string, ServiceTasks>()
  readonly #nodes = new Map<string, Bucket<Task>>()

  constructor() {
    super('task')
  }

  ofService(serviceId: string): readonly Task[] {
    return this.#services.get(serviceId)?.list() ?? NOTHING
  }

  ofSlot(serviceId: string, slot: number): readonly Task[] {
    return listOf(this.#services.get(serviceId)?.slots.get(slot))
  }

  /**
   * Returns the service's most recently written task, if the service has any tasks. The returned
   * task may since have been deleted.
   */
  newestOfService(serviceId: string): Task | undefined {
    return this.#services.get(serviceId)?.newest
  }

  onNode(nodeId: string): readonly Task[] {
    return this.#nodes.get(nodeId)?.list() ?? NOTHING
  }

  /** Replaces all tasks. The per-service and per-node lookup maps are built lazily on first use. */
  load({ list, byId, byService, byNode }: TaskLoad): void {
    assert(byId.size === list.length, 'duplicate task ID')
    this.fill(new Bucket(list, byId))
    this.#services.clear()
    this.#nodes.clear()
    for (const [id, own] of byService) this.#services.set(id, new ServiceTasks(own))
    for (const [id, own] of byNode) this.#nodes.set(id, new Bucket(own))
  }

  override put(task: Task): void {
    const before = this.get(task.id)
    super.put(task)
    if (before !== undefined && before.serviceId !== task.serviceId) this.#leaveService(before)
    else if (before !== undefined && before.slot !== task.slot) this.#leaveSlot(before)
    if (before !== undefined && before.nodeId !== task.nodeId) this.#leaveNode(before)
    const ofService = upsert(this.#services, task.serviceId, () => new ServiceTasks())
    const inSlot =
      before?.serviceId === task.serviceId && before.slot === task.slot ? before : undefined
    ofService.slots.set(task.slot, joined(ofService.slots.get(task.slot), inSlot, task))
    ofService.set(task)
    ofService.newest = task
    upsert(this.#nodes, task.nodeId, () => new Bucket<Task>()).set(task)
  }

  override remove(id: string): void {
    const before = this.get(id)
    super.remove(id)
    if (before === undefined) return
    this.#leaveService(before)
    this.#leaveNode(before)
  }

  #leaveService(task: Task): void {
    this.#leaveSlot(task)
    const tasks = this.#services.get(task.serviceId)
    tasks?.delete(task.id)
    if (tasks?.size === 0) this.#services.delete(task.serviceId)
  }

  #leaveSlot(task: Task): void {
    const slots = this.#services.get(task.serviceId)?.slots
    const group = slots?.get(task.slot)
    if (slots === undefined || group === undefined) return
    if (group instanceof Bucket && group.size > 1) group.delete(task.id)
    else if (group instanceof Bucket) slots.delete(task.slot)
    else {
      const [first, ...others] = without(listOf(group), task)
      if (first === undefined) slots.delete(task.slot)
      else slots.set(task.slot, others.length === 0 ? first : [first, ...others])
    }
  }

  #leaveNode(task: Task): void {
    const tasks = this.#nodes.get(task.nodeId)
    tasks?.delete(task.id)
    if (tasks?.size === 0) this.#nodes.delete(task.nodeId)
  }
}

/**
 * All tables of a store, or the writes of one transaction. Tables are created on first use, because
 * most transactions touch only one table.
 */
export class TableSet {
  readonly #tables = new Map<Kind, StoreTable<Kind>>()

  get tasks(): TaskTable {
    return this.of('task') as TaskTable
  }

  of<K extends Kind>(kind: K): StoreTable<K> {
    return upsert(this.#tables, kind, () => {
      const made: unknown = kind === 'task' ? new TaskTable() : new StoreTable(kind)
      return made as StoreTable<Kind>
    }) as unknown as StoreTable<K>
  }

  put(kind: Kind, object: StoreObject): void {
    this.of(kind).put(object)
  }

  /**
   * Returns an object that is likely to have field values in common with `object`: its previous
   * version or, for a new task, the newest task of the same service.
   */
  resembling(kind: Kind, object: StoreObject): StoreObject | undefined {
    const before = this.of(kind).get(object.id)
    if (before !== undefined || kind !== 'task') return before
    return this.tasks.newestOfService((object as Task).serviceId)
  }

  /** Number of objects of each kind. */
  counts(): Readonly<Record<Kind, number>> {
    return Object.fromEntries(KINDS.map(kind => [kind, this.of(kind).size])) as Record<Kind, number>
  }
}

function upsert<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  return map.getOrInsertComputed(key, make)
}

function setOrDelete<K, T>(map: Map<K, readonly T[]>, key: K, list: readonly T[]): void {
  if (list.length === 0) map.delete(key)
  else map.set(key, list)
}

/**
 * Returns a copy of `list` with `before` replaced by `after`, or with `after` appended. Copying is
 * cheap, because each list contains only the task history of one slot or the objects that share a
 * name.
 */
function withOne<T>(list: readonly T[] = NOTHING, before: T | undefined, after: T): readonly T[] {
  const at = before === undefined ? -1 : list.indexOf(before)
  return at < 0 ? [...list, after] : list.with(at, after)
}

function without<T>(list: readonly T[] = NOTHING, gone: T | undefined): readonly T[] {
  return list.filter(item => item !== gone)
}

function joined(group: Group | undefined, before: Task | undefined, after: Task): Group {
  if (group === undefined || group === before) return after
  const list = group instanceof Bucket ? undefined : listOf(group)
  if (list !== undefined && list.length < SMALL_GROUP) return withOne(list, before, after)
  const bucket = group instanceof Bucket ? group : new Bucket(list)
  bucket.set(after)
  return bucket
}

function listOf(group: Group | undefined): readonly Task[] {
  if (group === undefined) return NOTHING
  if (group instanceof Bucket) return group.list()
  return isList(group) ? group : [group]
}

function isList(group: Task | readonly Task[]): group is readonly Task[] {
  return Array.isArray(group)
}
