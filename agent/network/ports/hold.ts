import { createSocket, type Socket as DatagramSocket } from 'node:dgram'
import { createServer, type Socket } from 'node:net'
import { messageOf } from '../../../runtime/errors.ts'
import { hostAddressesOverlap, portKey } from '../../../services/model/port.ts'
import { isRelayed, portName, type MeshPort, type RelayedPort } from '../plan/balance.ts'
import type { DataPlanePlan } from '../plan/plan.ts'
import type { Relay } from './relay.ts'
import {
  DNS_PORT,
  hostPort,
  type NodeListeners,
  reservedPortProblem,
  reservedPorts,
} from '../../../services/net/reserved-ports.ts'
import { protocolFromName } from '../../../services/format/ports.ts'
import { type Port, PortProtocol } from '../../../proto/index.ts'

// The agent binds each published port to reserve it, because the firewall redirects the port's
// packets even if a host process is listening on it. A process that tries to bind the port later
// gets EADDRINUSE, and a process that bound it first keeps the port. The firewall only translates
// IPv4. Traffic to the host's IPv6 addresses is relayed to the same port over IPv4, as Docker
// Engine does for containers without an IPv6 address.

const ALL_IPV4 = '0.0.0.0'
const ALL_IPV6 = '::'

export interface HeldPort {
  release(): Promise<void>
}

/** Handles the traffic that arrives on a reserved port. */
export interface PortTraffic {
  /** Called with each new TCP connection, before any data is read. */
  readonly connected: (client: Socket) => void
  /** Called with the socket once a UDP port has been bound. */
  readonly bound: (socket: DatagramSocket) => void
}

/** Binds sockets to ports on this host. */
export interface PortSockets {
  /**
   * @returns undefined if the host does not have the address
   * @throws Error if the port is in use by another process
   */
  hold(
    protocol: 'tcp' | 'udp',
    address: string,
    port: number,
    traffic: PortTraffic,
  ): Promise<HeldPort | undefined>
}

/** One address on which a published port is open. */
interface Listener {
  readonly port: MeshPort
  readonly address: string
}

/** Returns the listeners of a port, each with a name such as `80/tcp` or `[::]:80/tcp`. */
function listenersOf(port: MeshPort): readonly (readonly [string, Listener])[] {
  const name = portName(port)
  if (port.hostIp !== '') return [[name, { port, address: port.hostIp }]]
  return [
    [name, { port, address: ALL_IPV4 }],
    [`[${ALL_IPV6}]:${name}`, { port, address: ALL_IPV6 }],
  ]
}

export class PortHolder {
  readonly #sockets: PortSockets
  readonly #relay: Relay
  readonly #listeners: () => NodeListeners
  readonly #held = new Map<string, HeldPort>()
  #relayed: readonly RelayedPort[] = []

  /** @param listeners the daemon's own listeners, which may open after the published ports */
  constructor(sockets: PortSockets, relay: Relay, listeners: () => NodeListeners = () => ({})) {
    this.#listeners = listeners
    this.#sockets = sockets
    this.#relay = relay
  }

  /**
   * Binds the given ports and releases all others. Calls must not overlap.
   * @returns an error message for each port that could not be bound, keyed by `portName`. If the
   * conflict affects only IPv6, the key starts with `[::]:`
   */
  async hold(ports: readonly MeshPort[]): Promise<ReadonlyMap<string, string>> {
    const rejected = new Map<string, string>()
    const reserved = reservedPorts(this.#listeners())
    for (const port of ports) {
      if (!reserved.some(({ published }) => published === port.published)) continue
      const protocol = protocolFromName(port.protocol) ?? PortProtocol.TCP
      const requested = hostPort(port.published, { protocol, hostIp: port.hostIp })
      const problem = reservedPortProblem([requested], reserved)
      if (problem !== undefined) rejected.set(portName(port), problem)
    }
    const wanted = new Map(ports.filter(port => !rejected.has(portName(port))).flatMap(listenersOf))
    for (const [key, held] of this.#held) {
      if (wanted.has(key)) continue
      this.#held.delete(key)
      await held.release()
    }
    for (const [key, { port, address }] of wanted) {
      // The agent's DNS server already listens on this port.
      if (port.published === DNS_PORT && port.hostIp === '') {
        if (isRelayed(port)) rejected.set(key, "the port is in use by Skein's DNS server")
        continue
      }
      // Node.js has no SCTP sockets, and SCTP port conflicts are rare.
      if (this.#held.has(key) || port.protocol === 'sctp') continue
      if (rejected.has(portName(port))) continue
      try {
        const traffic = this.#trafficOf(port, address === ALL_IPV6)
        const held = await this.#sockets.hold(port.protocol, address, port.published, traffic)
        if (held !== undefined) this.#held.set(key, held)
      } catch (error) {
        rejected.set(key, messageOf(error))
      }
    }
    return rejected
  }

  /** Sets the ports whose connections the agent relays, and their current backends. */
  serve(ports: readonly RelayedPort[]): void {
    this.#relayed = ports
  }

  /** Closes relayed connections to addresses that no longer belong to a task. */
  gone(addresses: ReadonlySet<string>): void {
    this.#relay.gone(addresses)
  }

  async stop(): Promise<void> {
    await this.hold([])
    this.#relay.stop()
  }

  #trafficOf(port: MeshPort, isIpv6: boolean): PortTraffic {
    const ipv4Side = [{ address: '127.0.0.1', target: port.published }]
    return {
      connected: client => {
        if (isIpv6 && !isRelayed(port))
          this.#relay.pass(client, () => ipv4Side, 'plain').catch(() => client.destroy())
        else this.#accept(port, client)
      },
      bound: socket => {
        if (isIpv6) this.#relay.passDatagrams(socket)
      },
    }
  }

  #accept(port: MeshPort, client: Socket): void {
    const find = (): RelayedPort | undefined =>
      this.#relayed.find(
        each => each.published === port.published && hostAddressesOverlap(each, port),
      )
    if (find() !== undefined)
      this.#relay.pass(client, () => find()?.backends ?? []).catch(() => client.destroy())
    // The port is not relayed, so this connection arrived while the packet filter was being
    // repaired. Reset it.
    else client.resetAndDestroy()
  }
}

