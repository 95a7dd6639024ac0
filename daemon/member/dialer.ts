import type * as grpc from '@grpc/grpc-js'
import { connectivityState } from '@grpc/grpc-js'
import { clientDuplex } from '../../proto/duplex.ts'
import { clientFor, type GrpcClient } from '../../proto/grpc.ts'
import { v1, type AgentMessage, type ManagerMessage, type StreamFrame } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { ClientCache } from '../api/rpc/client-cache.ts'
import { metadataFor } from '../api/rpc/forward.ts'

type V1 = typeof v1
export type RaftClient = GrpcClient<InstanceType<V1['Raft']>, V1>
export type ControlClient = GrpcClient<InstanceType<V1['Control']>, V1>

/**
 * A crashed host neither responds nor closes its connections. Keepalive pings detect this and close
 * the connections within about four seconds.
 */
const OPTIONS: grpc.ClientOptions = {
  'grpc.keepalive_time_ms': 2_000,
  'grpc.keepalive_timeout_ms': 2_000,
  'grpc.keepalive_permit_without_calls': 1,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.min_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  // Without this option, gRPC channels would share connections, so they would all use the first
  // channel's certificate.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.max_receive_message_length': 64 * 1024 * 1024,
  'grpc.max_send_message_length': 64 * 1024 * 1024,
}

/**
 * Options for connections that carry the agent's session. Keepalive pings are infrequent, because
 * session heartbeats already detect an unresponsive manager, and an aggressive keepalive could
 * close the connection before a busy process has read its pending responses. The flow-control
 * window is large so that a big endpoint table does not stall the connection and block all other
 * messages.
 */
const SESSION_OPTIONS: grpc.ClientOptions = {
  ...OPTIONS,
  'grpc.keepalive_time_ms': 300_000,
  'grpc.client_idle_timeout_ms': 2 ** 31 - 1,
  // The agent reconnects on its own, so grpc-js does not need to buffer messages for retries.
  'grpc.enable_retries': 0,
  'grpc.keepalive_timeout_ms': 10_000,
  'grpc-node.flow_control_window': 2 * 1024 * 1024,
}

/**
 * Options for image transfers. They use a separate connection so that they do not delay heartbeats,
 * and rely on keepalive to detect a crashed host. The timeout is long because on a slow link the
 * ping response is queued behind a full window of data.
 */
const IMAGE_OPTIONS: grpc.ClientOptions = {
  ...SESSION_OPTIONS,
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 30_000,
  'grpc.keepalive_permit_without_calls': 0,
  'grpc.client_idle_timeout_ms': 60_000,
}

/** Options for the connection on which a manager relays the sessions of other nodes. */
const RELAY_OPTIONS: grpc.ClientOptions = {
  ...IMAGE_OPTIONS,
  'grpc.keepalive_time_ms': 2_000,
  'grpc.keepalive_timeout_ms': 10_000,
}

/**
 * Manages this node's connections to managers. There is one connection per service and address, and
 * it stays open until close() is called.
 */
export class Dialer {
  readonly #credentials: grpc.ChannelCredentials
  readonly #route: (address: string) => string
  readonly #clients = new ClientCache()
  /** Addresses of the managers to which standby connections are kept open. */
  #standbyAddresses: readonly string[] = []

  /** @param route returns the address to connect to for a manager's advertised address */
  constructor(credentials: grpc.ChannelCredentials, route = (address: string): string => address) {
    this.#route = route
    this.#credentials = credentials
  }

  /**
   * Opens the agent's session with the manager at `address` (host:port). If a session timed out,
   * the next session uses a new connection, because a crashed host does not close the old one.
   */
  session(address: string): Duplex<ManagerMessage, AgentMessage> {
    this.#evictUnreachable([address, ...this.#standbyAddresses])
    return this.probe(address)
  }

  /** Like session(), but leaves the connections to other managers alone. */
  probe(address: string): Duplex<ManagerMessage, AgentMessage> {
    const client = this.#dispatcher(address)
    return clientDuplex(client.session() as never, ({ code }) => {
      if (code === 'DeadlineExceeded') this.#clients.evict((_key, kept) => kept === client)
    })
  }

  /** Opens standby connections to these managers, so that a later session can start quickly. */
  keepConnected(addresses: readonly string[]): void {
    this.#standbyAddresses = addresses
    this.#evictUnreachable(addresses)
    for (const address of addresses)
      this.#dispatcher(address).getChannel().getConnectivityState(true)
  }

  /** Opens the stream on which the agent responds to one request from the manager. */
  stream(address: string): Duplex<StreamFrame, StreamFrame> {
    const client = this.#dispatcher(address)
    return clientDuplex(client.stream() as never)
  }

  /**
   * Opens a stream that delivers an image for this node's engine, through the leader at `address`.
   */
  image(address: string): Duplex<StreamFrame, StreamFrame> {
    const client = this.#client('image', address, () => v1.Dispatcher, IMAGE_OPTIONS)
    return clientDuplex(client.image() as never)
  }

  /** Opens a Dispatcher call to the leader at `address` on behalf of another node. */
  relay<In, Out>(
    method: 'session' | 'stream' | 'image',
    address: string,
    caller: Caller,
  ): Duplex<In, Out> {
    // Only sessions and their probes share a connection, so that bulk data cannot delay heartbeats.
    const options = method === 'session' ? RELAY_OPTIONS : IMAGE_OPTIONS
    const client = this.#client(`relayed-${method}`, address, () => v1.Dispatcher, options)
    return clientDuplex(client[method](metadataFor(caller)) as never)
  }

  /** Opens a call to an engine, through the leader at `address`. */
  engines(address: string): Duplex<StreamFrame, StreamFrame> {
    const client = this.#client('engines', address, () => v1.Engines)
    return clientDuplex(client.call() as never)
  }

  raft(address: string): RaftClient {
    return this.#client('raft', address, () => v1.Raft)
  }

  control(address: string): ControlClient {
    return this.#client('control', address, () => v1.Control)
  }

  /**
   * Makes future calls use new connections with the current certificate. Streams that are already
   * open are not affected.
   */
  certificateChanged(): void {
    this.#clients.retire()
  }

  close(): void {
    this.#clients.close()
  }

  /**
   * Closes connections that are not in the ready state. Otherwise grpc-js would try to reconnect to
   * a removed manager every second for as long as the daemon runs.
   */
  #evictUnreachable(except: readonly string[]): void {
    const kept = new Set(except.map(address => `dispatcher ${address}`))
    this.#clients.evict(
      (key, client) =>
        key.startsWith('dispatcher ') &&
        !kept.has(key) &&
        client.getChannel().getConnectivityState(false) !== connectivityState.READY,
    )
  }

  #dispatcher(address: string): GrpcClient<InstanceType<V1['Dispatcher']>, V1> {
    return this.#client('dispatcher', address, () => v1.Dispatcher, SESSION_OPTIONS)
  }

  #client<S extends object>(
    service: string,
    address: string,
    type: () => { prototype: S },
    options = OPTIONS,
  ): GrpcClient<S, V1> {
    return this.#clients.get(`${service} ${address}`, counting =>
      clientFor(type(), v1, this.#route(address), this.#credentials, { ...options, ...counting }),
    )
  }
}
