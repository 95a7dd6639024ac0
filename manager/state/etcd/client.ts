// The only module that uses the etcd3 package. It makes raw calls and avoids the package's
// watchers, leases and elections, because they hide conditions that a replicated log must detect,
// such as gaps in the history (microsoft/etcd3 issues 72, 110, 158, 176).
import type { ChannelCredentials } from '@grpc/grpc-js'
import {
  CompareResult,
  CompareTarget,
  Etcd3,
  type ICompare,
  type IKeyValue,
  type IOptions,
  type IRequestOp,
  type IResponseOp,
  type IWatchResponse,
} from 'etcd3'
import { cancelCall } from '../../../proto/cancel.ts'
import { omitAddressAsServerName } from '../../../proto/grpc-internals/client-credentials.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { type EtcdLocation, fromEtcdError, isWrongPassword, needsLogin } from './errors.ts'

/** Settings for connecting to an etcd cluster. */
export interface EtcdConnection extends EtcdLocation {
  /**
   * URLs of the form http://host:port or https://host:port. All of them must use the same scheme.
   */
  readonly endpoints: readonly string[]
  /** The trusted CA certificate in PEM format. Defaults to the system's CAs. */
  readonly caPem?: Uint8Array
  /** The client certificate and its key, in PEM format. */
  readonly certPem?: Uint8Array
  readonly keyPem?: Uint8Array
  readonly password?: string
  /** Reads the password again, after etcd has rejected it. */
  readonly readPassword?: () => Promise<string>
}

/** A key-value pair in etcd. */
export interface EtcdEntry {
  readonly key: string
  readonly value: Uint8Array
  /** Revision of the last write to the key. Revisions order all writes in etcd. */
  readonly revision: number
  /** ID of the key's lease, or '0' if the key has none. */
  readonly lease: string
}

/** One write reported by a watch; `value` is undefined when the key was deleted. */
export interface EtcdEvent extends Omit<EtcdEntry, 'value'> {
  readonly value: Uint8Array | undefined
}

/**
 * A transaction precondition. It specifies the expected revision of the key's last write, or 0 if
 * the key must not exist.
 */
export interface EtcdGuard {
  readonly key: string
  readonly revision: number
}

export type EtcdWrite =
  | { readonly put: string; readonly value: Uint8Array | string; readonly lease?: string }
  | { readonly deleteFrom: string; readonly to: string }

/** Receives a watch's events, and is notified once when the watch closes. */
export interface WatchListener {
  /** Called with all writes from one or more revisions, in order. */
  events(events: readonly EtcdEvent[], revision: number): void
  ended(error: StatusError): void
}

const CALL_MS = 5_000
/** etcd closes connections that ping more often than every five seconds. */
const PING_MS = 10_000

/**
 * Disables the etcd3 package's circuit breaker, so that an endpoint is used again as soon as it
 * recovers.
 */
const NO_CIRCUIT_BREAKER = {
  execute: async (work: (context: { signal: AbortSignal }) => unknown) =>
    work({ signal: new AbortController().signal }),
}

export class EtcdClient {
  readonly #place: EtcdConnection
  readonly #clock: Clock
  readonly #etcd: Etcd3
  /** The etcd3 package reads this object at each login. */
  readonly #auth: IOptions['auth']

  constructor(connection: EtcdConnection, clock: Clock) {
    this.#place = connection
    this.#clock = clock
    const options = optionsOf(connection, () => this.#call())
    this.#auth = options.auth
    this.#etcd = new Etcd3(options)
    if (options.credentials) omitAddressAsServerName(this.#authenticator().credentials)
  }

  /** Reads one key. The read is linearizable: it includes every acknowledged write. */
  async get(
    key: string,
  ): Promise<{ readonly entry: EtcdEntry | undefined; readonly revision: number }> {
    const { entries, revision } = await this.list(key)
    return { entry: entries[0], revision }
  }

  /**
   * Lists the keys from `from` to `to` (exclusive), in order. `at` reads the state at an earlier
   * revision.
   * @throws StatusError OutOfRange when that revision was compacted
   */
  async list(
    from: string,
    to?: string,
    options: { readonly at?: number; readonly limit?: number } = {},
  ): Promise<{
    readonly entries: readonly EtcdEntry[]
    readonly revision: number
    readonly more: boolean
  }> {
    const { kvs, header, more } = await this.#translated(() =>
      this.#etcd.kv.range(
        {
          key: Buffer.from(from),
          ...(to !== undefined && { range_end: Buffer.from(to) }),
          ...(options.at !== undefined && { revision: options.at }),
          ...(options.limit !== undefined && { limit: options.limit }),
        },
        this.#call(),
      ),
    )
    return { entries: kvs.map(entryOf), revision: Number(header.revision), more }
  }

