// Models daemon/watchdog: a process that keeps running while the daemon is paused or dead.
import type { Watchdog, WatchdogOrder } from '../../agent/watchdog.ts'
import type { Clock } from '../../runtime/clock.ts'
import { FENCE_GRACE_MS } from '../../services/data/fencing.ts'
import type { FakeExecutor } from '../support/fake-executor.ts'

export class SimWatchdog implements Watchdog {
  readonly #clock: Pick<Clock, 'after'>
  readonly #engine: FakeExecutor
  /** Whether it has carried out its order, and serves the receipt. */
  hasFenced = false
  #cancel: (() => void) | undefined

  constructor(clock: Pick<Clock, 'after'>, engine: FakeExecutor) {
    this.#clock = clock
    this.#engine = engine
  }

  get isArmed(): boolean {
    return this.#cancel !== undefined
  }

  arm({ containerIds, stopInMs }: WatchdogOrder): void {
    this.disarm()
    this.#cancel = this.#clock.after(Math.max(0, stopInMs + FENCE_GRACE_MS), () => {
      for (const { id, taskId } of this.#engine.containers.values())
        if (containerIds.includes(id)) this.#engine.exit(taskId, 137)
      this.hasFenced = true
    })
  }

  disarm(): void {
    this.#cancel?.()
    this.#cancel = undefined
    this.hasFenced = false
  }
}
