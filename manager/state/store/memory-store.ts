import assert from 'node:assert'
import pLimit, { type LimitFunction } from 'p-limit'
import { COMMIT_TIMEOUT_MS } from '../../../proto/timeouts.ts'
import { sleep } from '../../../runtime/clock.ts'
import { messageOf, StatusError } from '../../../runtime/errors.ts'
import type { Event } from '../../../proto/index.ts'
import type { LoopContext } from '../../../runtime/loop.ts'
import { LoadReports } from './load-reports.ts'
import { EventRing } from './events/ring.ts'
import { applyWrites, writesOf } from './apply.ts'
import { inTransactions } from './batch.ts'
import { requireSupportedLogFormat } from './log-format.ts'
import { ChangeRing, HISTORY_CHANGES } from './ring.ts'
import { capture, type CapturedState, type StoreState } from './snapshot.ts'
import { TableSet } from './tables.ts'
import { Transaction } from './tx.ts'
import type {
  ChangeBatch,
  Kind,
  Proposer,
  ReadTx,
  Store,
  Synchronous,
  Tx,
  UpdateOptions,
} from './types.ts'
import { View } from './view.ts'
import { decodeTransaction } from './wire.ts'
import { completeOldEvents } from './events/old-events.ts'

const MAX_TRIES = 20
/** After this many conflicts, a transaction waits for a random time before each retry. */
const TRIES_BEFORE_BACKOFF = 3
const MAX_PAUSE_MS = 20

export interface StoreLimits {
  /** Maximum number of past changes kept for since(). Defaults to 20,000. */
  readonly historyChanges?: number
}

/** Hooks for the store's metrics. */
export interface StoreObserver {
  viewed?(seconds: number): void
  updated?(result: 'ok' | 'conflict' | 'invalid' | 'error', seconds: number): void
}

export interface MemoryStoreOptions extends LoopContext {
  readonly proposer: Proposer
  readonly limits?: StoreLimits | undefined
  readonly observer?: StoreObserver
}

/**
 * The result of a logged transaction. `conflict` describes the conflicting object, if there was
 * one.
 */
export interface TransactionOutcome {
  readonly version: number
  readonly conflict: string | false
}

/** Serializes work that has the same key, in order of arrival. */
class KeyedQueue {
  readonly #lanes = new Map<string, LimitFunction>()

  run<T>(name: string, work: () => Promise<T>): Promise<T> {
    const lane = this.#lanes.getOrInsertComputed(name, () => pLimit(1))
    return lane(() =>
      work().finally(() => {
        if (lane.pendingCount === 0) this.#lanes.delete(name)
      }),
    )
  }
}

/**
 * The cluster's state in memory. Writes go through the proposer, and every member then applies them
 * with applyTransaction(). Nothing else modifies the tables.
 */
export class MemoryStore implements Store {
  readonly #options: MemoryStoreOptions
  readonly #ring: ChangeRing
  readonly #loads: LoadReports
  readonly #lanes = new KeyedQueue()
  #listeners: readonly ((batch: ChangeBatch) => void)[] = []
  #tables = new TableSet()
  #events = new EventRing()
  #version = 0

  constructor(options: MemoryStoreOptions) {
    this.#options = options
    this.#loads = new LoadReports(options.clock)
    this.#ring = new ChangeRing(options.limits?.historyChanges ?? HISTORY_CHANGES)
  }

  get version(): number {
    return this.#version
  }

  get watchers(): number {
    return this.#listeners.length
  }

  /** The newest few thousand cluster events, oldest first. */
  get events(): readonly Event[] {
    return this.#events.list()
  }

  /** Number of objects of each kind. */
  counts(): Readonly<Record<Kind, number>> {
    return this.#tables.counts()
  }

  count(kind: Kind): number {
    return this.#tables.of(kind).size
  }

