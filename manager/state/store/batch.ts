// Splits many independent changes into transactions that stay below the size limit and do not block
// the log. Rejected changes are skipped.
import assert from 'node:assert'
import { type Clock, yieldToEventLoop } from '../../../runtime/clock.ts'
import { SizeEstimator } from './scale.ts'
import { sharesParts } from './short-task.ts'
import { Transaction } from './tx.ts'
import type { Kind, Store, StoreObject, Tx, UpdateOptions } from './types.ts'
import { MAX_TRANSACTION_BYTES, TransactionTooLarge } from './wire.ts'

/** A transaction is considered full after this many changes or bytes. */
export const BATCH_CHANGES = 200
export const BATCH_BYTES = (MAX_TRANSACTION_BYTES * 3) / 4
/**
 * If an item turns out to be larger than estimated, the transaction's byte limit is halved
 * repeatedly, down to this minimum.
 */
const LEAST_BYTES = BATCH_BYTES / 32
/**
 * Time limit for adding items to a transaction. The limit exists because building a transaction
 * blocks the event loop.
 */
const SLICE_MS = 25

/**
 * Describes how a batch writes its items. `begin` and `change` must be safe to run more than once,
 * as in Store.update().
 */
export interface Batch<T, R> {
  /** Called at the start of every transaction attempt. */
  readonly begin?: (tx: Tx) => void
  /**
   * Writes the changes for one item. An item's changes are never split across transactions. If an
   * item has an unbounded number of changes, the callback should stop when `load.isFull` is true
   * and indicate in its result that it must be called again.
   */
  readonly change: (tx: Tx, item: T, load: TransactionSize) => R
  /** Wraps the execution of one transaction, for example to hold a lock. */
  readonly within?: (transaction: () => Promise<void>) => Promise<void>
  /** Maximum number of changes per transaction. Defaults to BATCH_CHANGES. */
  readonly maxChanges?: number
  /**
   * If set, limits the duration of each transaction. Useful for items that read a lot but write
   * little.
   */
  readonly clock?: Clock
}

/**
 * The results for a group of items that were either written in one transaction or rejected
 * individually.
 */
export interface BatchResult<T, R> {
  readonly done: readonly { readonly item: T; readonly value: R }[]
  readonly rejected: readonly { readonly item: T; readonly error: unknown }[]
}

/**
 * Writes `items` in as few transactions as possible, and yields after each transaction. An item is
 * rejected if its change throws or exceeds the transaction size limit. The remaining items are
 * still written.
 * @throws StatusError like Store.update(), if there is no leader, quorum or disk space
 */
export async function* inTransactions<T, R>(
  store: Pick<Store, 'update'>,
  items: readonly T[],
  batch: Batch<T, R>,
  options?: UpdateOptions,
): AsyncGenerator<BatchResult<T, R>, void, undefined> {
  const { within = (transaction: () => Promise<void>) => transaction() } = batch
  let left = items
  let maxBytes = BATCH_BYTES
  let maxItems = Infinity
  while (left.length > 0) {
    let done: BatchResult<T, R>['done'] = []
    let load = new TransactionSize(batch.maxChanges, maxBytes, maxItems)
    try {
      await within(() =>
        store.update(tx => {
          load = new TransactionSize(batch.maxChanges, maxBytes, maxItems)
          done = fill(tx, left, batch, load)
        }, options),
      )
    } catch (error) {
      const canBeLess = load.writers > 1 || (load.changes > 1 && maxBytes > LEAST_BYTES)
      const rejected = rejectedItem(error, load, canBeLess)
      if (rejected === undefined) {
        // Reduce the number of items first, because an item can be rejected as too large only if it
        // is alone in its transaction.
        if (load.writers > 1) maxItems = Math.floor(load.writers / 2)
        else maxBytes /= 2
        continue
      }
      const [item] = left.slice(rejected.at, rejected.at + 1)
      left = left.toSpliced(rejected.at, 1)
      yield { done: [], rejected: [{ item: item as T, error: rejected.error }] }
      continue
    }
    left = left.slice(done.length)
    maxBytes = BATCH_BYTES
    maxItems = Infinity
    yield { done, rejected: [] }
    // Yield explicitly, because a transaction without writes does not wait for a commit.
    if (batch.clock && left.length > 0 && load.changes === 0) await yieldToEventLoop(batch.clock)
  }
}

