import { StatusError } from '../../../runtime/errors.ts'
import { KINDS } from '../../../services/kinds/descriptors.ts'
import { copyOfTask } from '../../../services/task/fields.ts'
import { LIMITS } from '../../../services/spec/limits.ts'
import { ActionKind, type Meta, type StoreAction, type Task } from '../../../proto/index.ts'
import type { LoadReports } from './load-reports.ts'
import {
  SPEC_CHANGED,
  actionOf,
  describe,
  foldName,
  hasUniqueNames,
  metaOf,
  nameOf,
} from './kinds.ts'
import { TaskShortener } from './short-task.ts'
import { TableSet } from './tables.ts'
import type { Kind, StoreObject, Tables, Tx } from './types.ts'
import { View } from './view.ts'

/** The key under which `onRead` reports that all objects of a kind were listed. */
export const ALL = '*'

/** A transaction's write to one object. */
interface Write {
  /** The committed object, or undefined if there was none. */
  readonly base: StoreObject | undefined
  /**
   * Whether the object was deleted and created again. Such an object moves to the end of the list,
   * and watchers see both changes.
   */
  readonly replaced: boolean
}

/**
 * A transaction that buffers its writes on top of the committed tables. `actions()` returns the
 * writes as one net change per object.
 */
export class Transaction extends View implements Tx {
  /**
   * Called for every write. `object` is undefined for a delete, and `before` is undefined for a
   * create.
   */
  onWrite:
    | ((kind: Kind, object: StoreObject | undefined, before: StoreObject | undefined) => void)
    | undefined
  /**
   * Called for every read. `key` is an ID, a folded name or ALL. A query for the tasks of a service
   * or node has that object's ID as its key.
   */
  onRead: ((kind: Kind, key: string) => void) | undefined
  writeCount = 0
  readonly #nowMs: number
  readonly #written = new TableSet()
  readonly #writes = new Map<Kind, Map<string, Write>>()
  /** The results of list(). Each is valid until an object of its kind is written. */
  readonly #lists = new Map<Kind, Record<'committed' | 'merged', readonly StoreObject[]>>()
  /**
   * Committed objects that must remain unchanged for this transaction to commit, keyed by kind and
   * ID.
   */
  readonly #required = new Map<string, { readonly kind: Kind; readonly object: StoreObject }>()

  constructor(tables: TableSet, version: number, nowMs: number, loads?: LoadReports) {
    super(tables, version, loads)
    this.#nowMs = nowMs
  }

