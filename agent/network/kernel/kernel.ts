// Parses the kernel's network state from the JSON output of iproute2. Missing fields are tolerated,
// because the fields vary between versions. Output that is not a JSON array is treated as an error,
// never as an empty state.
import { asList, asObject, asString, type JsonObject } from '../../../runtime/json.ts'
import { StatusError } from '../../../runtime/errors.ts'

/** Routing protocol number of Skein's own routes. iproute2 has no name for it. */
export const ROUTE_PROTOCOL = '79'

export interface VxlanState {
  readonly vni: number
  readonly local: string
  readonly port: number
  readonly learning: boolean
  readonly ttl: number
  /** Device that the VXLAN device is bound to, or empty if it is unbound. */
  readonly device: string
}

/** A device's bridge port flags. */
export interface PortState {
  readonly learning: boolean
  readonly neighSuppress: boolean
  readonly hairpin: boolean
}

export interface LinkState {
  readonly name: string
  /** Alternative names of the device. */
  readonly alternativeNames: readonly string[]
  /** Link type, such as `bridge`. Known only for bridges and for Skein's devices. */
  readonly kind: string
  /** Free-form description of the device. */
  readonly alias: string
  readonly mac: string
  readonly up: boolean
  readonly mtu: number
  readonly master: string | undefined
  /** Whether a bridge passes its frames through iptables. */
  readonly nfCallIptables: boolean
  readonly vxlan: VxlanState | undefined
  readonly port: PortState | undefined
}

export type BridgePort = Pick<LinkState, 'name' | 'master' | 'port'>

export interface DeviceAddress {
  readonly address: string
  readonly prefix: number
}

/** Static forwarding entries of one device, excluding learned entries. */
export interface FdbState {
  /**
   * Maps each MAC address to the VXLAN device's remote nodes, such as `192.0.2.2` or `192.0.2.2 via
   * ovwg0`. Only the all-zero MAC address may map to several nodes.
   */
  readonly self: ReadonlyMap<string, readonly string[]>
  /** MAC addresses that the bridge forwards to this device. */
  readonly master: ReadonlySet<string>
  /** The addresses in `master` that the bridge does not move to a port that claims them. */
  readonly sticky: ReadonlySet<string>
}

export interface KernelRoute {
  /** The route's destination: a CIDR or `default`. */
  readonly destination: string
  readonly device: string
  /** Unset for the main table. */
  readonly table?: string
}

/** A route added by Skein, recognized by its protocol number. */
export interface ManagedRoute {
  /** `local`, `main`, or the table's number. */
  readonly table: string
  readonly destination: string
  readonly device: string
  /** Source address for connections that the host opens over this route. */
  readonly source: string
  readonly via: string
}

export interface KernelState {
  readonly links: ReadonlyMap<string, LinkState>
  /** IPv4 addresses by device. */
  readonly addresses: ReadonlyMap<string, readonly DeviceAddress[]>
  /** Static forwarding entries by device. */
  readonly fdb: ReadonlyMap<string, FdbState>
  /** IPv6 addresses by device, without link-local ones. Read only when a network has IPv6. */
  readonly ipv6Addresses: ReadonlyMap<string, readonly DeviceAddress[]>
  /**
   * Permanent neighbour entries: MAC addresses by device and IP address. IPv6 entries are only read
   * if a network has IPv6 enabled.
   */
  readonly neighbours: ReadonlyMap<string, ReadonlyMap<string, string>>
  readonly routes: readonly ManagedRoute[]
  /** The policy rules that match a packet mark. */
  readonly markRules: readonly string[]
  /** Values by key, such as `net.ipv4.conf.ovb1001.rp_filter`. */
  readonly sysctls: ReadonlyMap<string, string>
}

/**
 * Parses `ip -j link show`, with or without `-d`.
 * @throws StatusError Internal when `text` is not a JSON array of objects
 */
export function parseLinks(text: string): Map<string, LinkState> {
  const links = rows(text, 'ip link').map(parseLink)
  return new Map(links.map(link => [link.name, link]))
}

