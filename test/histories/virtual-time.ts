// Advances a virtual clock while the CLI, which also reads real files, waits for the cluster.
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import type { Clock, SimClock } from '../../runtime/clock.ts'

const HOUR_MS = 3_600_000

export class VirtualTime {
  readonly #clock: SimClock
  /** The calls and timers that the client is waiting for. Without any, it is doing real I/O. */
  #waits = 0

  constructor(clock: SimClock) {
    this.#clock = clock
  }

  async run(ms: number): Promise<void> {
    const untilMs = this.#clock.monotonic() + ms
    while (await this.#step(untilMs));
    this.#clock.advance(untilMs - this.#clock.monotonic())
    await turn()
  }

  /** Runs until `work` has ended. Time passes only during waitFor() and the client's timers. */
  async during<T>(work: Promise<T>): Promise<T> {
    let isOver = false
    const ended = work.finally(() => (isOver = true))
    ended.catch(() => undefined)
    const limitMs = this.#clock.monotonic() + HOUR_MS
    for (await turn(); !isOver;) {
      if (this.#waits === 0) await sleep(1)
      else if (!(await this.#step(limitMs))) throw new Error('no result after a virtual hour')
    }
    return ended
  }

  async waitFor<T>(work: Promise<T>): Promise<T> {
    this.#waits++
    try {
      return await work
    } finally {
      this.#waits--
    }
  }

  clientClock(): Clock {
    const clock = this.#clock
    const after = (ms: number, fn: () => void): (() => void) => {
      let isOver = false
      const end = (): void => {
        if (!isOver) this.#waits--
        isOver = true
      }
      this.#waits++
      const cancel = clock.after(ms, () => {
        end()
        fn()
      })
      return () => {
        end()
        cancel()
      }
    }
    return { now: () => clock.now(), monotonic: () => clock.monotonic(), after }
  }

  /** Fires the timers that are due next. Returns false if there are none until `untilMs`. */
  async #step(untilMs: number): Promise<boolean> {
    await turn()
    // Time stands still during real I/O and key generation.
    while (process.getActiveResourcesInfo().some(each => /Req|Job|Crypto/.test(each))) await turn()
    const dueMs = this.#clock.nextDueMs() ?? Infinity
    if (dueMs > untilMs) return false
    while (this.#clock.step(dueMs));
    return true
  }
}
