import type { Registry } from 'prom-client'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { incrementCounter } from '../metrics/instruments.ts'
import { type WriteSubject, recordRejection } from './rejection.ts'
import {
  type Batch,
  type TransactionSize,
  type BatchResult,
  inTransactions,
} from '../state/store/batch.ts'
import type { Store, Tx } from '../state/store/types.ts'

/** Delay before a rejected item is first retried. The delay doubles with each rejection. */
const RETRY_FIRST_MS = 1_000
const RETRY_MAX_MS = 60_000

export interface LoopWriterDeps {
  readonly store: Store
  readonly clock: Clock
  readonly log: Log
  readonly registry: Registry
}

/** Describes how a loop writes its items, and which object each item belongs to. */
export interface WriteWork<T, R> extends Batch<T, R> {
  subject(item: T): WriteSubject
  /**
   * Whether the results are used outside the loop. If so, even a transaction without writes is
   * confirmed by a quorum. Defaults to false.
   */
  readonly isExternallyVisible?: boolean
}

interface DeferredItem {
  /** The monotonic time at which the item may be retried, or undefined if it may be retried now. */
  readonly untilMs: number | undefined
  readonly tries: number
  /**
   * The object's spec version when the change was rejected. If the spec changes, the item is
   * retried immediately.
   */
  readonly specVersion: number
}

/**
 * Performs all store writes for the leader's control loops, in as few transactions as possible. A
 * rejected item is deferred so that it does not block the other items, and the reason is recorded
 * on its object.
 */
export class LoopWriter {
  readonly #deps: LoopWriterDeps
  readonly #loop: string
  readonly #author: string
  readonly #aside = new Map<string, DeferredItem>()

  /** @param author the author recorded in transactions. Defaults to the loop's name. */
  constructor(deps: LoopWriterDeps, loop: string, author = loop) {
    this.#deps = deps
    this.#loop = loop
    this.#author = `loop:${author}`
  }

  /**
   * Yields the results of each committed transaction. Deferred items are skipped until their retry
   * is due.
   * @throws StatusError if the store accepts no writes at all. The loop retries in its next pass.
   */
  async *write<T, R>(
    items: readonly T[],
    work: WriteWork<T, R>,
  ): AsyncGenerator<BatchResult<T, R>['done'], void, undefined> {
    const batch: Batch<T, R> = {
      ...work,
      clock: this.#deps.clock,
      change: (tx, item, load) => {
        const value = work.change(tx, item, load)
        recordRejection(tx, work.subject(item), this.#loop, '')
        return value
      },
    }
    const options = { author: this.#author, ownUse: work.isExternallyVisible !== true }
    const due = this.#aside.size === 0 ? items : items.filter(i => this.#mayTry(work.subject(i)))
    for await (const { done, rejected: refused } of inTransactions(
      this.#deps.store,
      due,
      batch,
      options,
    )) {
      for (const { item, error } of refused) await this.#setAside(work.subject(item), error)
      if (this.#aside.size > 0)
        for (const { item } of done) this.#aside.delete(keyOf(work.subject(item)))
      if (done.length > 0) yield done
    }
  }

  /** Like write(), for a loop that needs no results. */
  async all<T>(items: readonly T[], work: WriteWork<T, unknown>): Promise<void> {
    for await (const _ of this.write(items, work)) continue
  }

  /**
   * Writes the items in `dirty`. The set is cleared first, so that an item that changes in the
   * meantime can be added again. If the store accepts no writes, the unwritten items are put back
   * into the set.
   */
  async drain<T, R>(
    dirty: Set<T>,
    work: WriteWork<T, R>,
    written: (item: T, value: R) => void,
  ): Promise<void> {
    const left = new Set(dirty)
    dirty.clear()
    try {
      for await (const done of this.write([...left], work))
        for (const { item, value } of done) {
          left.delete(item)
          written(item, value)
        }
    } catch (error) {
      for (const item of left) dirty.add(item)
      throw error
    }
  }

  /** Writes a single change. Returns undefined if the change is rejected or deferred. */
  async one<R>(
    subject: WriteSubject,
    change: (tx: Tx, load: TransactionSize) => R,
  ): Promise<R | undefined> {
    const work: WriteWork<WriteSubject, R> = {
      subject: () => subject,
      change: (tx, _, load) => change(tx, load),
    }
    for await (const [done] of this.write([subject], work)) return done?.value
    return undefined
  }

  /** The monotonic time at which the next retry is due, or Infinity if no retry is pending. */
  get dueMs(): number {
    return Math.min(Infinity, ...[...this.#aside.values()].map(({ untilMs = Infinity }) => untilMs))
  }

  /**
   * Releases the deferred items whose retry is due. Returns true if there are any, in which case
   * the loop must check all objects again.
   */
  release(): boolean {
    const nowMs = this.#deps.clock.monotonic()
    if (this.dueMs > nowMs) return false
    for (const [key, aside] of this.#aside) {
      // The item's retry came due earlier, but the item has been neither written nor rejected
      // since, so the loop no longer needs to write it.
      if (aside.untilMs === undefined) this.#aside.delete(key)
      else if (aside.untilMs <= nowMs) this.#aside.set(key, { ...aside, untilMs: undefined })
    }
    return true
  }

  #mayTry(subject: WriteSubject): boolean {
    const aside = this.#aside.get(keyOf(subject))
    if (aside?.untilMs === undefined || aside.untilMs <= this.#deps.clock.monotonic()) return true
    return this.#specVersion(subject) !== aside.specVersion
  }

  #specVersion({ kind, id }: WriteSubject): number {
    return this.#deps.store.view(tx => tx.get(kind, id)?.meta?.specVersion ?? 0)
  }

  async #setAside(subject: WriteSubject, error: unknown): Promise<void> {
    const { store, clock, log, registry } = this.#deps
    const tries = this.#aside.get(keyOf(subject))?.tries ?? 0
    const retryMs = Math.min(RETRY_MAX_MS, RETRY_FIRST_MS * 2 ** tries)
    this.#aside.set(keyOf(subject), {
      untilMs: clock.monotonic() + retryMs,
      tries: tries + 1,
      specVersion: this.#specVersion(subject),
    })
    incrementCounter(registry, 'skein_reconcile_refused_total', { controller: this.#loop })
    const fields = { loop: this.#loop, ...subject, error: messageOf(error), retry_ms: retryMs }
    // A StatusError means that the store or a validation check rejected the change. Any other error
    // is a bug.
    if (error instanceof StatusError) log.warn('change was rejected; will retry later', fields)
    else log.error('change failed unexpectedly; will retry later', fields)
    try {
      await store.update(tx => recordRejection(tx, subject, this.#loop, messageOf(error)), {
        author: this.#author,
        ownUse: true,
      })
    } catch (cause) {
      log.warn('failed to record the rejection reason on the object', {
        ...subject,
        error: messageOf(cause),
      })
    }
  }
}

function keyOf({ kind, id }: WriteSubject): string {
  return `${kind}/${id}`
}
