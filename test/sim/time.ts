// Virtual time for a whole cluster, and what a process is in it: something whose timers, disk and
// wires stop with it.
import type { Clock } from '../../runtime/clock.ts'

interface Timer {
  readonly dueMs: number
  readonly sequence: number
  readonly owner: Life | undefined
  fn: (() => void) | undefined
}

/** Wall time when a world begins: clocks may be set back by years from here. */
const BEGIN_MS = Date.UTC(2030, 0, 1)

/**
 * A clock with thousands of timers: a heap, cancelled ones left in it. They fire in (due,
 * insertion) order.
 */
export class Timeline implements Clock {
  #nowMs: number
  #sequence = 0
  #fired = 0
  readonly #heap: Timer[] = []

  constructor(startMs: number) {
    this.#nowMs = startMs
  }

  /** Timers fired so far: a measure of work, and of sameness between two runs. */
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

  /** Number of a process's timers that have neither fired nor been cancelled. */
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
   * Moves to the next timer due by `untilMs` and fires it alone. False when there is none; time is
   * then `untilMs`.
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
 * One run of a program. When it ends nothing of it happens any more; while it is stalled nothing
 * happens yet.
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

  end(): void {
    this.#ended = true
  }

  /** As SIGSTOP and, later, SIGCONT. */
  stall(ms: number): void {
    this.#stalledUntilMs = this.#timeline.monotonic() + ms
  }

  /** Something happens to the process: now, when it goes on, or never. */
  run(fn: () => void): void {
    if (this.#ended) return
    const leftMs = this.#stalledUntilMs - this.#timeline.monotonic()
    if (leftMs > 0) this.#timeline.after(leftMs, () => this.run(fn))
    else fn()
  }

  /** `work` as this process sees it: it never settles after the end. */
  guard<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      work.then(
        value => this.run(() => resolve(value)),
        (error: unknown) => this.run(() => reject(error as Error)),
      )
    })
  }

  /** The process's clock; its wall time is wrong by what `skewMs` says at the moment. */
  clock(skewMs: () => number): Clock {
    const timeline = this.#timeline
    return {
      now: () => timeline.now() + skewMs(),
      monotonic: () => timeline.monotonic(),
      after: (delayMs, fn) => timeline.after(delayMs, () => this.run(fn), this),
      // All that comes in together comes with one timer: what is left of it are reactions of
      // promises.
      soon: fn => void RESOLVED.then(() => this.run(fn)),
    }
  }
}

/** Time that passes between two readings of a real clock. */
const READING_MS = 0.02
/** Its multiples spread evenly between whole numbers. */
const GOLDEN = 0.618_034

/**
 * The clock as a program on Node has it: time passes while it decides, and timers fire up to a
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
 * Node's own end of a callback: all microtasks and ticks that wait now, and those they make, are
 * run.
 */
const { _tickCallback: drain } = process as unknown as { readonly _tickCallback: () => void }

/**
 * Calls `work` outside of any promise's reaction, so that in between it can `drain()`: let
 * everything happen that waits for no timer. A turn of the event loop would do the same and take
 * ten times as long. What `work` throws rejects the promise.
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
