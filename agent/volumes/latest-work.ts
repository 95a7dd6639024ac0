interface Work {
  readonly keys: readonly string[]
  readonly lanes: ReadonlyMap<string, string>
  readonly abort: AbortController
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
   */
  async run(
    keys: readonly string[],
    abort: AbortController,
    work: () => Promise<void>,
    lanes: ReadonlyMap<string, string> = new Map(),
  ): Promise<void> {
    const canShare = (other: Work, key: string): boolean =>
      lanes.has(key) && other.lanes.has(key) && lanes.get(key) !== other.lanes.get(key)
    const earlier = [...this.#running].filter(other =>
      keys.some(key => other.keys.includes(key) && !canShare(other, key)),
    )
    const done = cancel(earlier).then(work)
    const entry = { keys, lanes, abort, done: done.catch(() => undefined) }
    this.#running.add(entry)
    try {
      await done
    } finally {
      this.#running.delete(entry)
    }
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
