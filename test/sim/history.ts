// Checks that all managers share one history. The first manager to apply a version records it. The
// other managers are compared with that record change by change, or by their full state if they
// skipped versions.
import { KINDS } from '../../services/kinds/descriptors.ts'
import type { StoreChange, ChangeBatch, ReadTx, Store } from '../../manager/state/store/types.ts'

interface Object_ {
  readonly id: string
}

interface Moment {
  readonly version: number
  readonly changes: readonly StoreChange[]
}

export interface HistoryDeps {
  /** Called for each change, in order, the first time that any manager applies it. */
  changed(change: StoreChange, version: number): void
  /** Called after all changes in a version have been reported. */
  committed(version: number): void
  fail(what: string): void
}

export class History {
  readonly #deps: HistoryDeps
  readonly #moments: Moment[] = []
  /** The latest state, keyed by kind and ID. */
  readonly #current = new Map<string, Object_>()

  constructor(deps: HistoryDeps) {
    this.#deps = deps
  }

  get version(): number {
    return this.#moments.at(-1)?.version ?? 0
  }

  get length(): number {
    return this.#moments.length
  }

  /** A hash of the latest state. */
  get digest(): number {
    let digest = 0
    for (const [key, object] of this.#current) digest = plus(digest, mix(text(key), hash(object)))
    return digest
  }

  /**
   * Watches a manager's store from its current version. The watch is never cancelled, because a
   * dead process applies no changes.
   */
  follow(name: string, store: Store): void {
    let at = this.#catchUp(name, store)
    store.watch(batch => {
      at = batch.reset ? this.#catchUp(name, store) : this.#take(name, batch, at)
    })
  }

  /** Compares a store's entire contents with the recorded state at the store's version. */
  compare(name: string, store: Store): void {
    const state = this.#stateAt(store.version)
    const isSame = store.view(tx =>
      KINDS.every(kind =>
        tx.list(kind).every(object => {
          const key = keyOf(kind, object.id)
          const other = state.get(key)
          return state.delete(key) && same(other, object)
        }),
      ),
    )
    if (!isSame || state.size > 0)
      this.#deps.fail(`${name}: its store at version ${store.version} differs from the others'`)
  }

  /**
   * @returns the latest non-empty store version (one with changes) that the manager `name` has
   * applied
   */
  #take(name: string, batch: ChangeBatch, at: number): number {
    const { version } = batch
    if (version > this.version) {
      this.#write(batch.changes, version)
      return version
    }
    const index = this.#indexOf(version)
    const moment = this.#moments[index]
    if (moment?.version !== version)
      this.#deps.fail(`${name}: applied version ${version}, which others do not have`)
    else if ((this.#moments[index - 1]?.version ?? 0) > at)
      this.#deps.fail(
        `${name}: went from version ${at} to ${version}, leaving out what others have`,
      )
    else if (!sameChanges(moment.changes, batch.changes))
      this.#deps.fail(`${name}: applied version ${version} differently from the others`)
    return version
  }

  #catchUp(name: string, store: Store): number {
    if (store.version > this.version) store.view(tx => this.#adopt(tx))
    this.compare(name, store)
    return store.version
  }

  /**
   * Adds missing changes to the history when a manager has restored or replayed store versions that
   * no manager had reported.
   */
  #adopt(tx: ReadTx): void {
    const changes: StoreChange[] = []
    const seen = new Set<string>()
    for (const kind of KINDS) {
      for (const after of tx.list(kind)) {
        const key = keyOf(kind, after.id)
        seen.add(key)
        const before = this.#current.get(key)
        if (!same(before, after)) changes.push({ kind, before, after } as unknown as StoreChange)
      }
    }
    for (const [key, before] of this.#current) {
      if (!seen.has(key))
        changes.push({
          kind: key.split('/')[0],
          before,
          after: undefined,
        } as unknown as StoreChange)
    }
    if (changes.length > 0) this.#write(changes, tx.version)
  }

  #write(changes: readonly StoreChange[], version: number): void {
    apply(this.#current, changes, 'after')
    this.#moments.push({ version, changes })
    for (const change of changes) this.#deps.changed(change, version)
    this.#deps.committed(version)
  }

  /** Reconstructs the state at `version` by undoing all later changes. */
  #stateAt(version: number): Map<string, Object_> {
    const state = new Map(this.#current)
    for (const moment of this.#moments.slice(this.#indexOf(version) + 1).reverse())
      apply(state, moment.changes.toReversed(), 'before')
    return state
  }

  /** Returns the index of the last history entry at or before `version`, or -1 if there is none. */
  #indexOf(version: number): number {
    let low = 0
    let high = this.#moments.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#moments[middle]?.version ?? Infinity) <= version) low = middle + 1
      else high = middle
    }
    return low - 1
  }
}

function keyOf(kind: string, id: string): string {
  return `${kind}/${id}`
}

/** Applies or undoes a list of changes by setting each changed object to its new or old value. */
function apply(
  state: Map<string, Object_>,
  changes: readonly StoreChange[],
  side: 'before' | 'after',
): void {
  for (const change of changes) {
    const key = keyOf(change.kind, (change.after ?? change.before)?.id ?? '')
    const object = change[side]
    if (object) state.set(key, object)
    else state.delete(key)
  }
}

/** Whether two lists make the same changes to the same objects in the same order. */
function sameChanges(a: readonly StoreChange[], b: readonly StoreChange[]): boolean {
  return (
    a.length === b.length &&
    a.every((change, at) => {
      const other = b[at]
      const { kind, before, after } = change
      return (
        other?.kind === kind &&
        (other.after ?? other.before)?.id === (after ?? before)?.id &&
        sameOutcome(other, change)
      )
    })
  )
}

/**
 * Whether two changes produce the same object. The previous versions have already been compared, so
 * fields that neither change replaced are skipped.
 */
function sameOutcome(a: StoreChange, b: StoreChange): boolean {
  const [wasA, isA, wasB, isB] = [a.before, a.after, b.before, b.after] as (Parts | undefined)[]
  if (!wasA || !isA || !wasB || !isB) return same(isA, isB)
  const names = Object.keys(isA)
  return (
    names.length === Object.keys(isB).length &&
    names.every(
      name => (isA[name] === wasA[name] && isB[name] === wasB[name]) || same(isA[name], isB[name]),
    )
  )
}

type Parts = Readonly<Record<string, unknown>>

/** Compares two values deeply, with a fast path for identical references. */
export function same(a: unknown, b: unknown): boolean {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (a instanceof Uint8Array) return b instanceof Uint8Array && Buffer.compare(a, b) === 0
  if (Array.isArray(a) !== Array.isArray(b)) return false
  const [left, right] = [a as Parts, b as Parts]
  let more = 0
  for (const name in left) {
    if (!(name in right) || !same(left[name], right[name])) return false
    more += 1
  }
  for (const _ in right) more -= 1
  return more === 0
}

function hash(value: unknown): number {
  if (value === null || typeof value !== 'object') return text(String(value))
  let sum = 1
  for (const [name, part] of Object.entries(value)) sum = mix(sum, mix(text(name), hash(part)))
  return sum
}

function plus(a: number, b: number): number {
  return (a + b) | 0
}

export function mix(a: number, b: number): number {
  const mixed = Math.imul(a ^ (b + 0x9e3779b9), 0x85ebca6b)
  return (mixed ^ (mixed >>> 15)) | 0
}

/** Returns the FNV-1a hash of a string. */
export function text(value: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < value.length; at++)
    hash = Math.imul(hash ^ value.charCodeAt(at), 0x01000193)
  return hash | 0
}
