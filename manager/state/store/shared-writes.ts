import { inTransactions } from './batch.ts'
import type { Store, Tx } from './types.ts'

export interface SharedWritesOptions {
  /** Runs one transaction, under a lock for example. */
  readonly within?: (transaction: () => Promise<void>) => Promise<void>
  /** Author of a transaction with writes of several authors. Default: they share none. */
  readonly jointAuthor?: string
}

interface Entry {
  readonly author: string
  readonly write: (tx: Tx) => unknown
  readonly resolve: (value: unknown) => void
  readonly reject: (error: unknown) => void
}

/**
 * Writes of independent callers, such as the registrations of all nodes with a new leader. Those
 * that arrive during a transaction share the next one, so that none waits for a commit of each
 * caller before it.
 */
export class SharedWrites {
  readonly #store: Pick<Store, 'update'>
  readonly #options: SharedWritesOptions
  readonly #waiting: Entry[] = []
  #isWriting = false

  constructor(store: Pick<Store, 'update'>, options: SharedWritesOptions = {}) {
    this.#store = store
    this.#options = options
  }

  /**
   * Runs `write` in a transaction, perhaps after others, whose changes it then reads.
   * @throws the error that `write` threw, or as Store.update()
   */
  add<T>(author: string, write: (tx: Tx) => T): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#waiting.push({ author, write, resolve: value => resolve(value as T), reject })
      if (!this.#isWriting) this.#writeAll().catch(reject)
    })
  }

  async #writeAll(): Promise<void> {
    const { jointAuthor } = this.#options
    this.#isWriting = true
    for (let [first] = this.#waiting; first; [first] = this.#waiting) {
      const { author } = first
      const other = this.#waiting.findIndex(entry => entry.author !== author)
      if (other === -1) await this.#write(this.#waiting.splice(0), author)
      else if (jointAuthor === undefined) await this.#write(this.#waiting.splice(0, other), author)
      else await this.#write(this.#waiting.splice(0), jointAuthor)
    }
    this.#isWriting = false
  }

  async #write(entries: readonly Entry[], author: string): Promise<void> {
    const { within } = this.#options
    const batch = { change: (tx: Tx, { write }: Entry) => write(tx), ...(within && { within }) }
    try {
      for await (const written of inTransactions(this.#store, entries, batch, { author })) {
        for (const { item, value } of written.done) item.resolve(value)
        for (const { item, error } of written.refused) item.reject(error)
      }
    } catch (error) {
      // Those that have their result keep it.
      for (const { reject } of entries) reject(error)
    }
  }
}