function parseLink(row: JsonObject): LinkState {
  const info = asObject(row['linkinfo'])
  const alias = asString(row['ifalias'])
  const recorded = parseVxlanAlias(alias)
  const kind = recorded ? 'vxlan' : asString(info['info_kind'])
  const data = asObject(info['info_data'])
  const slave = info['info_slave_kind'] === 'bridge' ? asObject(info['info_slave_data']) : undefined
  const master = asString(row['master'])
  return {
    // Some iproute2 versions print a veth device as name@peer if its peer is in the same namespace.
    name: asString(row['ifname']).split('@')[0] ?? '',
    alternativeNames: asList(row['altnames']).map(asString),
    kind,
    alias,
    mac: asString(row['address']),
    up: asList(row['flags']).includes('UP'),
    mtu: number(row['mtu']),
    master: master === '' ? undefined : master,
    nfCallIptables: kind === 'bridge' && number(data['nf_call_iptables']) === 1,
    vxlan: recorded ?? (kind === 'vxlan' ? parseVxlan(data) : undefined),
    port: slave && parsePort(slave),
  }
}

/**
 * Parses `bridge -j -d link show`, and returns the port flags by device.
 * @throws StatusError Internal
 */
export function parsePorts(text: string): BridgePort[] {
  // A network card with a built-in switch is listed a second time, without flags.
  const ports = rows(text, 'bridge link').filter(row => 'hairpin' in row)
  return ports.map(row => ({
    name: asString(row['ifname']),
    master: asString(row['master']),
    port: parsePort(row),
  }))
}

function parsePort(flags: JsonObject): PortState {
  return {
    learning: flags['learning'] === true,
    neighSuppress: flags['neigh_suppress'] === true,
    hairpin: flags['hairpin'] === true,
  }
}

/** Returns the alias that records the settings of one of Skein's VXLAN devices (see links.ts). */
export function vxlanAlias({ vni, local, port, ttl, device }: VxlanState): string {
  return `skein:id=${vni},local=${local},port=${port},ttl=${ttl},dev=${device}`
}

function parseVxlanAlias(alias: string): VxlanState | undefined {
  const match = /^skein:id=(\d+),local=(.*),port=(\d+),ttl=(\d+),dev=(.*)$/.exec(alias)
  if (!match) return undefined
  const [, vni, local = '', port, ttl, device = ''] = match
  return { vni: Number(vni), local, port: Number(port), learning: false, ttl: Number(ttl), device }
}

function parseVxlan(data: JsonObject): VxlanState {
  return {
    vni: number(data['id']),
    local: asString(data['local']),
    port: number(data['port']),
    learning: data['learning'] === true,
    ttl: number(data['ttl']),
    device: asString(data['link']),
  }
}

/**
 * Parses `ip -j -4 addr show`, or `-6` for `inet6`, without link-local addresses.
 * @throws StatusError Internal
 */
export function parseAddresses(
  text: string,
  family: 'inet' | 'inet6' = 'inet',
): Map<string, readonly DeviceAddress[]> {
  const addresses = new Map<string, readonly DeviceAddress[]>()
  for (const row of rows(text, 'ip addr')) {
    const found = asList(row['addr_info'])
      .map(asObject)
      .filter(info => info['family'] === family && info['scope'] !== 'link')
      .map(info => ({ address: asString(info['local']), prefix: number(info['prefixlen']) }))
    if (found.length > 0) addresses.set(asString(row['ifname']).split('@')[0] ?? '', found)
  }
  return addresses
}

/**
 * Parses the static entries of `bridge -j fdb show`.
 * @throws StatusError Internal
 */
export function parseFdb(text: string): Map<string, FdbState> {
  const fdb = new Map<
    string,
    { self: Map<string, string[]>; master: Set<string>; sticky: Set<string> }
  >()
  for (const row of rows(text, 'bridge fdb')) {
    const [device, mac, dst, state] = ['ifname', 'mac', 'dst', 'state'].map(key =>
      asString(row[key]),
    )
    if (!device || !mac) continue
    const own = fdb.get(device) ?? {
      self: new Map<string, string[]>(),
      master: new Set<string>(),
      sticky: new Set<string>(),
    }
    fdb.set(device, own)
    const via = asString(row['viaIf'])
    if (dst && (state === 'static' || state === 'permanent'))
      own.self.set(mac, [...(own.self.get(mac) ?? []), via === '' ? dst : `${dst} via ${via}`])
    else if (!dst && row['master'] !== undefined && state === 'static') own.master.add(mac)
    if (!dst && [row['flags']].flat().includes('sticky')) own.sticky.add(mac)
  }
  return fdb
}