  view<T>(read: (tx: ReadTx) => Synchronous<T>): T {
    const { clock, observer } = this.#options
    const view = new View(this.#tables, this.#version, this.#loads)
    if (observer?.viewed === undefined) return read(view)
    const startMs = clock.monotonic()
    try {
      return read(view)
    } finally {
      observer.viewed((clock.monotonic() - startMs) / 1000)
    }
  }

  draft(): Transaction {
    return new Transaction(this.#tables, this.#version, this.#options.clock.now(), this.#loads)
  }

  async update<T>(change: (tx: Tx) => Synchronous<T>, options: UpdateOptions = {}): Promise<T> {
    const { clock } = this.#options
    const timeoutMs = options.timeoutMs ?? COMMIT_TIMEOUT_MS
    const dueMs = clock.monotonic() + timeoutMs
    let tried = await this.#try(change, options, timeoutMs)
    if (tried.done) return tried.value
    // Transactions that conflict on the same object are retried one at a time. Otherwise every
    // writer would attempt a commit in every round of retries.
    return this.#lanes.run(tried.conflict, async () => {
      for (let tries = 1; !tried.done; tries++) {
        if (tries >= MAX_TRIES) throw tooManyConflicts(tried.conflict)
        if (tries > TRIES_BEFORE_BACKOFF)
          await sleep(clock, this.#options.random.next() * MAX_PAUSE_MS)
        const leftMs = dueMs - clock.monotonic()
        if (leftMs <= 0) throw tooLate(tried.conflict, timeoutMs)
        tried = await this.#try(change, options, leftMs)
      }
      return tried.value
    })
  }

  async batch<T>(
    items: readonly T[],
    change: (tx: Tx, item: T) => void,
    options?: UpdateOptions,
  ): Promise<number> {
    let transactions = 0
    for await (const { rejected: refused } of inTransactions(this, items, { change }, options)) {
      const [first] = refused
      if (first !== undefined) throw first.error
      transactions += 1
    }
    return transactions
  }

  watch(listener: (batch: ChangeBatch) => void): () => void {
    // Wrap the listener so that the same function can be registered twice.
    const entry = (batch: ChangeBatch): void => listener(batch)
    this.#listeners = [...this.#listeners, entry]
    return () => {
      this.#listeners = this.#listeners.filter(other => other !== entry)
    }
  }

  since(version: number): readonly ChangeBatch[] {
    return this.#ring.since(version)
  }

  /**
   * Applies one committed transaction. Called in log order on every member. All members reject an
   * unreadable transaction as a conflict, so that one bad entry does not stop the cluster.
   */
  applyTransaction(index: number, bytes: Uint8Array): TransactionOutcome {
    assert(
      index > this.#version,
      `transaction ${index} is not newer than store version ${this.#version}`,
    )
    this.#version = index
    let decoded
    let writes
    try {
      decoded = decodeTransaction(bytes)
      writes = writesOf(this.#tables, decoded.actions)
    } catch (error) {
      const cause = messageOf(error)
      this.#options.log.error('rejected a malformed transaction', { index, error: cause })
      return { version: index, conflict: `malformed transaction: ${cause}` }
    }
    const applied = applyWrites(this.#tables, index, writes)
    if (applied.conflict !== false) return { version: index, conflict: applied.conflict }
    const { changes } = applied
    for (const change of changes)
      if (change.kind === 'cluster' && change.after) requireSupportedLogFormat(change.after)
    this.#events.record(index, decoded, changes, new View(this.#tables, index))
    if (changes.length > 0) this.#publish({ version: index, changes })
    return { version: index, conflict: false }
  }

  /**
   * Captures the current state for a snapshot. This is cheap, and the result is unaffected by later
   * transactions.
   */
  captureSnapshot(): CapturedState {
    return capture(this.#tables, this.#version, this.#events.newest())
  }

  /**
   * Replaces the entire state with a decoded snapshot that covers the log up to `index`. Watchers
   * receive a batch with `reset` set. The store takes ownership of `state`.
   * @throws StatusError FailedPrecondition if the state was written by a later release
   */
  restore({ tables, events }: StoreState, index: number): void {
    for (const cluster of tables.of('cluster').list()) requireSupportedLogFormat(cluster)
    this.#tables = tables
    this.#events = new EventRing(completeOldEvents(events, new View(tables, index)))
    this.#version = index
    this.#ring.reset(index)
    this.#notify({ version: index, changes: [], reset: true })
  }

  async #try<T>(
    change: (tx: Tx) => Synchronous<T>,
    options: UpdateOptions,
    timeoutMs: number,
    confirmed = options.ownUse === true || this.#options.proposer.confirm === undefined,
  ): Promise<Tried<T>> {
    const { clock, proposer, observer } = this.#options
    const startMs = clock.monotonic()
    const observe = (result: 'ok' | 'conflict' | 'invalid' | 'error'): void =>
      observer?.updated?.(result, (clock.monotonic() - startMs) / 1000)
    // Even a transaction that throws or writes nothing exposes what it read to the caller, and that
    // data may be stale. Confirm that the local state is up to date, then run the transaction
    // again.
    const again = async (): Promise<Tried<T>> => {
      await proposer.confirm?.(timeoutMs)
      return this.#try(change, options, timeoutMs - (clock.monotonic() - startMs), true)
    }
    const tx = this.draft()
    let value: T
    try {
      value = change(tx)
      assert(!isThenable(value), 'a transaction must be synchronous')
    } catch (error) {
      if (!confirmed) return again()
      observe('invalid')
      throw error
    }
    const actions = tx.actions()
    if (actions.length === 0) return confirmed ? { done: true, value } : again()
    try {
      const { conflict } = await proposer.propose(actions, {
        author: options.author ?? '',
        timeoutMs,
      })
      observe(conflict === false ? 'ok' : 'conflict')
      return conflict === false ? { done: true, value } : { done: false, conflict }
    } catch (error) {
      observe('error')
      throw error
    }
  }

  #publish(batch: ChangeBatch): void {
    this.#ring.push(batch)
    this.#notify(batch)
  }

  #notify(batch: ChangeBatch): void {
    for (const listener of this.#listeners) {
      try {
        listener(batch)
      } catch (error) {
        // One faulty watcher must not stop the others or the log.
        this.#options.log.error('a store watcher failed', {
          version: batch.version,
          error: messageOf(error),
        })
      }
    }
  }
}

type Tried<T> =
  { readonly done: true; readonly value: T } | { readonly done: false; readonly conflict: string }

function tooManyConflicts(conflict: string): StatusError {
  return new StatusError(
    'Aborted',
    `${conflict} was modified concurrently in each of ${MAX_TRIES} attempts; try again`,
  )
}

function tooLate(conflict: string, timeoutMs: number): StatusError {
  return new StatusError(
    'DeadlineExceeded',
    `timed out after ${timeoutMs} ms because ${conflict} kept being modified concurrently; nothing was written, try again`,
  )
}

function isThenable(value: unknown): boolean {
  return (
    typeof value === 'object' &&
    value !== null &&
    'then' in value &&
    typeof value.then === 'function'
  )
}
