import { type StatusError, messageOf } from '../../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import type { EtcdClient } from './client.ts'

export interface PresenceOptions extends LoopContext {
  readonly client: Pick<EtcdClient, 'grantLease' | 'renewLease' | 'revokeLease' | 'write'>
  /** Key that exists as long as this member is alive. */
  readonly key: string
  readonly seconds: number
  /** Called after each renewal or failed renewal, and when the lease may have expired. */
  readonly changed: () => void
}

/**
 * Number of renewals per lease TTL. A renewal is sent without waiting for the previous response,
 * because a busy manager may be slow to read responses and an etcd endpoint may be unresponsive.
 */
const RENEWALS = 6

/**
 * Maintains an etcd lease and the key that marks this member as alive. This member starts counting
 * the TTL before it sends each renewal request, whereas etcd starts when it receives the request.
 * The lease therefore expires locally before etcd lets another member become leader.
 */
export class PresenceLease {
  /** The lease ID, or '' if there is no lease. */
  lease = ''
  /** Why the last renewal failed. */
  trouble: StatusError | undefined
  readonly #options: PresenceOptions
  readonly #loop: Loop
  #untilMs = 0
  #cancel: (() => void) | undefined

  constructor(options: PresenceOptions) {
    this.#options = options
    this.#loop = new Loop({
      ...options,
      name: 'etcd lease',
      everyMs: (options.seconds * 1000) / RENEWALS,
      pass: async () => (this.lease === '' ? this.#acquire() : void this.#renew(this.lease)),
    })
  }

  get isValid(): boolean {
    return this.lease !== '' && this.#options.clock.monotonic() < this.#untilMs
  }

  /** Renews the lease now. */
  trigger(): void {
    this.#loop.trigger()
  }

  /**
   * Revokes the lease. If `expire` is true, the lease is left to expire instead, as it would after
   * a crash.
   */
  async stop(expire: boolean): Promise<void> {
    await this.#loop.stop()
    this.#cancel?.()
    const { lease } = this
    this.lease = ''
    if (lease !== '' && !expire) await this.#options.client.revokeLease(lease)
  }

  async #acquire(): Promise<void> {
    const { client, key, seconds, clock } = this.#options
    const startMs = clock.monotonic()
    try {
      const lease = await client.grantLease(seconds)
      await client.write([], [{ put: key, value: '', lease }])
      this.lease = lease
    } catch (error) {
      this.#failed(error)
      throw error
    }
    this.#lastsFrom(startMs)
  }

  async #renew(lease: string): Promise<void> {
    const { client, seconds, clock, log, changed } = this.#options
    const startMs = clock.monotonic()
    // Whether this request's result is still relevant, meaning that no later request has succeeded
    // in the meantime.
    const isNews = (): boolean => lease === this.lease && startMs + seconds * 1000 > this.#untilMs
    let lives: boolean
    try {
      lives = await client.renewLease(lease, seconds * 1000)
    } catch (error) {
      if (!isNews()) return
      if (!this.trouble) log.warn('etcd: failed to renew the lease', { error: messageOf(error) })
      return this.#failed(error)
    }
    if (!isNews()) return
    if (lives) return this.#lastsFrom(startMs)
    log.warn('etcd: lease expired because this manager was disconnected or too busy to renew it')
    this.lease = ''
    this.#loop.trigger()
    changed()
  }

  #lastsFrom(startMs: number): void {
    const { seconds, clock, changed } = this.#options
    this.trouble = undefined
    this.#untilMs = startMs + seconds * 1000
    this.#cancel?.()
    this.#cancel = clock.after(this.#untilMs - clock.monotonic() + 1, changed)
    changed()
  }

  #failed(error: unknown): void {
    this.trouble = error as StatusError
    this.#options.changed()
  }
}
