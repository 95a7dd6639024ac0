import type { Clock } from '../../../runtime/clock.ts'
import { readDevices, readIpv6Routes, readRoutes } from './apply.ts'
import type { Commands } from '../../tools/commands.ts'
import { hostRoutes, underlayMtu } from './host.ts'

/** Information about a host's network, which the managers use to choose subnets and MTUs. */
export interface HostNetworkFacts {
  /** MTU of the data path device, in bytes. */
  readonly underlayMtu: number
  /** IPv4 and IPv6 CIDRs that overlays must not overlap. */
  readonly hostRoutes: readonly string[]
  /** The same for routing tables other than the main one. */
  readonly policyRoutes: readonly string[]
}

/** Tailscale has a route for each device. The largest routes are kept. */
const POLICY_ROUTES_MAX = 256

/**
 * Reads the host network information for the node's description.
 * @param address the node's data-path address
 * @throws StatusError FailedPrecondition if no device has the address, or another code if a tool
 * fails
 */
export async function readHostFacts(
  commands: Commands,
  address: string,
): Promise<HostNetworkFacts> {
  const devices = await readDevices(commands)
  const routes = await readHostRoutes(commands)
  return { underlayMtu: underlayMtu(devices, address), ...routes }
}

/** Returns the IPv4 and IPv6 CIDRs that the host routes, excluding Skein's own. */
export async function readHostRoutes(
  commands: Commands,
): Promise<Omit<HostNetworkFacts, 'underlayMtu'>> {
  const routes = [
    ...hostRoutes(await readRoutes(commands)),
    ...hostRoutes(await readIpv6Routes(commands)),
  ]
  const main = new Set(routes.flatMap(({ table, destination }) => (table ? [] : destination)))
  const others = new Set(routes.map(({ destination }) => destination).filter(it => !main.has(it)))
  const prefixOf = (cidr: string): number => Number(cidr.split('/')[1])
  const largestFirst = [...others].sort().sort((a, b) => prefixOf(a) - prefixOf(b))
  return { hostRoutes: [...main].sort(), policyRoutes: largestFirst.slice(0, POLICY_ROUTES_MAX) }
}

/**
 * How long the host network information is cached while the host's addresses are unchanged, unless
 * the kernel's stamp shows that it is still current. Reading it spawns two processes.
 */
const CACHE_TTL_MS = 20_000

/**
 * Caches the host network information until the host's addresses change or the cache expires.
 */
export class HostFactsReader {
  readonly #commands: Commands
  readonly #clock: Clock
  readonly #addresses: () => string
  #last:
    | { readonly facts: HostNetworkFacts; readonly mark: string; readonly readMs: number }
    | undefined
  #stamp: string | undefined

  /**
   * @param addresses returns a string that changes whenever the devices or their addresses change;
   * must be cheap to call
   */
  constructor(commands: Commands, clock: Clock, addresses: () => string) {
    this.#commands = commands
    this.#clock = clock
    this.#addresses = addresses
  }

  /**
   * Returns the host network information, from the cache if possible.
   * @throws the same errors as readHostFacts()
   */
  async read(address: string): Promise<HostNetworkFacts> {
    const mark = `${address} ${this.#addresses()}`
    const readMs = this.#clock.monotonic()
    const last = this.#last
    const stamp = this.#commands.stamp?.('devices')
    const isCurrent = stamp !== undefined && stamp === this.#stamp
    if (last?.mark === mark && (isCurrent || readMs - last.readMs < CACHE_TTL_MS)) return last.facts
    const facts = await readHostFacts(this.#commands, address)
    this.#last = { facts, mark, readMs }
    this.#stamp = stamp
    return facts
  }
}
