import type { Clock } from './clock.ts'
import { detach } from './detach.ts'
import type { Log } from './log.ts'
import { Backoff } from './backoff.ts'
import { messageOf } from './errors.ts'
import type { Random } from './random.ts'

export interface LoopOptions {
  readonly name: string
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /**
   * Runs one pass: read the state, compare it with the wanted one, apply the difference. Must be
   * harmless at any time.
   */
  pass(): Promise<void>
  /** Delay after the first trigger, so that a burst causes one pass. Default 0. */
  readonly debounceMs?: number
  /** Interval between passes without a trigger. Default: none. */
  readonly everyMs?: number
  /**
   * Longest pause between a long pass and one that a trigger requests. The pause lasts as long as
   * the pass did: the busier the process is, the more triggers share a pass. Default 0.
   */
  readonly restMaxMs?: number
}

/** Shorter passes need no pause. */
const LONG_PASS_MS = 10

/**
 * A level-triggered control loop. Triggers coalesce, passes never overlap, and a failed pass is
 * retried with back-off.
 */
export class Loop {
  readonly #options: LoopOptions
  readonly #backoff: Backoff
  #cancelTimer: (() => void) | undefined
  #dueMs = Infinity
  #running: Promise<void> | undefined
  #again = false
  #stopped = false
  #restUntilMs = -Infinity

  constructor(options: LoopOptions) {
    this.#options = options
    this.#backoff = new Backoff(options.random, { firstMs: 50, maxMs: 5_000 })
  }

  /** Requests a pass, now or after the running one. */
  trigger(): void {
    if (this.#running) this.#again = true
    else this.#scheduleNext()
  }

  /** Requests a pass after `delayMs`, unless one is due earlier. */
  triggerIn(delayMs: number): void {
    const { log, name } = this.#options
    if (!this.#running) this.#schedule(delayMs)
    else
      detach(
        log,
        name,
        this.#running.then(() => this.#schedule(delayMs)),
      )
  }

  /** Ends the loop. Resolves when a running pass has ended. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#cancelTimer?.()
    await this.#running
  }

  #scheduleNext(): void {
    const { clock, debounceMs = 0 } = this.#options
    this.#schedule(Math.max(debounceMs, this.#restUntilMs - clock.monotonic()))
  }

  #schedule(delayMs: number): void {
    const { clock } = this.#options
    const dueMs = clock.monotonic() + delayMs
    if (this.#stopped || this.#running || this.#dueMs <= dueMs) return
    this.#cancelTimer?.()
    this.#dueMs = dueMs
    this.#cancelTimer = clock.after(delayMs, () => {
      this.#dueMs = Infinity
      this.#cancelTimer = undefined
      this.#running = this.#run()
    })
  }

  async #run(): Promise<void> {
    const { name, log, clock, everyMs, restMaxMs = 0 } = this.#options
    const begunMs = clock.monotonic()
    let nextMs = everyMs
    this.#again = false
    try {
      await this.#options.pass()
      this.#backoff.reset()
    } catch (error) {
      nextMs = this.#backoff.nextMs()
      if (!this.#stopped) log.warn(`${name}: pass failed, will retry`, { error: messageOf(error) })
    }
    this.#running = undefined
    const endedMs = clock.monotonic()
    const tookMs = endedMs - begunMs
    if (tookMs >= LONG_PASS_MS) this.#restUntilMs = endedMs + Math.min(restMaxMs, tookMs)
    if (this.#again) this.#scheduleNext()
    else if (nextMs !== undefined) this.#schedule(nextMs)
  }
}
