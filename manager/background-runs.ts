import { detach } from '../runtime/detach.ts'
import type { Log } from '../runtime/log.ts'

/**
 * Long operations that a control loop starts between its passes, by run id. An operation does not
 * write its own result. The loop's next pass does, so a write that the store rejects is retried
 * like any other, and the operation is not repeated.
 */
export class BackgroundRuns<Result> {
  readonly #log: Log
  readonly #name: string
  readonly #finished: () => void
  readonly #running = new Map<string, Promise<void>>()
  readonly #results = new Map<string, Result>()

  /** @param finished called after each run; it must request a pass */
  constructor(log: Log, name: string, finished: () => void) {
    this.#log = log
    this.#name = name
    this.#finished = finished
  }

  /** Number of runs in progress. */
  get size(): number {
    return this.#running.size
  }

  /** Whether the run is in progress or its result is not stored yet. */
  has(runId: string): boolean {
    return this.#running.has(runId) || this.#results.has(runId)
  }

  /** @param work resolves with undefined when the run has no result and may be started again */
  start(runId: string, work: Promise<Result | undefined>): void {
    const run = work
      .then(result => {
        if (result !== undefined) this.#results.set(runId, result)
      })
      .finally(() => {
        this.#running.delete(runId)
        this.#finished()
      })
    this.#running.set(runId, run)
    detach(this.#log, this.#name, run)
  }

  /** @param store resolves with false, or rejects, to keep the result for the next pass */
  async storeResults(store: (runId: string, result: Result) => Promise<boolean>): Promise<void> {
    for (const [runId, result] of this.#results)
      if (await store(runId, result)) this.#results.delete(runId)
  }

  /** Waits for the runs in progress, and discards all results. */
  async drain(): Promise<void> {
    await Promise.allSettled(this.#running.values())
    this.#results.clear()
  }
}
