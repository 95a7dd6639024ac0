// Summarizes repeated failures, so that a client which retries in a loop cannot push other entries
// out of the log.
import { make } from '../../../proto/codec.ts'
import { type AuditEntry, v1 } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { isRejection } from './entry.ts'

/** Interval at which all counters are reset. */
const PERIOD_MS = 3_600_000
/** Delay before the first summary of a repeated failure. The delay doubles after each summary. */
const TICK_MS = 60_000
/** Number of identical failures per period that are logged individually. */
const SINGLE_ENTRIES = 3
/**
 * Maximum number of distinct rejections that are logged per user in each period. Any further
 * rejections are combined into one summary.
 */
const MAX_PER_USER = 100
/**
 * Maximum number of distinct failures that are tracked individually. Summaries shared by several
 * failures do not count toward this limit.
 */
const MAX_TRACKED = 2_000

interface Failure {
  latest: AuditEntry
  /** Number of additional repeats that will still be logged individually. */
  singles: number
  /** Number of repeated calls since the previous audit entry was written. */
  pending: number
  waitTicks: number
  dueTick: number
}

export class RepeatedFailures {
  readonly #clock: Clock
  readonly #write: (summary: AuditEntry) => void
  readonly #failures = new Map<string, Failure>()
  readonly #perUser = new Map<string, number>()
  #ticks = 0
  #cancel: (() => void) | undefined

  constructor(clock: Clock, write: (summary: AuditEntry) => void) {
    this.#clock = clock
    this.#write = write
  }

  /** Whether the entry should be written now. If not, it is counted in a later summary. */
  admit(entry: AuditEntry): boolean {
    const { who, from, via, action, object, outcome, message, command, changes } = entry
    if (outcome === 'ok' || changes.length > 0) return true
    this.#cancel ??= this.#clock.after(TICK_MS, () => this.#tick())
    const host = from.replace(/(?<=^[^:]*|\]):\d+$/, '')
    const key = JSON.stringify([who, host, via, action, object, outcome, message, command])
    if (this.#failures.has(key)) return this.#count(key, entry)
    const isFull = this.#failures.size >= MAX_TRACKED
    if (!isRejection(outcome, entry.hidden)) return isFull || this.#count(key, entry)
    // The user name in a failed login has not been verified, so it cannot be used to group
    // failures.
    const user = action === 'log in' ? '(unknown)' : who
    const source = action === 'log in' ? action : who
    const different = (this.#perUser.get(source) ?? 0) + 1
    this.#perUser.set(source, different)
    if (different <= MAX_PER_USER && !isFull) return this.#count(key, entry)
    const shared = { who: user, from, via, outcome, manager: entry.manager, action: 'other calls' }
    const text = 'too many distinct rejected calls to list individually'
    return this.#count(source, make(v1.AuditEntry, { ...shared, message: text }), 0)
  }

  /** Writes the pending summaries and starts a new period. */
  close(): void {
    this.#cancel?.()
    this.#cancel = undefined
    for (const failure of this.#failures.values()) this.#summarize(failure)
    this.#failures.clear()
    this.#perUser.clear()
    this.#ticks = 0
  }

  #count(key: string, latest: AuditEntry, singles = SINGLE_ENTRIES): boolean {
    const first = { latest, singles, pending: 0, waitTicks: 1, dueTick: 0 }
    const failure = this.#failures.getOrInsert(key, first)
    failure.latest = latest
    if (failure.singles === 0) {
      failure.pending += 1
      return false
    }
    failure.singles -= 1
    return true
  }

  #tick(): void {
    this.#ticks += 1
    if (this.#ticks * TICK_MS >= PERIOD_MS) return this.close()
    for (const failure of this.#failures.values())
      if (failure.dueTick <= this.#ticks) this.#summarize(failure)
    this.#cancel = this.#clock.after(TICK_MS, () => this.#tick())
  }

  #summarize(failure: Failure): void {
    if (failure.pending === 0) return
    this.#write({ ...failure.latest, atMs: this.#clock.now(), repeats: failure.pending })
    failure.pending = 0
    failure.waitTicks *= 2
    failure.dueTick = this.#ticks + failure.waitTicks
  }
}
