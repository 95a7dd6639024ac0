// A credential may be used before its creation has been replicated to this manager.
import type { Store } from '../../../manager/state/store/types.ts'

/** Allows for a few writes to a slow disk. */
export const REPLICATION_WAIT_MS = 10_000

export interface NewCredentialsDeps {
  readonly store: () => Store
  /** Whether this manager is the leader or in contact with it. */
  readonly hasLeader: () => boolean
  /** Resolves when the local store contains every write that was acknowledged before the call. */
  readonly catchUp: (timeoutMs: number) => Promise<void>
}

export class NewCredentials {
  readonly #deps: NewCredentialsDeps
  #running: Promise<void> = Promise.resolve()
  #next: Promise<void> | undefined

  constructor(deps: NewCredentialsDeps) {
    this.#deps = deps
  }

  /**
   * Resolves when the local store can tell whether the credential exists, or cannot catch up.
   * Callers are not authenticated yet, so all of them together cause one read at a time.
   */
  async replicated(id: string): Promise<void> {
    const { store, hasLeader, catchUp } = this.#deps
    if (id === '' || !hasLeader() || store().view(tx => tx.get('credential', id))) return
    // The running read may have started before the credential was created.
    this.#next ??= this.#running.then(() => {
      this.#next = undefined
      this.#running = catchUp(REPLICATION_WAIT_MS).catch(() => undefined)
      return this.#running
    })
    await this.#next
  }
}
