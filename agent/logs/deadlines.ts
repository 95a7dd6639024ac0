// Decides up to which time the archive's logs have expired or were purged. It performs no I/O.
import type { LogPurges } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import { MAX_PURGES } from '../../services/logs/cutoffs.ts'

/** A smaller step of the clock is an ordinary correction. */
const JUMP_MS = 60_000
const SAVE_MS = 600_000

interface ClockJump {
  readonly byMs: number
  /** The running time until everything that was written before the jump has expired. */
  readonly leftMs: number
}

interface AppliedPurge {
  /** By the leader's clock. It identifies the purge. */
  readonly atMs: number
  readonly localMs: number
}

export class LogDeadlines {
  readonly #clock: Clock
  readonly #retentionMs: number
  /** Both clocks at their last comparison. */
  #wallMs: number
  #monotonicMs: number
  #jumps: readonly ClockJump[] = []
  /** By owner in lower case, oldest first. */
  #purges = new Map<string, AppliedPurge>()
  #saved: { readonly atMs: number; readonly purges: unknown } | undefined

  constructor(clock: Clock, retentionMs: number) {
    this.#clock = clock
    this.#retentionMs = retentionMs
    this.#wallMs = clock.now()
    this.#monotonicMs = clock.monotonic()
  }

  /**
   * Returns the time before which logs have expired. A forward jump of the clock is ignored for one
   * retention period. So is the time while the daemon was stopped, which looks the same.
   */
  expiredMs(): number {
    const [wallMs, monotonicMs] = [this.#clock.now(), this.#clock.monotonic()]
    const elapsedMs = monotonicMs - this.#monotonicMs
    const byMs = wallMs - this.#wallMs - elapsedMs
    this.#jumps = this.#jumps
      .map(jump => ({ ...jump, leftMs: jump.leftMs - elapsedMs }))
      .filter(({ leftMs }) => leftMs > 0)
      .concat(byMs > JUMP_MS ? { byMs, leftMs: this.#retentionMs } : [])
    this.#wallMs = wallMs
    this.#monotonicMs = monotonicMs
    return this.#jumps.reduce((ms, jump) => ms - jump.byMs, wallMs - this.#retentionMs)
  }

  /** Returns the time before which the owner's lines are purged, or 0. */
  purgedMs(owner: string): number {
    const key = owner.toLowerCase()
    const purge = this.#purges.get(key)
    const nowMs = this.#clock.now()
    if (!purge || purge.localMs <= nowMs) return purge?.localMs ?? 0
    // The clock was set back, which must not discard new lines.
    this.#purges = new Map(this.#purges).set(key, { ...purge, localMs: nowMs })
    return nowMs
  }

  addPurges({ purges, nowMs }: LogPurges): void {
    const all = new Map(this.#purges)
    for (const { owner, atMs } of purges) {
      if (all.get(owner)?.atMs === atMs) continue
      all.delete(owner)
      all.set(owner, { atMs, localMs: this.#clock.now() - Math.max(0, nowMs - atMs) })
    }
    this.#purges = new Map([...all].slice(-MAX_PURGES))
  }

  restore(text: string): void {
    const { wallMs, jumps, purges } = asObject(tryParseJson(text))
    if (typeof wallMs !== 'number' || !Array.isArray(jumps) || !Array.isArray(purges)) return
    this.#wallMs = wallMs
    this.#jumps = jumps as ClockJump[]
    this.#purges = new Map(purges as [string, AppliedPurge][])
  }

  /** Passes the input of restore() to `write`, unless the last one is still good enough. */
  async save(write: (text: string) => Promise<void>): Promise<void> {
    const [atMs, purges] = [this.#clock.monotonic(), this.#purges]
    if (this.#saved?.purges === purges && atMs - this.#saved.atMs < SAVE_MS) return
    await write(JSON.stringify({ wallMs: this.#wallMs, jumps: this.#jumps, purges: [...purges] }))
    this.#saved = { atMs, purges }
  }
}
