import type { Clock } from './clock.ts'
import type { Log } from './log.ts'
import { Backoff } from './backoff.ts'
import { Cadence, type Debounce, type Cooldown } from './cadence.ts'
import { messageOf } from './errors.ts'
import type { Random } from './random.ts'
import { untilTick } from './tick.ts'

/** The dependencies of a control loop, which most other components need too. */
export interface LoopContext {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
}

export interface LoopOptions extends LoopContext {
  readonly name: string
  /**
   * Runs one pass, which compares the actual state with the desired state and applies the
   * difference. Must be safe to run at any time.
   */
  pass(): Promise<void>
  /**
   * Delay after the first trigger, so that a burst of triggers causes only one pass. Defaults to 0.
   */
  readonly debounceMs?: number
  /** Time after a pass at which the next one runs even without a trigger. By default, never. */
  readonly everyMs?: number
  /**
   * Runs a pass on every tick of this period (see tick.ts). Prefer it to `everyMs` for periods
   * under a minute. Two passes may be less than a period apart.
   */
  readonly tickMs?: number
  /** Cooldown between a pass and the next pass requested by trigger(). Disabled by default. */
  readonly rest?: Cooldown
  /** Called after each pass. Returns the debounce settings for subsequent calls to trigger(). */
  patience?(): Debounce
}

/**
 * A level-triggered control loop. Triggers coalesce, passes never overlap, and a failed pass is
 * retried with back-off.
 */
export class Loop {
  readonly #options: LoopOptions
  readonly #backoff: Backoff
  readonly #cadence: Cadence
  #timer: { readonly dueMs: number; cancel(): void } | undefined
  /**
   * The earliest times at which trigger() and triggerIn() have requested a pass. See #fromNow().
   */
  #triggeredMs = Infinity
  #plannedMs = Infinity
  /** The period on whose next tick the running pass wants to be repeated. */
  #tickMs: number | undefined
  #lastPass: Promise<void> | undefined
  #isRunning = false
  #stopped = false

  constructor(options: LoopOptions) {
    this.#options = options
    this.#backoff = new Backoff(options.random, { firstMs: 50, maxMs: 5_000 })
    this.#cadence = new Cadence(options.rest ?? { share: 0 })
  }

  /** Requests a pass after `delayMs` and any cooldown, unless a pass is due earlier. */
  trigger(delayMs = this.#options.debounceMs ?? 0): void {
    this.#cadence.changed(this.#options.clock.monotonic())
    this.#triggeredMs = Math.min(this.#triggeredMs, this.#fromNow(delayMs))
    this.#schedule()
  }

  /** Requests a pass after `delayMs`, ignoring the cooldown, unless a pass is due earlier. */
  triggerIn(delayMs: number): void {
    this.#plannedMs = Math.min(this.#plannedMs, this.#fromNow(delayMs))
    this.#schedule()
  }

  /** Requests a pass on the next tick of `periodMs`, unless a pass is due earlier. */
  triggerOnTick(periodMs: number): void {
    if (this.#isRunning) this.#tickMs = Math.min(this.#tickMs ?? Infinity, periodMs)
    else this.triggerIn(untilTick(this.#options.clock, periodMs))
  }

  /** Stops the loop. Resolves when any running pass has finished. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#timer?.cancel()
    await this.#lastPass
  }

  /**
   * Converts a delay to a due time. During a pass, the delay is relative to the end of the pass,
   * and #run() adds that time later.
   */
  #fromNow(delayMs: number): number {
    return this.#isRunning ? delayMs : this.#options.clock.monotonic() + delayMs
  }

  get #dueMs(): number {
    return Math.min(this.#plannedMs, Math.max(this.#triggeredMs, this.#cadence.dueMs))
  }

  /**
   * Sets the timer. The due time is checked again when it fires, because later triggers may have
   * postponed the pass.
   */
  #schedule(): void {
    const { clock } = this.#options
    const dueMs = this.#dueMs
    if (this.#stopped || this.#isRunning || (this.#timer?.dueMs ?? Infinity) <= dueMs) return
    this.#timer?.cancel()
    const cancel = clock.after(Math.max(0, dueMs - clock.monotonic()), () => {
      this.#timer = undefined
      if (this.#dueMs > dueMs) this.#schedule()
      else this.#lastPass = this.#run()
    })
    this.#timer = { dueMs, cancel }
  }

  async #run(): Promise<void> {
    const { name, log, clock, everyMs = Infinity } = this.#options
    const startedMs = clock.monotonic()
    let nextMs = everyMs
    this.#isRunning = true
    this.#triggeredMs = this.#plannedMs = Infinity
    this.#tickMs = this.#options.tickMs
    try {
      await this.#options.pass()
      this.#backoff.reset()
      if (this.#tickMs) nextMs = Math.min(nextMs, untilTick(clock, this.#tickMs))
    } catch (error) {
      nextMs = this.#backoff.nextMs()
      if (!this.#stopped) log.warn(`${name}: pass failed, will retry`, { error: messageOf(error) })
    }
    this.#isRunning = false
    const endedMs = clock.monotonic()
    this.#cadence.passed(startedMs, endedMs, this.#options.patience?.())
    this.#triggeredMs += endedMs
    this.#plannedMs += endedMs
    if (this.#triggeredMs === Infinity) this.triggerIn(nextMs)
    else this.#schedule()
  }
}