  /**
   * Commits all writes if every guard condition is met. Otherwise, nothing is written and the
   * guarded keys are returned.
   * @throws StatusError, in which case the outcome is unknown unless the code is ResourceExhausted
   */
  async write(
    guards: readonly EtcdGuard[],
    writes: readonly EtcdWrite[],
  ): Promise<
    | { readonly done: true; readonly revision: number }
    | { readonly done: false; readonly found: readonly EtcdEntry[] }
  > {
    const { succeeded, header, responses } = await this.#translated(() =>
      this.#etcd.kv.txn(
        {
          compare: guards.map(compareOf),
          success: writes.map(requestOf),
          failure: guards.map(({ key }) => ({ request_range: { key: Buffer.from(key) } })),
        },
        this.#call(),
      ),
    )
    if (succeeded) return { done: true, revision: Number(header.revision) }
    return { done: false, found: responses.flatMap(foundIn) }
  }

  /** Creates a lease that expires `seconds` after its last renewal. */
  async grantLease(seconds: number): Promise<string> {
    const { ID: id } = await this.#translated(() =>
      this.#etcd.leaseClient.leaseGrant({ TTL: seconds }, this.#call()),
    )
    return id
  }

  /**
   * Renews a lease. Returns false if the lease has expired.
   * @param limitMs timeout for each endpoint
   */
  renewLease(id: string, limitMs: number): Promise<boolean> {
    return this.#translated(async () => {
      const stream = await this.#etcd.leaseClient.leaseKeepAlive(this.#call(limitMs))
      const response = new Promise<boolean>((resolve, reject) => {
        stream.on('data', ({ TTL: seconds }) => resolve(Number(seconds) > 0))
        stream.on('error', reject)
        stream.on('end', () => reject(new Error('the stream closed without a response')))
        stream.write({ ID: id })
      })
      return response.finally(() => stream.end())
    })
  }

  /** Revokes a lease, which deletes all keys attached to it. */
  async revokeLease(id: string): Promise<void> {
    await this.#translated(() => this.#etcd.leaseClient.leaseRevoke({ ID: id }, this.#call()))
  }

  /**
   * Reports every write to the keys from `from` to `to` (exclusive) since `revision`. Returns a
   * function that cancels the watch.
   */
  watch(from: string, to: string, revision: number, listener: WatchListener): () => void {
    let open = true
    let close = (): void => undefined
    const end = (error: unknown): void => {
      if (!open) return
      open = false
      close()
      if (needsLogin(error, this.#place)) this.#forgetLogin()
      listener.ended(fromEtcdError(error, this.#place))
    }
    this.#etcd.watchClient.watch().then(stream => {
      close = () => cancelCall(stream)
      if (!open) return close()
      stream.on('error', end)
      stream.on('end', () => end(new Error('the watch ended')))
      stream.on('data', response => {
        if (!open) return
        if (response.canceled) end(new Error(whyCancelled(response)))
        else listener.events(response.events.map(eventOf), Number(response.header.revision))
      })
      stream.write({
        create_request: {
          key: Buffer.from(from),
          range_end: Buffer.from(to),
          start_revision: revision,
        },
      })
    }, end)
    return () => {
      open = false
      close()
    }
  }

  close(): void {
    this.#etcd.close()
  }

  #call(limitMs = CALL_MS): { deadline: number } {
    return { deadline: this.#clock.now() + limitMs }
  }

  /**
   * Runs a call and translates its errors. If etcd rejects the auth token, logs in again and
   * retries once, which is safe because the rejected call had no effect.
   */
  async #translated<T>(call: () => Promise<T>): Promise<T> {
    try {
      return await this.#withPassword(call).catch((error: unknown) => {
        if (!needsLogin(error, this.#place)) throw error
        this.#forgetLogin()
        return this.#withPassword(call)
      })
    } catch (error) {
      throw fromEtcdError(error, this.#place)
    }
  }

  /** Keeps a password until etcd rejects it, so that its file can be changed first. */
  async #withPassword<T>(call: () => Promise<T>): Promise<T> {
    const tried = this.#auth?.password
    try {
      return await call()
    } catch (error) {
      if (!this.#auth || !isWrongPassword(error)) throw error
      const password = await this.#place.readPassword?.()
      if (!password || password === tried) throw error
      this.#auth.password = password
      return call()
    }
  }

  /**
   * Forces the next call to authenticate with etcd again. The etcd3 package reauthenticates after
   * only one of the possible authentication errors, and never for streams.
   */
  #forgetLogin(): void {
    this.#authenticator().invalidateMetadata()
  }

  #authenticator(): Authenticator {
    return (this.#etcd as unknown as { pool: { authenticator: Authenticator } }).pool.authenticator
  }
}

