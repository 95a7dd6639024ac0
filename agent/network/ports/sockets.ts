// Binds the sockets of published ports.
import { createSocket, type Socket as DatagramSocket } from 'node:dgram'
import { createServer, type Socket } from 'node:net'
import { messageOf } from '../../../runtime/errors.ts'
import { portName } from '../plan/balance.ts'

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
export interface PortBinding {
  readonly protocol: 'tcp' | 'udp'
  readonly published: number
  /** The port's `hostIp`. */
  readonly hostIp: string
  readonly isIpv6: boolean
}

/** Returns a name such as `80/tcp` or `[::]:80/tcp`. */
export const bindingName = (binding: PortBinding): string =>
  (binding.isIpv6 ? `[${ALL_IPV6}]:` : '') + portName(binding)

export class BoundPorts {
  readonly #sockets: PortSockets
  readonly #trafficOf: (binding: PortBinding) => PortTraffic
  readonly #held = new Map<string, HeldPort>()

  constructor(sockets: PortSockets, trafficOf: (binding: PortBinding) => PortTraffic) {
    this.#sockets = sockets
    this.#trafficOf = trafficOf
  }

  /**
   * Binds these ports and releases all others. Calls must not overlap.
   * @returns an error message for each port that could not be bound, by `bindingName`
   */
  async bind(bindings: readonly PortBinding[]): Promise<ReadonlyMap<string, string>> {
    const rejected = new Map<string, string>()
    const wanted = new Map(bindings.map(binding => [bindingName(binding), binding]))
    for (const [key, held] of this.#held) {
      if (wanted.has(key)) continue
      this.#held.delete(key)
      await held.release()
    }
    for (const [key, binding] of wanted) {
      if (this.#held.has(key) || rejected.has(portName(binding))) continue
      const { protocol, published, hostIp, isIpv6 } = binding
      const address = isIpv6 ? ALL_IPV6 : hostIp || '0.0.0.0'
      try {
        const held = await this.#sockets.hold(
          protocol,
          address,
          published,
          this.#trafficOf(binding),
        )
        if (held !== undefined) this.#held.set(key, held)
      } catch (error) {
        rejected.set(key, messageOf(error))
      }
    }
    return rejected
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
