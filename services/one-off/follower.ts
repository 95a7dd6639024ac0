// Follows a one-off command for the CLI and the console. Its calls also tell the leader that the
// client is still there.
import type { CallsOf } from '../../proto/handlers.ts'
import { OneOffStage, type OneOffStatus } from '../../proto/index.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { StatusError, hasCode } from '../../runtime/errors.ts'

/** How long the managers may be unavailable, for example during an election. */
const OUTAGE_LIMIT_MS = 90_000
const RETRY_MS = 500

export interface FollowerDeps {
  readonly control: Pick<CallsOf<'Control'>, 'waitOneOff' | 'startOneOff'>
  readonly clock: Clock
  /** Ends the following. */
  readonly signal: AbortSignal
}

interface StageWaiter {
  readonly stage: OneOffStage
  readonly resolve: (status: OneOffStatus) => void
}

export class OneOffFollower {
  readonly #deps: FollowerDeps
  readonly #id: string
  readonly #waiters = new Set<StageWaiter>()
  /** Rejects when the command can no longer be followed, and never resolves. */
  readonly #failure: Promise<never>
  #status: OneOffStatus | null = null

  constructor(deps: FollowerDeps, id: string) {
    this.#deps = deps
    this.#id = id
    this.#failure = this.#follow()
    // Callers receive the error from reached().
    this.#failure.catch(() => undefined)
  }

  get status(): OneOffStatus | null {
    return this.#status
  }

  /** Resolves once the command is in the given stage or a later one. */
  reached(stage: OneOffStage): Promise<OneOffStatus> {
    if (this.#status && this.#status.stage >= stage) return Promise.resolve(this.#status)
    const arrival = new Promise<OneOffStatus>(resolve => this.#waiters.add({ stage, resolve }))
    return Promise.race([arrival, this.#failure])
  }

  /** Resolves once the command has exited or failed. */
  ended(): Promise<OneOffStatus> {
    return this.reached(OneOffStage.ONE_OFF_EXITED)
  }

  async start(): Promise<void> {
    await this.#retrying(() => this.#deps.control.startOneOff({ id: this.#id }))
  }

  /** Repeats an idempotent request while the cluster is temporarily unavailable. */
  async #retrying<T>(request: () => Promise<T>): Promise<T> {
    const { clock, signal } = this.#deps
    const untilMs = clock.monotonic() + OUTAGE_LIMIT_MS
    for (;;) {
      signal.throwIfAborted()
      try {
        return await request()
      } catch (error) {
        const isTransient = hasCode(error, 'Unavailable', 'DeadlineExceeded', 'Aborted')
        if (!isTransient || clock.monotonic() >= untilMs) throw error
      }
      await sleep(clock, RETRY_MS, signal)
    }
  }

  /** Continues after the command has ended, because the client may still be reading its output. */
  async #follow(): Promise<never> {
    for (;;) {
      const request = { id: this.#id, seen: this.#status }
      const { status } = await this.#retrying(() => this.#deps.control.waitOneOff(request)).catch(
        (cause: unknown) => {
          if (!hasCode(cause, 'NotFound')) throw cause
          throw new StatusError('FailedPrecondition', "the command's job was removed", { cause })
        },
      )
      this.#status = status
      for (const waiter of this.#waiters)
        if (status && status.stage >= waiter.stage && this.#waiters.delete(waiter))
          waiter.resolve(status)
    }
  }
}