/** A private object of the etcd3 package. */
interface Authenticator {
  /** The credentials that all connections share. */
  readonly credentials: ChannelCredentials
  invalidateMetadata(): void
}

/** Connection options for the etcd3 package. */
export function optionsOf(connection: EtcdConnection, call: () => { deadline: number }): IOptions {
  const { endpoints, caPem, certPem, keyPem, user, password } = connection
  if (endpoints.length === 0)
    throw new StatusError(
      'InvalidArgument',
      'etcd: no endpoints are configured; set --etcd-endpoints',
    )
  const isSecure = endpoints.some(endpoint => endpoint.startsWith('https:'))
  return {
    hosts: [...endpoints],
    ...(isSecure && {
      credentials: {
        // If this is undefined, the default CAs are used.
        rootCertificate: (caPem && Buffer.from(caPem)) as Buffer,
        ...(keyPem && { privateKey: Buffer.from(keyPem) }),
        ...(certPem && { certChain: Buffer.from(certPem) }),
      },
    }),
    ...(user !== undefined && {
      auth: { username: user, password: password ?? '', callOptions: () => call() },
    }),
    grpcOptions: {
      'grpc.max_receive_message_length': -1,
      'grpc.max_send_message_length': -1,
      'grpc.keepalive_time_ms': PING_MS,
      'grpc.keepalive_timeout_ms': PING_MS / 2,
    },
    faultHandling: { host: () => NO_CIRCUIT_BREAKER } as unknown as NonNullable<
      IOptions['faultHandling']
    >,
  }
}

function compareOf({ key, revision }: EtcdGuard): ICompare {
  return {
    key: Buffer.from(key),
    target: CompareTarget.Mod,
    result: CompareResult.Equal,
    mod_revision: revision,
  }
}

function requestOf(write: EtcdWrite): IRequestOp {
  if ('put' in write) {
    const { put, value, lease } = write
    return {
      request_put: {
        key: Buffer.from(put),
        value: typeof value === 'string' ? Buffer.from(value) : Buffer.from(value),
        ...(lease !== undefined && { lease }),
      },
    }
  }
  const { deleteFrom, to } = write
  return { request_delete_range: { key: Buffer.from(deleteFrom), range_end: Buffer.from(to) } }
}

function foundIn({ response_range: range }: IResponseOp): readonly EtcdEntry[] {
  return range?.kvs.map(entryOf) ?? []
}

function entryOf({ key, value, mod_revision: revision, lease }: IKeyValue): EtcdEntry {
  return { key: key.toString(), value, revision: Number(revision), lease: String(lease) }
}

function eventOf({ type, kv }: IWatchResponse['events'][number]): EtcdEvent {
  const entry = entryOf(kv)
  return type === 'Delete' ? { ...entry, value: undefined } : entry
}

function whyCancelled(response: IWatchResponse): string {
  if (Number(response.compact_revision) > 0) return 'required revision has been compacted'
  return (response as { cancel_reason?: string }).cancel_reason || 'the watch was cancelled'
}
