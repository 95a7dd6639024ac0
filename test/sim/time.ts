// Virtual time for a whole cluster, and simulated processes whose timers, disk I/O and connections
// stop when the process stops.
import type { Clock } from '../../runtime/clock.ts'

interface Timer {
  readonly dueMs: number
  readonly sequence: number
  readonly owner: Life | undefined
  fn: (() => void) | undefined
}

/** Wall-clock time at the start of a simulation. Clocks may be set back by years from this time. */
const BEGIN_MS = Date.UTC(2030, 0, 1)

/**
 * A virtual clock that supports thousands of timers. Timers are stored in a heap and fire in order
 * of due time, then insertion order. Cancelled timers are left in the heap.
 */
export class Timeline implements Clock {
  #nowMs: number
  #sequence = 0
  #fired = 0
  readonly #heap: Timer[] = []

  constructor(startMs: number) {
    this.#nowMs = startMs
  }

  /** Number of timers fired so far. Used to measure work and to compare two runs. */
  get fired(): number {
    return this.#fired
  }

  now(): number {
    return BEGIN_MS + Math.floor(this.#nowMs)
  }

  monotonic(): number {
    return this.#nowMs
  }

  after(delayMs: number, fn: () => void, owner?: Life): () => void {
    const timer: Timer = {
      dueMs: this.#nowMs + Math.max(0, delayMs),
      sequence: this.#sequence++,
      owner,
      fn,
    }
    this.#push(timer)
    return () => {
      timer.fn = undefined
    }
  }

  /** Returns the number of timers owned by a process that have neither fired nor been cancelled. */
  pending(owner: Life): number {
    return this.#heap.filter(timer => timer.owner === owner && timer.fn !== undefined).length
  }

  /**
   * Advances time without firing timers, as if all hosts were suspended together. The timers that
   * became due meanwhile fire afterwards, in order.
   */
  skip(ms: number): void {
    this.#nowMs += ms
  }

  /**
   * Advances to the next timer that is due by `untilMs` and fires only that timer. If there is
   * none, advances to `untilMs` and returns false.
   */
  step(untilMs: number): boolean {
    for (;;) {
      const next = this.#heap[0]
      if (next === undefined || next.dueMs > untilMs) {
        this.#nowMs = Math.max(this.#nowMs, untilMs)
        return false
      }
      this.#pop()
      const { fn } = next
      if (fn === undefined) continue
      this.#nowMs = Math.max(this.#nowMs, next.dueMs)
      this.#fired += 1
      fn()
      return true
    }
  }

  #push(timer: Timer): void {
    const heap = this.#heap
    let at = heap.length
    heap.push(timer)
    while (at > 0) {
      const parent = (at - 1) >> 1
      const above = heap[parent] as Timer
      if (!before(timer, above)) break
      heap[at] = above
      at = parent
    }
    heap[at] = timer
  }

  #pop(): void {
    const heap = this.#heap
    const last = heap.pop()
    if (last === undefined || heap.length === 0) return
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= heap.length) break
      const right = child + 1
      if (right < heap.length && before(heap[right] as Timer, heap[child] as Timer)) child = right
      if (!before(heap[child] as Timer, last)) break
      heap[at] = heap[child] as Timer
      at = child
    }
    heap[at] = last
  }
}

function before(a: Timer, b: Timer): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.sequence < b.sequence)
}

const RESOLVED = Promise.resolve()

/**
 * The lifetime of a simulated process. Its callbacks are dropped after it exits, and delayed while
 * it is stalled.
 */
export class Life {
  readonly #timeline: Timeline
  #ended = false
  #stalledUntilMs = 0

  constructor(timeline: Timeline) {
    this.#timeline = timeline
  }

  get ended(): boolean {
    return this.#ended
  }

  get isPaused(): boolean {
    return this.#timeline.monotonic() < this.#stalledUntilMs
  }

  end(): void {
    this.#ended = true
  }

  /** Pauses the process for `ms`, like SIGSTOP followed by SIGCONT. */
  stall(ms: number): void {
    this.#stalledUntilMs = this.#timeline.monotonic() + ms
  }

  /**
   * Runs `fn` in the process: immediately if the process is running, on resumption if it is
   * stalled, and never if it has exited.
   */
  run(fn: () => void): void {
    if (this.#ended) return
    const leftMs = this.#stalledUntilMs - this.#timeline.monotonic()
    if (leftMs > 0) this.#timeline.after(leftMs, () => this.run(fn))
    else fn()
  }

  /** Wraps `work` in a promise that stays pending forever if the simulated process exits first. */
  guard<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      work.then(
        value => this.run(() => resolve(value)),
        (error: unknown) => this.run(() => reject(error as Error)),
      )
    })
  }

  /** Returns the process's clock. Its wall time is offset by the current value of `skewMs`. */
  clock(skewMs: () => number): Clock {
    const timeline = this.#timeline
    return {
      now: () => timeline.now() + skewMs(),
      monotonic: () => timeline.monotonic(),
      after: (delayMs, fn) => timeline.after(delayMs, () => this.run(fn), this),
      // Events that arrive together are delivered by one timer, so only their promise callbacks
      // remain to be run.
      soon: fn => void RESOLVED.then(() => this.run(fn)),
    }
  }
}

/**
 * The simulated time that passes between two consecutive clock readings, as it would on a real
 * clock.
 */
const READING_MS = 0.02
/**
 * The fractional part of the golden ratio. Its multiples have evenly distributed fractional parts.
 */
const GOLDEN = 0.618_034

/**
 * Wraps a clock to behave as it does in Node: time passes while code runs, and timers fire up to a
 * millisecond early.
 */
export function ticking(clock: Clock): Clock {
  let lastMs = -Infinity
  let timers = 0
  return {
    ...clock,
    monotonic() {
      lastMs = Math.max(lastMs + READING_MS, clock.monotonic())
      return lastMs
    },
    after(delayMs, fn) {
      timers += 1
      return clock.after(delayMs - ((timers * GOLDEN) % 1), fn)
    },
  }
}

/**
 * The internal function that Node calls after each callback. It runs all pending microtasks and
 * ticks, including any that they schedule.
 */
const { _tickCallback: drain } = process as unknown as { readonly _tickCallback: () => void }

/**
 * Calls `work` outside any promise callback, so that `work` can call `drain()` to run everything
 * that is not waiting for a timer. An event loop iteration would have the same effect but take ten
 * times as long. If `work` throws, the returned promise is rejected.
 */
export function apart<T>(work: (drain: () => void) => T): Promise<T> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        resolve(work(drain))
      } catch (error) {
        reject(error as Error)
      }
    })
  })
}
