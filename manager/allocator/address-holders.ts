import type { Task } from '../../proto/index.ts'

const NO_HOLDERS: readonly string[] = []

/** An index of task IDs by network and address. */
export class AddressHolders {
  /**
   * Nearly every address is used by a single task, in which case the task ID is stored as a string
   * instead of an array.
   */
  readonly #byNetwork = new Map<string, Map<string, string | readonly string[]>>()

  clear(): void {
    this.#byNetwork.clear()
  }

  add({ id, networks }: Pick<Task, 'id' | 'networks'>): void {
    for (const { networkId, address } of networks) {
      const known = this.of(networkId, address)
      this.#byNetwork
        .getOrInsertComputed(networkId, () => new Map())
        .set(address, known.length === 0 ? id : [...known, id])
    }
  }

  remove({ id, networks }: Pick<Task, 'id' | 'networks'>): void {
    for (const { networkId, address } of networks) {
      const left = this.of(networkId, address).filter(other => other !== id)
      const holders = this.#byNetwork.get(networkId)
      if (left.length > 0) holders?.set(address, left)
      else holders?.delete(address)
      if (holders?.size === 0) this.#byNetwork.delete(networkId)
    }
  }

  of(networkId: string, address: string): readonly string[] {
    const known = this.#byNetwork.get(networkId)?.get(address)
    return typeof known === 'string' ? [known] : (known ?? NO_HOLDERS)
  }

  addresses(networkId: string): Iterable<string> {
    return this.#byNetwork.get(networkId)?.keys() ?? NO_HOLDERS
  }
}