/** The size of the transaction so far. */
export class TransactionSize {
  readonly #maxChanges: number
  readonly #maxBytes: number
  readonly #maxItems: number
  readonly #scale = new SizeEstimator()
  readonly #specs = new Set<unknown>()
  #changes = 0
  #bytes = 0
  #firstWriter: number | undefined
  #lastWriter: number | undefined
  #writers = 0
  /** Index of the item being written. */
  item = 0

  constructor(maxChanges = BATCH_CHANGES, maxBytes = BATCH_BYTES, maxItems = Infinity) {
    this.#maxChanges = maxChanges
    this.#maxBytes = maxBytes
    this.#maxItems = maxItems
  }

  get isFull(): boolean {
    return this.#changes >= this.#maxChanges || this.#bytes >= this.#maxBytes
  }

  /** Whether this transaction can accept no more items. */
  get isComplete(): boolean {
    return this.isFull || this.#writers >= this.#maxItems
  }

  /** Index of the first item that made a change. */
  get firstWriter(): number {
    return this.#firstWriter ?? 0
  }

  get changes(): number {
    return this.#changes
  }

  /** Number of items that made a change. */
  get writers(): number {
    return this.#writers
  }

  add(kind: Kind, object: StoreObject | undefined, before: StoreObject | undefined): void {
    this.#changes += 1
    this.#firstWriter ??= this.item
    if (this.#lastWriter !== this.item) this.#writers += 1
    this.#lastWriter = this.item
    if (object === undefined) return
    let omitted: readonly string[] = []
    if (kind === 'task') {
      const task = object as Parameters<typeof sharesParts>[1]
      const isKnown = this.#specs.has(task.spec)
      if (isKnown || sharesParts(before as typeof task | undefined, task)) omitted = SHARED
      else this.#specs.add(task.spec)
    }
    this.#bytes += this.#scale.weigh(object, omitted)
  }
}

const SHARED = ['spec', 'serviceLabels', 'engine']

/** Indicates that the `change` callback threw an error for one item. */
class ItemRejected extends Error {
  readonly at: number

  constructor(at: number, cause: unknown) {
    super(`item ${at}`, { cause })
    this.at = at
  }
}

/**
 * Returns the item that cannot be written, or undefined if a smaller transaction may succeed.
 * Rethrows errors that are not specific to one item.
 */
function rejectedItem(
  error: unknown,
  load: TransactionSize,
  canBeLess: boolean,
): { readonly at: number; readonly error: unknown } | undefined {
  if (error instanceof ItemRejected) return { at: error.at, error: error.cause }
  if (!(error instanceof TransactionTooLarge)) throw error
  return canBeLess ? undefined : { at: load.firstWriter, error }
}

/** Writes items until the transaction is full. At least one item is always written. */
function fill<T, R>(
  tx: Tx,
  items: readonly T[],
  { begin, change, clock }: Batch<T, R>,
  load: TransactionSize,
): BatchResult<T, R>['done'] {
  assert(tx instanceof Transaction, 'a batch requires a store that tracks the size of writes')
  tx.onWrite = (kind, object, before) => load.add(kind, object, before)
  begin?.(tx)
  const done: { item: T; value: R }[] = []
  const endMs = clock && items.length > 1 ? clock.monotonic() + SLICE_MS : Infinity
  for (const [at, item] of items.entries()) {
    load.item = at
    try {
      done.push({ item, value: change(tx, item, load) })
    } catch (error) {
      throw new ItemRejected(at, error)
    }
    if (load.isComplete || (clock && endMs < Infinity && clock.monotonic() >= endMs)) break
  }
  return done
}
