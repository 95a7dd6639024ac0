// Lets every manager serve the API: a follower authenticates the caller and forwards the call to
// the leader on the caller's behalf. During an election, calls wait for a limited time, so that
// clients do not notice the election. A write is not retried if its connection breaks, because it
// may have been applied. Calls to an unresponsive former leader are cancelled.
import * as grpc from '@grpc/grpc-js'
import type { Registry } from 'prom-client'
import { nextEvent } from '../../../runtime/deadline.ts'
import { type GrpcMethod, isRead } from '../../../proto/grpc.ts'
import { type ServiceName, interceptHandlers } from '../../../proto/handlers.ts'
import { fromServiceError } from '../../../proto/call.ts'
import type { Caller, HandlersOf, ResponseStream } from '../../../proto/service.ts'
import { ELECTION_WRITE_MS, FORWARD_TIMEOUT_MS } from '../../../proto/timeouts.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, leaderUnavailable, hasCode, toStatusError } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { ResourcePool } from '../../../runtime/resources.ts'
import { ClientCache } from './client-cache.ts'
import { EncodedResponse, decodeLongList } from './long-list.ts'
import { probeServer, metadataFor, relay, send } from './forward.ts'
import { WANTS_RELAY } from './peer.ts'
import { SERVER_ERROR_TRAILER } from './status.ts'
import { currentTrace } from './trace.ts'

/** The current leader, as far as this manager knows. */
export interface LeaderView {
  /** Whether this manager is the leader and its control loops are ready. */
  isLeader(): boolean
  /** The leader's gRPC address (host:port), if another manager is the leader. */
  leaderAddress(): string | undefined
  /**
   * Calls `listener` whenever leadership may have changed. Returns a function that unsubscribes.
   */
  onChange(listener: () => void): () => void
}

export interface LeaderProxyOptions {
  readonly leadership: LeaderView
  /**
   * Returns the address of a manager that passes calls on to the leader, while this manager cannot
   * reach the leader itself.
   */
  readonly relayAddress?: () => string | undefined
  /** This manager's TLS credentials, from clientCredentials(). */
  readonly credentials: grpc.ChannelCredentials
  readonly clock: Clock
  readonly log: Log
  readonly registry: Registry
  /** How long a call waits for a leader. Default 5,000 ms. */
  readonly waitMs?: number
  /** Whether a quorum has elected a leader or is electing one. Calls then wait longer. */
  readonly expectsLeader?: () => boolean
  /** Returns why this manager cannot use etcd, if that is the case. */
  readonly etcdError?: () => string | undefined
  /** Checks whether a former leader still responds. Default `probeServer`. */
  readonly probe?: typeof probeServer
  /** Timeout for one forwarded call. Default FORWARD_TIMEOUT_MS. */
  readonly timeoutMs?: number
}

const WAIT_MS = 5_000
/** How long a read waits while a leader is expected. It ends before the CLI's timeout. */
const ELECTION_READ_MS = 9_000
const CONNECT_MS = 1_000
const PAUSE_MS = 50
/**
 * How long a read waits for a response from a manager that is no longer the leader. A reachable
 * former leader rejects the call within this time, and an unreachable one never responds.
 */
const REPLACED_MS = 250
/** Interval and maximum timeout of the probes that a write sends to a former leader. */
const PROBE_MS = 1_000
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024

/**
 * Callbacks for the two ways to handle a call: locally, or by forwarding it to the manager at
 * `address`.
 */
interface CallRoutes<T> {
  here(): Promise<T>
  there(address: string, waitDeadlineMs: number): Promise<T>
}

export class LeaderProxy {
  readonly #options: LeaderProxyOptions
  readonly #forwarded: ResourcePool
  readonly #clients = new ClientCache()
  /** The number of open unary calls by address. Their clients are needed for probes. */
  readonly #open = new Map<string, number>()
  /** The duration of the fastest forwarded call, as an estimate of the round-trip time. */
  #roundTripMs = PROBE_MS

  constructor(options: LeaderProxyOptions) {
    this.#options = options
    this.#forwarded = new ResourcePool(options.registry, 'forwarded_calls')
  }

