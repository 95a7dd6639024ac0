import { connect, type Socket } from 'node:net'
import type { Registry } from 'prom-client'
import type { Clock } from '../../../runtime/clock.ts'
import { ResourcePool } from '../../../runtime/resources.ts'
import { hostAddressesOverlap } from '../../../services/net/port.ts'
import type { PortBackend, RelayedPort } from '../plan/balance.ts'
import { relayDatagrams } from './datagrams.ts'
import { proxyHeader } from './proxy-header.ts'
import { BoundPorts, type PortBinding, type PortSockets } from './sockets.ts'

// Relays two kinds of connections to published ports: those that use the PROXY protocol, and those
// to the host's IPv6 addresses. The daemon runs this in a separate process (daemon/relay/).
// The firewall does not translate either kind, so a connection's local address is still the address
// that the client connected to.

const CONNECT_MS = 2_000
const KEEPALIVE_MS = 60_000

/**
 * The result of relaying a connection: `passed` if it was connected to a task, `refused` if no task
 * accepted it, or `full` if there are too many connections.
 */
export type RelayResult = 'passed' | 'refused' | 'full'

/** The effects of serve() and gone() may be deferred until the next bind(). */
export interface PortRelay extends Pick<BoundPorts, 'bind'> {
  serve(ports: readonly RelayedPort[]): void
  gone(addresses: ReadonlySet<string>): void
  /** A relay in another process keeps serving. */
  stop(): Promise<void>
}

export interface RelayDeps {
  readonly sockets: PortSockets
  readonly clock: Clock
  readonly registry: Registry
  /** Callback that receives the result of each relayed connection. */
  readonly relayed: (result: RelayResult) => void
  /** Maximum number of simultaneous connections. Default 10,000. */
  readonly most?: number
}

interface Relayed {
  readonly client: Socket
  /** Address of the backend task. Empty until the connection is established. */
  task: string
}

export class Relay implements PortRelay {
  readonly #deps: RelayDeps
  readonly #active = new Set<Relayed>()
  readonly connections: ResourcePool
  readonly flows: ResourcePool
  readonly #bound: BoundPorts
  #ports: readonly RelayedPort[] = []
  #turn = 0

  constructor(deps: RelayDeps) {
    this.#deps = deps
    this.connections = new ResourcePool(deps.registry, 'port_connections', deps.most)
    this.flows = new ResourcePool(deps.registry, 'port_flows')
    this.#bound = new BoundPorts(deps.sockets, binding => ({
      connected: client => void this.#accept(binding, client).catch(() => client.destroy()),
      bound: socket => relayDatagrams(deps.clock, socket, this.flows),
    }))
  }

  bind(bindings: readonly PortBinding[]): Promise<ReadonlyMap<string, string>> {
    return this.#bound.bind(bindings)
  }

  serve(ports: readonly RelayedPort[]): void {
    this.#ports = ports
  }

  #accept(binding: PortBinding, client: Socket): Promise<void> {
    const { published, isIpv6 } = binding
    const find = (): RelayedPort | undefined =>
      this.#ports.find(each => each.published === published && hostAddressesOverlap(each, binding))
    return isIpv6 && !find()
      ? this.#pass(client, () => [{ address: '127.0.0.1', target: published }], 'plain')
      : this.#pass(client, () => find()?.backends ?? [], 'proxied')
  }

  /**
   * Proxies a client connection to one of the tasks until either side closes it. Tasks that do not
   * respond are skipped.
   * @param client a socket that has not been read from and allows half-open connections
   * @param backends returns the tasks that currently accept connections
   * @param form with `proxied`, a PROXY header is sent to the task first
   */
  async #pass(
    client: Socket,
    backends: () => readonly PortBackend[],
    form: 'proxied' | 'plain',
  ): Promise<void> {
    const { remoteAddress, remotePort = 0, localAddress, localPort = 0 } = client
    const relayed: Relayed = { client, task: '' }
    client.setKeepAlive(true, KEEPALIVE_MS)
    client.on('error', () => client.destroy())
    client.on('close', () => this.#active.delete(relayed))
    // The client disconnected before it was accepted.
    if (remoteAddress === undefined || localAddress === undefined) return void client.destroy()
    const release = this.connections.tryAcquire()
    if (!release) return this.#reject(client, 'full')
    client.on('close', release)
    this.#active.add(relayed)
    const tried = new Set<string>()
    for (;;) {
      const left = backends().filter(({ address }) => !tried.has(address))
      const backend = left[this.#turn++ % left.length]
      if (backend === undefined) return this.#reject(client, 'refused')
      tried.add(backend.address)
      const server = await this.#connect(backend)
      if (server === undefined) continue
      if (client.destroyed) return void server.resetAndDestroy()
      relayed.task = backend.address
      if (form === 'proxied')
        server.write(
          proxyHeader(
            { address: remoteAddress, port: remotePort },
            { address: localAddress, port: localPort },
          ),
        )
      this.#deps.relayed('passed')
      return join(client, server)
    }
  }

  /** Resets connections to addresses that no longer belong to a task. */
  gone(addresses: ReadonlySet<string>): void {
    for (const { client, task } of this.#active) if (addresses.has(task)) client.resetAndDestroy()
  }

  async stop(): Promise<void> {
    await this.bind([])
    for (const { client } of this.#active) client.resetAndDestroy()
  }

  #reject(client: Socket, result: RelayResult): void {
    this.#deps.relayed(result)
    client.resetAndDestroy()
  }

  /** @returns undefined when the task does not accept the connection in time */
  #connect({ address, target }: PortBackend): Promise<Socket | undefined> {
    return new Promise(resolve => {
      const server = connect({
        host: address,
        port: target,
        allowHalfOpen: true,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: KEEPALIVE_MS,
      })
      const failed = (): void => {
        cancel()
        server.destroy()
        resolve(undefined)
      }
      const cancel = this.#deps.clock.after(CONNECT_MS, failed)
      server.on('error', failed)
      server.on('connect', () => {
        cancel()
        resolve(server)
      })
    })
  }
}

/** Copies data in both directions with backpressure, and propagates half-closes and resets. */
function join(client: Socket, server: Socket): void {
  client.pipe(server)
  server.pipe(client)
  for (const [one, other] of [
    [client, server],
    [server, client],
  ] as const)
    one.on('close', hadError => {
      if (hadError || !one.readableEnded) other.resetAndDestroy()
    })
}