/**
 * Parses the output of `bridge -j fdb show` and returns the learned entries of the bridge `master`,
 * as a map from MAC address to port.
 * @throws StatusError Internal
 */
export function parseLearned(text: string, master: string): Map<string, string> {
  const learned = new Map<string, string>()
  for (const row of rows(text, 'bridge fdb')) {
    const [mac, device, state] = ['mac', 'ifname', 'state'].map(key => asString(row[key]))
    if (!mac || !device || row['master'] !== master) continue
    if (state !== 'static' && state !== 'permanent') learned.set(mac, device)
  }
  return learned
}

/**
 * Parses the output of `ip -j neigh show nud permanent` for one or both address families.
 * @throws StatusError Internal
 */
export function parseNeighbours(
  ...texts: readonly string[]
): Map<string, ReadonlyMap<string, string>> {
  const neighbours = new Map<string, Map<string, string>>()
  for (const row of texts.flatMap(text => rows(text, 'ip neigh'))) {
    const device = asString(row['dev'])
    const address = asString(row['dst'])
    if (!asList(row['state']).includes('PERMANENT')) continue
    neighbours.getOrInsertComputed(device, () => new Map()).set(address, asString(row['lladdr']))
  }
  return neighbours
}

/**
 * Parses the output of `ip -j route show`.
 * @param whole the prefix length to append to single-address routes
 * @throws StatusError Internal
 */
export function parseRoutes(text: string, whole: '/32' | '/128' = '/32'): KernelRoute[] {
  return rows(text, 'ip route').flatMap(row => {
    const table = asString(row['table']) || 'main'
    // These entries do not lead to other hosts.
    if (table !== 'main' && !['', 'unicast'].includes(asString(row['type']))) return []
    const destination = asString(row['dst'])
    const bare = destination === 'default' || destination.includes('/')
    return {
      destination: bare ? destination : `${destination}${whole}`,
      device: asString(row['dev']),
      ...(table !== 'main' && { table }),
    }
  })
}

/**
 * Parses `ip -j -4 route show table all proto …`.
 * @throws StatusError Internal
 */
export function parseManagedRoutes(text: string): ManagedRoute[] {
  return rows(text, 'ip route').map(row => ({
    table: asString(row['table']) || 'main',
    destination: asString(row['dst']),
    device: asString(row['dev']),
    source: asString(row['prefsrc']),
    via: asString(row['gateway']),
  }))
}

/**
 * Parses the output of `ip -j -4 rule show` and returns the rules that match a firewall mark, in
 * the form `<priority> <mark>/<mask> <table>[ from <subnet>]`.
 * @throws StatusError Internal
 */
export function parseMarkRules(text: string): string[] {
  return rows(text, 'ip rule')
    .filter(row => row['fwmark'] !== undefined)
    .map(row => {
      const [mark, mask, table] = ['fwmark', 'fwmask', 'table'].map(key => asString(row[key]))
      const source = row['srclen'] ? ` from ${asString(row['src'])}/${Number(row['srclen'])}` : ''
      return `${number(row['priority'])} ${mark}/${mask} ${table}${source}`
    })
}

/** Parses the `key = value` lines of `sysctl key …`. */
export function parseSysctls(text: string): Map<string, string> {
  const values = new Map<string, string>()
  for (const line of text.split('\n')) {
    const [key, value] = line.split(' = ')
    if (key && value !== undefined) values.set(key.trim(), value.trim())
  }
  return values
}

function rows(text: string, what: string): JsonObject[] {
  // iproute2 prints nothing instead of [] for some empty lists.
  if (text.trim() === '') return []
  try {
    const parsed: unknown = JSON.parse(text)
    if (Array.isArray(parsed))
      return parsed.map(asObject).filter(row => Object.keys(row).length > 0)
  } catch (error) {
    throw new StatusError('Internal', `${what} did not print JSON: ${text.slice(0, 80)}`, {
      cause: error,
    })
  }
  throw new StatusError('Internal', `${what} did not print a JSON array: ${text.slice(0, 80)}`)
}

function number(value: unknown): number {
  return typeof value === 'number' ? value : 0
}
