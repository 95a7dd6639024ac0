import pLimit from 'p-limit'
import type { Clock } from '../runtime/clock.ts'
import { messageOf } from '../runtime/errors.ts'
import type { Log } from '../runtime/log.ts'
import { LEASE_MS, UNCONFIRMED_LEASE_MS } from '../services/data/fencing.ts'
import type { Storage, StoredLease } from './storage.ts'

type LeaseState = 'unconfirmed' | 'confirmed' | 'overridden' | 'ended'

export interface LeaseDeps {
  readonly clock: Clock
  readonly log: Log
  readonly storage: Pick<Storage, 'loadLease' | 'saveLease'>
}

/**
 * The period during which this node's tasks may use exclusive volumes and failover volumes. Each
 * heartbeat acknowledgement from the managers extends the lease. Once the lease expires, another
 * node may run these tasks.
 */
export class Lease {
  readonly #deps: LeaseDeps
  readonly #onEnd: () => void
  readonly #writes = pLimit(1)
  #cancel: (() => void) | undefined
  #state: LeaseState = 'unconfirmed'
  #isStored = false
  #renewals = 0
  #expiresAtMs = Infinity

  /** @param onEnd called when the lease expires; it must stop the leased tasks */
  constructor(deps: LeaseDeps, onEnd: () => void) {
    this.#deps = deps
    this.#onEnd = onEnd
  }

  get state(): LeaseState {
    return this.#state
  }

  /** Negative after the lease has expired, and Infinity before it begins or while it is overridden. */
  get remainingMs(): number {
    return this.#expiresAtMs - this.#deps.clock.monotonic()
  }

  /**
   * Starts a short, unconfirmed lease for tasks that a previous agent process started. Successive
   * processes share this period, so that a daemon that keeps crashing cannot extend it.
   */
  async begin(hasTasks: boolean): Promise<void> {
    const { clock, storage } = this.#deps
    const stored = await storage.loadLease()
    this.#isStored = stored !== undefined
    if (stored === 'overridden') {
      this.#state = stored
      return
    }
    const usedMs = stored === undefined ? 0 : Math.abs(clock.now() - stored)
    this.#expireIn(Math.max(0, UNCONFIRMED_LEASE_MS - usedMs))
    if (hasTasks && stored === undefined) this.#saveInBackground(clock.now())
  }

  /**
   * Extends the lease. Call this only if the node has received the current assignments from the
   * manager that acknowledged the heartbeat.
   */
  renew(): void {
    // A process that was suspended may read an old acknowledgement before its timers fire.
    if (this.#state !== 'ended' && this.remainingMs < 0) this.end()
    this.#state = 'confirmed'
    this.#renewals += 1
    this.#expireIn(LEASE_MS)
    if (this.#isStored) this.#saveInBackground(undefined)
  }

  /** Keeps the lease valid until its next renewal, even if the agent restarts. */
  async override(): Promise<void> {
    const renewals = this.#renewals
    await this.#save('overridden')
    if (renewals !== this.#renewals) return
    this.#cancel?.()
    this.#expiresAtMs = Infinity
    this.#state = 'overridden'
  }

  end(): void {
    this.#state = 'ended'
    this.#onEnd()
  }

  async stop(): Promise<void> {
    this.#cancel?.()
    await this.#writes(() => undefined)
  }

  #expireIn(ms: number): void {
    this.#cancel?.()
    this.#expiresAtMs = this.#deps.clock.monotonic() + ms
    this.#cancel = this.#deps.clock.after(ms, () => this.end())
  }

  #save(lease: StoredLease): Promise<void> {
    this.#isStored = lease !== undefined
    return this.#writes(() => this.#deps.storage.saveLease(lease))
  }

  #saveInBackground(lease: StoredLease): void {
    this.#save(lease).catch((error: unknown) => {
      // The next renewal removes whatever is on disk.
      this.#isStored = true
      this.#deps.log.error('failed to save the state of the lease', { error: messageOf(error) })
    })
  }
}
