import type Dockerode from 'dockerode'
import type { Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { TASK_ID } from '../executor/docker/labels.ts'
import { isIpv6Text } from '../../services/net/ipv6.ts'
import { statusOf } from '../volumes/engine-volumes.ts'
import type { NetworkPlan } from './plan/plan.ts'
import { occupiedSubnets, type SubnetPlan } from './plan/subnets.ts'
import { NETWORK_ID_LABEL } from '../../services/net/label.ts'

// Manages the Docker Engine network for an overlay, which is a plain bridge network on top of the
// agent's bridge. Its IP range contains only the gateway, so addresses are always assigned by the
// managers and never by the engine.

export const VNI_LABEL = 'io.skein.vni'
const BRIDGE_OPTION = 'com.docker.network.bridge.name'
const GATEWAY_MODE_OPTION = 'com.docker.network.bridge.gateway_mode_ipv4'
const MTU_OPTION = 'com.docker.network.driver.mtu'
const CALL_TIMEOUT_MS = 30_000

/** The engine network fields that the agent compares with its plan. */
export interface EngineNetwork {
  readonly id: string
  readonly name: string
  readonly internal: boolean
  readonly options: Readonly<Record<string, string>>
  readonly labels: Readonly<Record<string, string>>
  readonly subnet: string
  readonly gateway: string
  readonly range: string
  /** Empty if the network is IPv4 only. */
  readonly ipv6Subnet: string
  readonly ipv6Gateway: string
}

/** The Docker Engine calls that the network code needs. */
export interface NetworkEngine {
  list(): Promise<readonly EngineNetwork[]>
  /** Number of running containers on the network. */
  users(id: string): Promise<number>
  /** @returns the id of the new network */
  create(options: Dockerode.NetworkCreateOptions): Promise<string>
  remove(id: string): Promise<void>
  /** Returns the host PID of a task's container, or undefined if the container is not running. */
  processOf(taskId: string): Promise<number | undefined>
}

/** @throws the errors of dockerode, or StatusError DeadlineExceeded */
export function dockerNetworkEngine(docker: Dockerode, clock: Clock): NetworkEngine {
  const limited = <T>(what: string, work: Promise<T>): Promise<T> =>
    withTimeout(clock, CALL_TIMEOUT_MS, `engine: ${what}`, work)
  return {
    list: async () => (await limited('list networks', docker.listNetworks())).map(engineNetwork),
    users: async id => {
      const info = await limited('inspect network', docker.getNetwork(id).inspect())
      return Object.keys(info.Containers ?? {}).length
    },
    create: async options => {
      const create = async (given: Dockerode.NetworkCreateOptions): Promise<string> =>
        (await limited(`create network ${given.Name}`, docker.createNetwork(given))).id
      try {
        return await create(options)
      } catch (error) {
        // Docker Engine 27 supports the gateway mode option but rejects this value. Its firewall
        // rules already allow the traffic that this mode would permit.
        if (!messageOf(error).includes('unknown gateway mode')) throw error
        const { [GATEWAY_MODE_OPTION]: _, ...others } = options.Options ?? {}
        return create({ ...options, Options: others })
      }
    },
    remove: async id => {
      await limited('remove network', docker.getNetwork(id).remove())
    },
    processOf: async taskId => {
      const filters = { label: [`${TASK_ID}=${taskId}`], status: ['running'] }
      const [container] = await limited('list containers', docker.listContainers({ filters }))
      if (container === undefined) return undefined
      const info = await limited('inspect container', docker.getContainer(container.Id).inspect())
      return info.State.Pid > 0 ? info.State.Pid : undefined
    },
  }
}

function engineNetwork(info: Dockerode.NetworkInspectInfo): EngineNetwork {
  const configs = info.IPAM?.Config ?? []
  const ipam = configs.find(({ Subnet: subnet = '' }) => !isIpv6Text(subnet))
  const ipv6 = info.EnableIPv6 && configs.find(({ Subnet: subnet = '' }) => isIpv6Text(subnet))
  return {
    id: info.Id,
    name: info.Name,
    internal: info.Internal,
    options: info.Options ?? {},
    labels: info.Labels ?? {},
    subnet: ipam?.Subnet ?? '',
    gateway: ipam?.Gateway ?? '',
    range: ipam?.IPRange ?? '',
    ipv6Subnet: (ipv6 && ipv6.Subnet) || '',
    ipv6Gateway: (ipv6 && ipv6.Gateway) || '',
  }
}

/** Builds the request body for POST /networks/create. */
export function engineNetworkOptions(
  network: NetworkPlan,
  { subnet, gateway, bridge }: SubnetPlan,
  name: string,
): Dockerode.NetworkCreateOptions {
  const { ipv6 } = network
  const isMain = bridge === network.bridge
  const ranges = [{ Subnet: subnet, Gateway: gateway, IPRange: `${gateway}/32` }]
  if (ipv6)
    ranges.push({ Subnet: ipv6.subnet, Gateway: ipv6.gateway, IPRange: `${ipv6.gateway}/128` })
  return {
    Name: name,
    Driver: 'bridge',
    CheckDuplicate: true,
    Internal: network.internal,
    EnableIPv6: ipv6 !== undefined,
    Options: {
      [BRIDGE_OPTION]: bridge,
      [MTU_OPTION]: String(network.mtu),
      'com.docker.network.bridge.enable_icc': 'true',
      // Enable masquerading only for the main subnet. The engine's masquerade rule matches the
      // configured bridge name. Additional subnets use an alternative interface name, which
      // firewall rules never match, so their rule would also masquerade traffic within the overlay.
      'com.docker.network.bridge.enable_ip_masquerade': String(isMain),
      // Prevents the engine from replacing the bridge's primary address.
      ...(isMain ? {} : { 'com.docker.network.bridge.inhibit_ipv4': 'true' }),
      // Without this mode, Docker Engine 28 and later drops packets from other hosts. Older
      // versions ignore the value. Skein's forward chain protects the containers instead.
      [GATEWAY_MODE_OPTION]: 'nat-unprotected',
    },
    IPAM: { Config: ranges },
    Labels: { [NETWORK_ID_LABEL]: network.id, [VNI_LABEL]: String(network.vni) },
  }
}

/**
 * Describes how an engine network differs from the plan, such as `gateway 10.0.0.1 instead of
 * 10.0.0.254`. Returns undefined if they match.
 */
export function engineNetworkDrift(
  have: EngineNetwork,
  want: NetworkPlan,
  { subnet, gateway, bridge }: SubnetPlan,
): string | undefined {
  const facts: readonly (readonly [string, string, string])[] = [
    ['bridge', have.options[BRIDGE_OPTION] ?? '', bridge],
    ['subnet', have.subnet, subnet],
    ['gateway', have.gateway, gateway],
    ['range', have.range, `${gateway}/32`],
    // Encryption lowers the MTU of a network that has containers (see containers/mtu.ts).
    ['MTU', have.options[MTU_OPTION] ?? '', String(Math.max(want.mtu, mtuOf(have)))],
    ['internal', String(have.internal), String(want.internal)],
    ['IPv6 subnet', have.ipv6Subnet, want.ipv6?.subnet ?? ''],
    ['IPv6 gateway', have.ipv6Gateway, want.ipv6?.gateway ?? ''],
  ]
  const wrong = facts.filter(([, is, should]) => is !== should)
  if (wrong.length === 0) return undefined
  return wrong
    .map(([what, is, should]) => `${what} ${is || 'none'} instead of ${should || 'none'}`)
    .join(', ')
}

/** Whether the engine gives the network's containers a larger MTU than the network has. */
export function isOversized(present: readonly EngineNetwork[], { id, mtu }: NetworkPlan): boolean {
  return present.some(have => have.labels[NETWORK_ID_LABEL] === id && mtuOf(have) > mtu)
}

function mtuOf({ options }: EngineNetwork): number {
  return Number(options[MTU_OPTION]) || 0
}

/**
 * Prefix that makes a network name sort before user-defined names. Engines that do not support
 * gateway priorities use the first network for the default route.
 */
export const INGRESS_PREFIX = '0.'

/**
 * Returns the engine network's name: the overlay's name, plus part of its ID if that name is
 * already in use. For an additional subnet, the subnet is appended as well. The ingress network's
 * name sorts first so that it provides the default route. This matters because a UDP server bound
 * to all addresses replies over the default route, and clients only accept replies from the address
 * that they contacted.
 */
export function engineNetworkName(
  network: NetworkPlan,
  { bridge, subnet }: SubnetPlan,
  taken: ReadonlySet<string>,
): string {
  // Replace characters that the engine allows in a network name but that are unsafe in a URL path.
  const own = network.name.replace(/[^\w.-]/g, '_')
  const first = network.ingress === undefined ? own : INGRESS_PREFIX + own
  const name = bridge === network.bridge ? first : `${first}.${subnet.split('/')[0]}`
  return taken.has(name) ? `${name}.${network.id.slice(0, 8)}` : name
}

/**
 * Removes the engine networks of overlays that are no longer on this node, and of subnets that have
 * no local task. Networks with running containers are left in place.
 * @param present networks that the engine listed
 * @param wantedIds IDs of this node's overlays
 * @param networks plans of these overlays
 * @returns `heldVnis`: VNIs of networks that could not be removed; `removed`: IDs of removed
 * networks
 */
export async function removeStaleEngineNetworks(
  engine: NetworkEngine,
  present: readonly EngineNetwork[],
  wantedIds: ReadonlySet<string>,
  networks: readonly NetworkPlan[] = [],
): Promise<{ readonly heldVnis: ReadonlySet<number>; readonly removed: ReadonlySet<string> }> {
  const heldVnis = new Set<number>()
  const removed = new Set<string>()
  const planned = new Map(networks.map(network => [network.id, network]))
  const isWanted = (id: string, subnet: string): boolean => {
    const network = planned.get(id)
    if (network === undefined) return wantedIds.has(id)
    return occupiedSubnets(network).some(each => each.subnet === subnet)
  }
  for (const have of present) {
    const id = have.labels[NETWORK_ID_LABEL]
    if (id === undefined || isWanted(id, have.subnet)) continue
    try {
      await engine.remove(have.id)
      removed.add(have.id)
    } catch (error) {
      // If removal fails, it is usually because containers are still stopping. The next
      // reconciliation pass retries.
      if (statusOf(error) === 404) removed.add(have.id)
      else heldVnis.add(Number(have.labels[VNI_LABEL]))
    }
  }
  return { heldVnis, removed }
}

export interface EnsuredNetworks {
  /** Engine network names, by network ID and then by subnet. */
  readonly names: ReadonlyMap<string, ReadonlyMap<string, string>>
  readonly failures: ReadonlyMap<string, StatusError>
  /** Number of networks created. */
  readonly made: number
}

/**
 * Creates the missing engine networks, one for each subnet of an overlay. The bridges must exist
 * and have their addresses.
 * @param present networks that the engine has
 */
export async function ensureEngineNetworks(
  engine: NetworkEngine,
  present: readonly EngineNetwork[],
  networks: readonly NetworkPlan[],
): Promise<EnsuredNetworks> {
  const names = new Map<string, ReadonlyMap<string, string>>()
  const failures = new Map<string, StatusError>()
  const created: string[] = []
  for (const network of networks) {
    const own = new Map<string, string>()
    names.set(network.id, own)
    try {
      for (const subnet of occupiedSubnets(network))
        own.set(subnet.subnet, await ensureOne(engine, network, subnet, present, created))
    } catch (error) {
      const code = error instanceof StatusError ? error.code : 'Unavailable'
      const message = `network ${network.name}: failed to create it in Docker Engine: ${messageOf(error)}`
      failures.set(network.id, new StatusError(code, message, { cause: error }))
    }
  }
  return { names, failures, made: created.length }
}

/**
 * @param created names of the networks created in this pass, so that they are not chosen again
 * @returns the name of the engine network
 */
async function ensureOne(
  engine: NetworkEngine,
  network: NetworkPlan,
  subnet: SubnetPlan,
  present: readonly EngineNetwork[],
  created: string[],
): Promise<string> {
  const others = occupiedSubnets(network).filter(each => each !== subnet)
  const own = present.filter(
    have =>
      have.labels[NETWORK_ID_LABEL] === network.id &&
      !others.some(each => each.subnet === have.subnet),
  )
  const good = own.find(have => engineNetworkDrift(have, network, subnet) === undefined)
  if (good !== undefined) return good.name
  for (const have of own) {
    if ((await engine.users(have.id)) > 0)
      throw new StatusError(
        'FailedPrecondition',
        `the existing engine network ${have.name} has ${engineNetworkDrift(have, network, subnet)} and is in use; it will be recreated after its last container is removed`,
      )
    await engine.remove(have.id)
  }
  const names = present.filter(have => !own.includes(have)).map(have => have.name)
  const name = engineNetworkName(network, subnet, new Set([...names, ...created]))
  await engine.create(engineNetworkOptions(network, subnet, name))
  created.push(name)
  return name
}
