/** Deduplicates concurrent calls: calls with the same key share one execution. */
export class SharedCalls<T> {
  readonly #running = new Map<string, Promise<T>>()

  run(key: string, call: () => Promise<T>): Promise<T> {
    return this.#running.getOrInsertComputed(key, () =>
      call().finally(() => this.#running.delete(key)),
    )
  }
}