  /**
   * Wraps `handlers` so that calls are handled by the leader. Bidirectional streams and the methods
   * listed in `here` are always handled locally.
   */
  wrap<K extends ServiceName>(
    name: K,
    handlers: HandlersOf<K>,
    here: readonly (keyof HandlersOf<K>)[] = [],
  ): HandlersOf<K> {
    const isHere = ({ key, requestStream }: GrpcMethod): boolean =>
      requestStream || (here as readonly string[]).includes(key)
    return interceptHandlers(name, () => handlers, {
      unary: (method, request, caller, next) =>
        isHere(method)
          ? next()
          : this.#route(method, caller, {
              here: next,
              there: (address, waitDeadlineMs) => {
                const release = this.#forwarded.acquire()
                return this.#forward(address, method, request, caller, waitDeadlineMs).finally(
                  release,
                )
              },
            }),
      stream: (method, request, outlet, caller, next) =>
        isHere(method) ? next() : this.#routeStream(method, next, request, outlet, caller),
    })
  }

  /**
   * Makes future calls use a new connection with the current certificate. Open streams continue.
   */
  certificateChanged(): void {
    this.#clients.retire()
  }

  close(): void {
    this.#clients.close()
  }

  #routeStream(
    method: GrpcMethod,
    next: () => void,
    request: unknown,
    outlet: ResponseStream<unknown>,
    caller: Caller,
  ): void {
    const trace = currentTrace()
    const open = (client: grpc.Client, address: string): void => {
      outlet.onEnd(this.#forwarded.acquire())
      const call = client.makeServerStreamRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        this.#metadataFor(caller, address),
      )
      call.on('error', (error: grpc.ServiceError) => trace?.merge(error.metadata))
      relay(call, outlet, this.#options.clock)
    }
    this.#route(method, caller, {
      here: async () => next(),
      there: async (address, waitDeadlineMs) =>
        open(await this.#connect(address, waitDeadlineMs), address),
    }).catch((thrown: unknown) => outlet.end(toStatusError(thrown)))
  }

  async #route<T>(method: GrpcMethod, caller: Caller, response: CallRoutes<T>): Promise<T> {
    const { leadership, clock } = this.#options
    const startMs = clock.monotonic()
    const latestMs = startMs + (isRead(method.path) ? ELECTION_READ_MS : ELECTION_WRITE_MS)
    let waitDeadlineMs = startMs + (this.#options.waitMs ?? WAIT_MS)
    let failure: StatusError | undefined
    for (;;) {
      const address =
        caller.forwardedFrom === undefined ? this.#nextHop() : leadership.leaderAddress()
      try {
        if (leadership.isLeader()) return await response.here()
        if (caller.forwardedFrom !== undefined && (!caller.wantsRelay || address === undefined))
          throw notLeader(address)
        if (address !== undefined) return await response.there(address, waitDeadlineMs)
      } catch (thrown) {
        if (thrown instanceof LeaderTimeout) throw thrown
        // Unavailable means that nothing was changed, so a retry is safe. The error comes from the
        // store, or from a manager that is no longer the leader.
        if (!hasCode(thrown, 'Unavailable') || caller.forwardedFrom !== undefined) throw thrown
        failure = thrown
      }
      // An error from a working leader, such as a disconnected node, does not extend the wait.
      const hasLeader = leadership.isLeader() || this.#nextHop() !== undefined
      if ((!hasLeader || failure?.reason === 'no-leader') && this.#options.expectsLeader?.())
        waitDeadlineMs = Math.max(
          waitDeadlineMs,
          Math.min(clock.monotonic() + CONNECT_MS, latestMs),
        )
      const leftMs = waitDeadlineMs - clock.monotonic()
      if (leftMs <= 0)
        throw failure?.reason === 'busy' ? failure : noLeader(failure, this.#options.etcdError?.())
      await this.#changed(failure ? Math.min(PAUSE_MS, leftMs) : leftMs)
    }
  }

  /** Returns the address to which calls are forwarded. */
  #nextHop(): string | undefined {
    return this.#options.relayAddress?.() ?? this.#options.leadership.leaderAddress()
  }

  #metadataFor(caller: Caller, address: string): grpc.Metadata {
    const metadata = metadataFor(caller)
    if (caller.forwardedFrom === undefined && address === this.#options.relayAddress?.())
      metadata.set(WANTS_RELAY, '1')
    return metadata
  }

  /** Resolves when leadership changes or after `limitMs`, whichever comes first. */
  #changed(limitMs: number): Promise<void> {
    const { clock, leadership } = this.#options
    return nextEvent(clock, limitMs, listener => leadership.onChange(listener))
  }

  async #forward(
    address: string,
    method: GrpcMethod,
    request: unknown,
    caller: Caller,
    waitDeadlineMs: number,
  ): Promise<unknown> {
    const { clock, log, timeoutMs = FORWARD_TIMEOUT_MS } = this.#options
    const client = await this.#connect(address, waitDeadlineMs)
    const deadline = clock.now() + timeoutMs
    const startMs = clock.monotonic()
    let response: Buffer
    this.#open.set(address, (this.#open.get(address) ?? 0) + 1)
    try {
      response = await send(
        client,
        method,
        request,
        this.#metadataFor(caller, address),
        deadline,
        cancel =>
          this.#whenReplaced(address, () =>
            isRead(method.path)
              ? clock.after(REPLACED_MS, cancel)
              : this.#whenUnresponsive(client, cancel),
          ),
      )
    } catch (thrown) {
      const broken = thrown as grpc.ServiceError
      const error = fromServiceError(broken)
      const isFromServer = (broken.metadata?.get(SERVER_ERROR_TRAILER) ?? []).length > 0
      if (isFromServer) throw error
      if (error.code === 'DeadlineExceeded') throw new LeaderTimeout(method, address, timeoutMs)
      log.warn('lost the connection to the leader during a forwarded call', {
        address,
        method: method.path,
        error: error.message,
      })
      if (isRead(method.path)) throw leaderUnavailable(error.message, { cause: error })
      throw new StatusError(
        'Aborted',
        `lost the connection to the leader (${address}) during the request, so it may or may not have been applied; check the current state before you retry`,
        { cause: error },
      )
    } finally {
      this.#open.set(address, (this.#open.get(address) ?? 1) - 1)
    }
    this.#roundTripMs = Math.min(this.#roundTripMs, clock.monotonic() - startMs)
    // Pass the encoded response through, because decoding and re-encoding thousands of objects
    // would block the event loop.
    if (caller.takesEncoded) return new EncodedResponse(response)
    return decodeLongList(method.responseDeserialize, response, clock)
  }

  /**
   * Calls `start` once, when the leader at `address` has been replaced by another manager. Returns
   * a function that cancels the wait and whatever `start` began.
   */
  #whenReplaced(address: string, start: () => () => void): () => void {
    const { leadership } = this.#options
    let cancelTimer: (() => void) | undefined
    const check = (): void => {
      const hops = [leadership.leaderAddress(), this.#nextHop()]
      const isReplaced = leadership.isLeader() || (hops[0] !== undefined && !hops.includes(address))
      if (isReplaced) cancelTimer ??= start()
    }
    const cancelListener = leadership.onChange(check)
    check()
    return () => {
      cancelListener()
      cancelTimer?.()
    }
  }

  /**
   * Calls `act` when a former leader stops responding. Until then it may still complete a write,
   * because a leader whose disk stalls hands over before it has applied its committed entries.
   */
  #whenUnresponsive(client: grpc.Client, act: () => void): () => void {
    const { clock, probe = probeServer } = this.#options
    let isDone = false
    const check = (limitMs = PROBE_MS): void =>
      probe(client, clock.now() + limitMs, responds => {
        if (isDone) return
        if (responds) cancel = clock.after(PROBE_MS, check)
        else act()
      })
    // The first probe is short, so that a write to a lost host fails quickly.
    let cancel = clock.after(0, () => check(Math.min(REPLACED_MS + this.#roundTripMs, PROBE_MS)))
    return () => {
      isDone = true
      cancel()
    }
  }

  async #connect(address: string, waitDeadlineMs: number): Promise<grpc.Client> {
    const { clock } = this.#options
    const client = this.#clientTo(address)
    const connectMs = Math.min(CONNECT_MS, waitDeadlineMs - clock.monotonic())
    await this.#connected(client, address, clock.now() + Math.max(1, connectMs))
    return client
  }

  /**
   * Resolves when the connection is ready. Fails immediately if the leader changes, instead of
   * waiting for a host that may be down.
   */
  #connected(client: grpc.Client, address: string, deadlineMs: number): Promise<void> {
    const { leadership } = this.#options
    const unreachable = (cause?: Error): StatusError =>
      leaderUnavailable(`the leader at ${address} is unreachable`, {
        cause,
      })
    return new Promise((resolve, reject) => {
      const cancel = leadership.onChange(() => {
        if (!leadership.isLeader() && leadership.leaderAddress() === address) return
        cancel()
        reject(unreachable())
      })
      client.waitForReady(deadlineMs, cause => {
        cancel()
        if (cause) reject(unreachable(cause))
        else resolve()
      })
    })
  }

  #clientTo(address: string): grpc.Client {
    this.#clients.evict(key => key !== address && !this.#open.get(key))
    return this.#clients.get(
      address,
      counting =>
        new grpc.Client(address, this.#options.credentials, {
          'grpc.max_receive_message_length': MAX_RESPONSE_BYTES,
          'grpc.use_local_subchannel_pool': 1,
          'grpc.keepalive_time_ms': 5_000,
          'grpc.keepalive_timeout_ms': 3_000,
          'grpc.initial_reconnect_backoff_ms': 100,
          'grpc.max_reconnect_backoff_ms': 1_000,
          ...counting,
        }),
    )
  }
}

/** The leader is connected, but did not respond to a forwarded call in time. */
class LeaderTimeout extends StatusError {
  constructor({ path }: GrpcMethod, address: string, timeoutMs: number) {
    const outcome = isRead(path)
      ? ''
      : ', so the request may or may not have been applied; check the current state before you retry'
    const message = `the leader (${address}) did not respond within ${timeoutMs / 1_000} s${outcome}`
    super(isRead(path) ? 'Unavailable' : 'Aborted', message)
  }
}

function notLeader(leader: string | undefined): StatusError {
  const where =
    leader === undefined ? 'the current leader is unknown' : `the leader is at ${leader}`
  return leaderUnavailable(`this manager is not the leader; ${where}`)
}

function noLeader(cause: StatusError | undefined, etcdError: string | undefined): StatusError {
  const why = etcdError
    ? `${etcdError}; check the other managers`
    : 'a leader is elected once a majority of the managers (quorum) are reachable; check their status'
  return leaderUnavailable(
    `the cluster has no leader${cause ? ` (${cause.message})` : ''}; ${why} with: skein manager status`,
    { cause },
  )
}