export const systemPortSockets: PortSockets = {
  hold: (protocol, address, port, traffic) =>
    protocol === 'tcp' ? holdTcp(address, port, traffic) : holdUdp(address, port, traffic),
}

function holdTcp(
  address: string,
  port: number,
  { connected }: PortTraffic,
): Promise<HeldPort | undefined> {
  return new Promise((resolve, reject) => {
    const options = { allowHalfOpen: true, pauseOnConnect: true, noDelay: true }
    const server = createServer(options, connected)
    server.on('error', error => settle(error, resolve, reject))
    server.listen({ host: address, port, exclusive: true, ipv6Only: true }, () =>
      resolve({
        // Established connections do not prevent the port from being released.
        release: async () => void server.close(),
      }),
    )
  })
}

function holdUdp(
  address: string,
  port: number,
  { bound }: PortTraffic,
): Promise<HeldPort | undefined> {
  return new Promise((resolve, reject) => {
    const isIpv6 = address === ALL_IPV6
    const socket = createSocket({ type: isIpv6 ? 'udp6' : 'udp4', ipv6Only: isIpv6 })
    socket.on('error', error => settle(error, resolve, reject))
    socket.bind({ address, port, exclusive: true }, () => {
      bound(socket)
      resolve({ release: () => new Promise(done => void socket.close(() => done())) })
    })
  })
}

function settle(
  error: NodeJS.ErrnoException,
  resolve: (held: undefined) => void,
  reject: (error: Error) => void,
): void {
  // EAFNOSUPPORT means that the kernel has no IPv6 support.
  if (error.code === 'EADDRNOTAVAIL' || error.code === 'EAFNOSUPPORT') resolve(undefined)
  else
    reject(
      error.code === 'EADDRINUSE'
        ? new Error('the port is in use by another process', { cause: error })
        : error,
    )
}

/**
 * Binds the plan's published ports, and removes from the plan any port that is in use by another
 * process. A port that is leaving host mode stays, so that the mesh serves it before the old task
 * stops: Skein's rules precede the engine's.
 * @returns `kept`: a message for each removed port
 */
export async function holdPorts(
  holder: PortHolder,
  nodeName: string,
  plan: DataPlanePlan,
  hostPorts: readonly Port[] = [],
): Promise<{ readonly plan: DataPlanePlan; readonly kept: readonly string[] }> {
  const ports = plan.networks.find(({ ingress }) => ingress)?.ingress?.ports ?? []
  const rejected = new Map(await holder.hold(ports))
  for (const port of ports) {
    const isBoundByTask = hostPorts.some(
      each =>
        portKey(each) === `${port.published}/${port.protocol}` && hostAddressesOverlap(each, port),
    )
    if (isBoundByTask && port.backends.length > 0 && !isRelayed(port))
      rejected.delete(portName(port))
  }
  if (rejected.size === 0) return { plan, kept: [] }
  const networks = plan.networks.map(network => {
    if (network.ingress === undefined) return network
    const held = network.ingress.ports.filter(port => !rejected.has(portName(port)))
    return { ...network, ingress: { ...network.ingress, ports: held } }
  })
  const kept = [...rejected].map(
    ([port, reason]) =>
      `published port ${port} is unavailable on node ${nodeName}: ${reason}; free the port on that node or publish a different port`,
  )
  return { plan: { ...plan, networks }, kept }
}
