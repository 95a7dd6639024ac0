import { RaftError } from '../errors.ts'
import { Aborts } from './aborts.ts'

/** A caller that is waiting for an entry to be applied. */
export interface Waiter<T> {
  readonly index: number
  readonly term: number
  readonly deadlineMs: number
  readonly resolve: (value: T) => void
  readonly reject: (error: RaftError) => void
}

/**
 * Number of slots in the waiter array. Waiters have consecutive indexes, so this is enough for a
 * busy member.
 */
const PLACES = 4096

/**
 * Stores waiting callers in an array, keyed by log index. A Map would allocate a new hash table for
 * every batch, and V8 retains the old tables and their contents until the next major garbage
 * collection.
 */
class Waiters<T> {
  readonly #places: (Waiter<T> | undefined)[] = Array.from({ length: PLACES }, () => undefined)
  /** Overflow map for waiters whose array slot is already in use. */
  readonly #others = new Map<number, Waiter<T>>()
  size = 0

  add(waiter: Waiter<T>): void {
    const place = waiter.index % PLACES
    if (this.#others.size === 0 && this.#places[place] === undefined) this.#places[place] = waiter
    else {
      this.take(waiter.index)?.reject(replaced(waiter.index))
      this.#others.set(waiter.index, waiter)
    }
    this.size += 1
  }

  /** Removes and returns the waiter for this index. */
  take(index: number): Waiter<T> | undefined {
    const place = index % PLACES
    const waiter = this.#places[place]
    if (waiter?.index !== index) return this.#others.size === 0 ? undefined : this.#takeOther(index)
    this.#places[place] = undefined
    this.size -= 1
    return waiter
  }

  #takeOther(index: number): Waiter<T> | undefined {
    const waiter = this.#others.get(index)
    if (this.#others.delete(index)) this.size -= 1
    return waiter
  }

  all(): readonly Waiter<T>[] {
    return [...this.#places, ...this.#others.values()].filter(waiter => waiter !== undefined)
  }
}

/** Tracks the callers whose proposals are in the log but have not been applied yet. */
export class PendingProposals<T> {
  readonly #waiters = new Waiters<T>()
  readonly #aborts = new Aborts()
  #earliestMs = Number.POSITIVE_INFINITY

  get size(): number {
    return this.#waiters.size
  }

  /**
   * Waits for the entry to be applied. Rejects with `Timeout` at the deadline, or with
   * `OutcomeUnknown` on abort. In both cases the entry may still commit.
   */
  wait(index: number, term: number, deadlineMs: number, signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) =>
      this.add({ index, term, deadlineMs, resolve, reject }, signal),
    )
  }

  /** Like `wait`, but for a caller that has already created its own promise. */
  add(waiter: Waiter<T>, signal?: AbortSignal): void {
    const { index, deadlineMs, resolve, reject } = waiter
    this.#earliestMs = Math.min(this.#earliestMs, deadlineMs)
    if (signal === undefined) {
      this.#waiters.add(waiter)
      return
    }
    let release = (): void => undefined
    this.#waiters.add({
      ...waiter,
      resolve: value => {
        release()
        resolve(value)
      },
      reject: error => {
        release()
        reject(error)
      },
    })
    release = this.#aborts.on(signal, cause => {
      this.#waiters.take(index)
      const text = `the wait for entry ${index} was aborted; it may still commit`
      reject(new RaftError('OutcomeUnknown', text, { cause }))
    })
  }

  applied(index: number, term: number, value: T): void {
    const waiter = this.#waiters.take(index)
    if (waiter === undefined) return
    if (waiter.term === term) waiter.resolve(value)
    else waiter.reject(replaced(index))
  }

  expire(nowMs: number): void {
    if (nowMs < this.#earliestMs) return
    this.#earliestMs = Number.POSITIVE_INFINITY
    for (const { index, deadlineMs, reject } of this.#waiters.all()) {
      if (deadlineMs <= nowMs) {
        this.#waiters.take(index)
        reject(
          new RaftError('Timeout', `entry ${index} was not applied in time; it may still commit`),
        )
      } else this.#earliestMs = Math.min(this.#earliestMs, deadlineMs)
    }
  }

  failAll(error: () => RaftError, except?: (index: number, term: number) => boolean): void {
    for (const { index, term, reject } of this.#waiters.all()) {
      if (except?.(index, term) === true) continue
      this.#waiters.take(index)
      reject(error())
    }
  }
}

function replaced(index: number): RaftError {
  return new RaftError(
    'OutcomeUnknown',
    `entry ${index} was overwritten by an entry from another leader`,
  )
}

interface Condition {
  readonly test: () => boolean
  readonly deadlineMs: number
  readonly late: () => RaftError
  readonly resolve: () => void
  readonly reject: (error: RaftError) => void
}

/**
 * Waits for conditions, which are tested after every iteration of the driver loop. If a test
 * throws, the corresponding wait rejects with that error.
 */
export class Conditions {
  #list: Condition[] = []

  get size(): number {
    return this.#list.length
  }

  wait(test: () => boolean, deadlineMs: number, late: () => RaftError): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#list.push({ test, deadlineMs, late, resolve, reject })
    })
  }

  check(nowMs: number): void {
    if (this.#list.length === 0) return
    this.#list = this.#list.filter(condition => {
      try {
        if (condition.test()) condition.resolve()
        else if (condition.deadlineMs <= nowMs) condition.reject(condition.late())
        else return true
      } catch (error) {
        condition.reject(error as RaftError)
      }
      return false
    })
  }

  failAll(error: () => RaftError): void {
    for (const condition of this.#list.splice(0)) condition.reject(error())
  }
}
