// Delays the daemon's shutdown for changes that would leave a container stopped meanwhile.
import type { Clock } from '../../runtime/clock.ts'
import { waitUntil } from '../../runtime/deadline.ts'
import { StatusError } from '../../runtime/errors.ts'
import { Notifier } from '../../runtime/listeners.ts'

export class ShutdownGuard {
  readonly #finished = new Notifier()
  #runningCount = 0
  #isClosed = false

  /** @throws StatusError Unavailable, without starting the change, if the shutdown has begun */
  async run<T>(change: () => Promise<T>): Promise<T> {
    if (this.#isClosed)
      throw new StatusError('Unavailable', 'this manager is shutting down; try again')
    this.#runningCount++
    try {
      return await change()
    } finally {
      this.#runningCount--
      this.#finished.notify()
    }
  }

  /** Rejects new changes, and waits up to `limitMs` for the running ones. */
  close(clock: Clock, limitMs: number): Promise<void> {
    this.#isClosed = true
    return waitUntil(clock, limitMs, this.#finished.listen, () => this.#runningCount === 0)
  }
}
