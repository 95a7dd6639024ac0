import { StatusError } from '../../runtime/errors.ts'

interface Work {
  readonly keys: readonly string[]
  readonly lanes: ReadonlyMap<string, string>
  readonly abort: AbortController
  readonly yields: boolean
  /** Resolves when the operation has finished. Never rejects. */
  readonly done: Promise<unknown>
}

/**
 * Runs one operation at a time per key. A new operation cancels the previous one and waits for it
 * to finish.
 */
export class LatestWork {
  readonly #running = new Set<Work>()

  has(key: string): boolean {
    return [...this.#running].some(({ keys }) => keys.includes(key))
  }

  /**
   * @param abort controller that is aborted when a later operation uses any of the same keys
   * @param lanes by key. Operations can share a key if they specify different lanes for it.
   * @param yields whether to fail instead of cancelling an operation that does not yield itself
   * @throws StatusError Unavailable in that case
   */
  async run(
    keys: readonly string[],
    abort: AbortController,
    work: () => Promise<void>,
    lanes: ReadonlyMap<string, string> = new Map(),
    yields = false,
  ): Promise<void> {
    const canShare = (other: Work, key: string): boolean =>
      lanes.has(key) && other.lanes.has(key) && lanes.get(key) !== other.lanes.get(key)
    const earlier = [...this.#running].filter(other =>
      keys.some(key => other.keys.includes(key) && !canShare(other, key)),
    )
    if (yields && earlier.some(other => !other.yields))
      throw new StatusError('Unavailable', 'the data is being moved or restored')
    const done = cancel(earlier).then(work)
    const entry = { keys, lanes, abort, yields, done: done.catch(() => undefined) }
    this.#running.add(entry)
    try {
      await done
    } finally {
      this.#running.delete(entry)
    }
  }

  /** Cancels the key's operations that yield, and resolves when they have finished. */
  cancelYielding(key: string): Promise<unknown> {
    return cancel([...this.#running].filter(({ keys, yields }) => yields && keys.includes(key)))
  }

  /** Cancels all operations, and resolves when they have finished. */
  cancelAll(): Promise<unknown> {
    return cancel([...this.#running])
  }
}

function cancel(work: readonly Work[]): Promise<unknown> {
  for (const { abort } of work) abort.abort()
  return Promise.all(work.map(({ done }) => done))
}