  create<K extends Kind>(kind: K, object: Tables[K]): void {
    if (object.id === '') throw new StatusError('InvalidArgument', `${kind}: an ID is required`)
    if (this.get(kind, object.id) !== undefined) {
      throw new StatusError('AlreadyExists', `${kind} ${object.id} already exists`)
    }
    if (kind !== 'task' && this.tables.of(kind).size >= LIMITS.objects.most)
      throw new StatusError(
        'ResourceExhausted',
        `too many ${kind} objects in the cluster (limit ${LIMITS.objects.most}); remove some first`,
      )
    this.#claimName(kind, object)
    const base = this.tables.of(kind).get(object.id)
    this.#record(kind, object.id, { base, replaced: base !== undefined })
    this.#put(kind, object, undefined, {
      version: 0,
      specVersion: SPEC_CHANGED,
      createdAtMs: this.#nowMs,
      updatedAtMs: this.#nowMs,
    })
  }

  update<K extends Kind>(
    kind: K,
    object: Tables[K],
    options: { readonly spec?: boolean } = {},
  ): void {
    const before = this.get(kind, object.id)
    if (before === undefined) {
      throw new StatusError('NotFound', `${describe(kind, object)} not found: it was removed`)
    }
    const known = metaOf(before)
    const read = object.meta?.version ?? 0
    // Writing back an object that was read before another writer's change would silently undo that
    // change.
    if (read !== 0 && read !== known.version) {
      throw new StatusError(
        'Aborted',
        `${describe(kind, object)} was read at version ${read} but is now at version ${known.version}; read it in the transaction that updates it`,
      )
    }
    this.#claimName(kind, object)
    if (!this.#writes.get(kind)?.has(object.id)) {
      this.#record(kind, object.id, { base: before, replaced: false })
    }
    this.#put(kind, object, before, {
      version: known.version,
      specVersion: options.spec === true ? SPEC_CHANGED : known.specVersion,
      createdAtMs: known.createdAtMs,
      updatedAtMs: this.#nowMs,
    })
  }

  delete(kind: Kind, id: string): void {
    if (this.get(kind, id) === undefined) return
    const base = this.tables.of(kind).get(id)
    this.#record(kind, id, { base, replaced: false })
    this.#written.of(kind).remove(id)
    this.#lists.delete(kind)
    this.writeCount += 1
    this.onWrite?.(kind, undefined, base)
  }

  require(kind: Kind, id: string): void {
    const object = this.tables.of(kind).get(id)
    if (object) this.#required.set(`${kind}/${id}`, { kind, object })
  }

  override get<K extends Kind>(kind: K, id: string): Tables[K] | undefined {
    this.onRead?.(kind, id)
    return this.#writes.get(kind)?.has(id) ? this.#written.of(kind).get(id) : super.get(kind, id)
  }

  override list<K extends Kind>(kind: K): readonly Tables[K][] {
    this.onRead?.(kind, ALL)
    const committed = super.list(kind)
    const known = this.#lists.get(kind)
    if (known?.committed === committed) return known.merged as readonly Tables[K][]
    const merged = this.#merge(kind, committed, () => this.#written.of(kind).list())
    this.#lists.set(kind, { committed, merged })
    return merged
  }

  override tasksOfService(serviceId: string): readonly Task[] {
    this.onRead?.('task', serviceId)
    return this.#merge('task', super.tasksOfService(serviceId), () =>
      this.#written.tasks.ofService(serviceId),
    )
  }

  override tasksOnNode(nodeId: string): readonly Task[] {
    this.onRead?.('task', nodeId)
    return this.#merge('task', super.tasksOnNode(nodeId), () => this.#written.tasks.onNode(nodeId))
  }

  override tasksOfSlot(serviceId: string, slot: number): readonly Task[] {
    this.onRead?.('task', serviceId)
    return this.#merge('task', super.tasksOfSlot(serviceId, slot), () =>
      this.#written.tasks.ofSlot(serviceId, slot),
    )
  }

  /**
   * Returns the net changes, ordered by kind and then by first write. The result is empty if
   * nothing was written.
   */
  actions(): StoreAction[] {
    const actions: StoreAction[] = []
    const shortener = new TaskShortener()
    const add = (action: StoreAction, base?: StoreObject): void => {
      actions.push(shortener.shorten(action, actions.length + 1, base as Task | undefined))
    }
    for (const kind of KINDS) {
      for (const [id, { base, replaced }] of this.#writes.get(kind) ?? []) {
        const after: StoreObject | undefined = this.#written.of(kind).get(id)
        const baseVersion = base === undefined ? 0 : metaOf(base).version
        if (base !== undefined && after !== undefined && !replaced) {
          add(actionOf(ActionKind.UPDATE, baseVersion, kind, after), base)
          continue
        }
        if (base !== undefined)
          add(actionOf(ActionKind.DELETE, baseVersion, kind, base, this.#nowMs))
        if (after !== undefined) add(actionOf(ActionKind.CREATE, 0, kind, after))
      }
    }
    if (actions.length === 0) return actions
    for (const { kind, object } of this.#required.values()) {
      // Skip objects that this transaction writes, because their versions are checked anyway.
      if (this.#writes.get(kind)?.has(object.id)) continue
      add(actionOf(ActionKind.REQUIRE, metaOf(object).version, kind, object))
    }
    return actions
  }

  protected override named<K extends Kind>(kind: K, name: string): readonly Tables[K][] {
    this.onRead?.(kind, foldName(name))
    return this.#merge(kind, super.named(kind, name), () => this.#written.of(kind).byName(name))
  }

  protected override *ids(kind: Kind): Iterable<string> {
    this.onRead?.(kind, ALL)
    const writes = this.#writes.get(kind)
    for (const id of super.ids(kind)) if (!writes?.has(id)) yield id
    yield* this.#written.of(kind).ids()
  }

  /**
   * Returns the committed objects, with changed objects replaced in place and new objects appended.
   */
  #merge<K extends Kind>(
    kind: K,
    committed: readonly Tables[K][],
    written: () => readonly Tables[K][],
  ): readonly Tables[K][] {
    const writes = this.#writes.get(kind)
    if (writes === undefined) return committed
    const left = new Map(written().map(object => [object.id, object]))
    const merged: Tables[K][] = []
    for (const object of committed) {
      const write = writes.get(object.id)
      if (write === undefined) {
        merged.push(object)
        continue
      }
      const own = left.get(object.id)
      if (own === undefined || write.replaced) continue
      merged.push(own)
      left.delete(object.id)
    }
    return left.size === 0 ? merged : [...merged, ...left.values()]
  }

  #claimName(kind: Kind, object: StoreObject): void {
    const name = nameOf(kind, object)
    if (name === '' || !hasUniqueNames(kind)) return
    const holder = this.named(kind, name).find(other => other.id !== object.id)
    if (holder === undefined) return
    const held = nameOf(kind, holder)
    const spelling = held === name ? '' : ` as ${held}: names must differ by more than case`
    throw new StatusError('AlreadyExists', `${kind} ${name} already exists${spelling}`, {
      reason: 'name-taken',
    })
  }

  #record(kind: Kind, id: string, write: Write): void {
    this.#writes.getOrInsertComputed(kind, () => new Map()).set(id, write)
  }

  #put(kind: Kind, object: StoreObject, before: StoreObject | undefined, meta: Meta): void {
    const written =
      kind === 'task' ? Object.assign(copyOfTask(object as Task), { meta }) : { ...object, meta }
    this.#written.put(kind, written as StoreObject)
    this.#lists.delete(kind)
    this.writeCount += 1
    this.onWrite?.(kind, object, before)
  }
}
