import { hostAddressesOverlap, portKey } from '../../../services/net/port.ts'
import { isRelayed, portName, type MeshPort, type RelayedPort } from '../plan/balance.ts'
import type { DataPlanePlan } from '../plan/plan.ts'
import type { PortRelay } from './relay.ts'
import {
  bindingName,
  BoundPorts,
  type PortBinding,
  type PortSockets,
  type PortTraffic,
} from './sockets.ts'
import {
  DNS_PORT,
  hostPort,
  type NodeListeners,
  reservedPortProblem,
  reservedPorts,
} from '../../../services/net/reserved-ports.ts'
import { protocolFromName } from '../../../services/format/ports.ts'
import { type Port, PortProtocol } from '../../../proto/index.ts'
import type { NetworkProblem } from '../lasting-problems.ts'

// The agent binds each published port to reserve it, because the firewall redirects the port's
// packets even if a host process is listening on it. A process that tries to bind the port later
// gets EADDRINUSE, and a process that bound it first keeps the port. The firewall only translates
// IPv4. Traffic to the host's IPv6 addresses is relayed to the same port over IPv4, as Docker
// Engine does for containers without an IPv6 address.

/** A connection reaches a reserved port only while the packet filter is being repaired. */
const RESERVED: PortTraffic = {
  connected: client => void client.resetAndDestroy(),
  bound: () => undefined,
}

export class PortHolder {
  readonly #reserved: BoundPorts
  readonly #relay: PortRelay
  readonly #listeners: () => NodeListeners
  #relayed: readonly PortBinding[] = []

  /** @param listeners the daemon's own listeners, which may open after the published ports */
  constructor(sockets: PortSockets, relay: PortRelay, listeners: () => NodeListeners = () => ({})) {
    this.#listeners = listeners
    this.#reserved = new BoundPorts(sockets, () => RESERVED)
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
    const own: PortBinding[] = []
    const relayed: PortBinding[] = []
    for (const port of ports) {
      const { protocol, published, hostIp } = port
      // Node.js has no SCTP sockets, and SCTP port conflicts are rare.
      if (rejected.has(portName(port)) || protocol === 'sctp') continue
      // The agent's DNS server already listens on this port.
      if (published === DNS_PORT && hostIp === '') {
        if (isRelayed(port))
          rejected.set(portName(port), "the port is in use by Skein's DNS server")
        continue
      }
      const owner = isRelayed(port) ? relayed : own
      owner.push({ protocol, published, hostIp, isIpv6: false })
      if (hostIp === '') relayed.push({ protocol, published, hostIp, isIpv6: true })
    }
    return new Map([...rejected, ...(await this.#bind(own, relayed))])
  }

  async #bind(
    own: readonly PortBinding[],
    relayed: readonly PortBinding[],
  ): Promise<ReadonlyMap<string, string>> {
    // The relay must first release a port that no longer uses the PROXY protocol.
    const names = new Set(relayed.map(bindingName))
    const kept = this.#relayed.filter(each => each.isIpv6 || names.has(bindingName(each)))
    if (kept.length < this.#relayed.length) await this.#relay.bind(kept)
    const rejected = await this.#reserved.bind(own)
    this.#relayed = relayed.filter(each => !rejected.has(portName(each)))
    return new Map([...rejected, ...(await this.#relay.bind(this.#relayed))])
  }

  /** Sets the ports that use the PROXY protocol, and their current backends. */
  serve(ports: readonly RelayedPort[]): void {
    this.#relay.serve(ports)
  }

  /** Closes relayed connections to addresses that no longer belong to a task. */
  gone(addresses: ReadonlySet<string>): void {
    this.#relay.gone(addresses)
  }

  async stop(): Promise<void> {
    await this.#reserved.bind([])
    await this.#relay.stop()
  }
}

/**
 * Binds the plan's published ports, and removes from the plan any port that is in use by another
 * process. A port that is leaving host mode stays, so that the mesh serves it before the old task
 * stops: Skein's rules precede the engine's.
 * @returns `kept`: a problem for each removed port
 */
export async function holdPorts(
  holder: PortHolder,
  nodeName: string,
  plan: DataPlanePlan,
  hostPorts: readonly Port[] = [],
): Promise<{ readonly plan: DataPlanePlan; readonly kept: readonly NetworkProblem[] }> {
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
  const kept = ports.flatMap(port =>
    [portName(port), `[::]:${portName(port)}`]
      .filter(name => rejected.has(name))
      .map(name => ({
        message: `published port ${name} is unavailable on node ${nodeName}: ${rejected.get(name)}; free the port on that node or publish a different port`,
        port: `${port.published}/${port.protocol}`,
        hostIp: port.hostIp,
      })),
  )
  return { plan: { ...plan, networks }, kept }
}
