import type { NetworkSpecInit } from '../../../proto/index.ts'
import { isObjectName } from '../../kinds/names.ts'
import { cidrOf, formatCidr, ipToNumber } from '../../net/ip.ts'
import { byFamily } from '../../net/subnets.ts'
import { checkNetwork } from '../reader/check.ts'
import { IPAM, NETWORK, SUBNET } from '../keys.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { type DeclaredObject, STACK_LABEL } from '../stack.ts'
import { warnAboutExternalSettings, readIdentity } from './identity.ts'
import { usedKeys } from './used-keys.ts'
import { HOST_BINDING_OPTION, optionSupport } from '../../net/driver-options.ts'

/** Maximum prefix length of a subnet. */
const PREFIX_MAX = 29
/**
 * Drivers that are mapped to the overlay driver. In a cluster, even a network declared as a bridge
 * network spans all nodes.
 */
const OVERLAY_DRIVERS: readonly string[] = ['', 'overlay', 'bridge', 'default']
/** Drivers that connect containers to the network of their host. */
const HOST_NETWORK_DRIVERS: readonly string[] = ['macvlan', 'ipvlan']

/** The network for services that do not specify `networks:`. */
export const DEFAULT_NETWORK = 'default'

/**
 * Reads the top-level `networks:` section. The `default` network is added if the file does not
 * declare it.
 */
export function readNetworks(
  reader: ComposeReader | undefined,
  stack: string,
  services: ComposeReader | undefined,
): ReadonlyMap<string, DeclaredObject<NetworkSpecInit>> {
  const used = usedKeys(services, 'networks')
  const modes = (services?.entries() ?? []).flatMap(
    ([, service]) => networkOfMode(service.peek('network_mode')?.text() ?? '') ?? [],
  )
  const isUsed = (key: string, name: string): boolean =>
    used.has(key) || key === DEFAULT_NETWORK || modes.includes(name)
  const networks = new Map<string, DeclaredObject<NetworkSpecInit>>()
  for (const [key, value] of reader?.entries() ?? [])
    networks.set(key, readNetwork(key, value, stack, isUsed))
  if (!networks.has(DEFAULT_NETWORK))
    networks.set(DEFAULT_NETWORK, plainNetwork(`${stack}_${DEFAULT_NETWORK}`, stack))
  for (const name of modes)
    if (keyOf(name, networks) === undefined) networks.set(name, { name, external: true })
  return networks
}

/**
 * Returns the network that `network_mode: NAME` refers to, or undefined for built-in modes such as
 * `host`.
 */
export function networkOfMode(mode: string): string | undefined {
  return /^(?:host|none|bridge|default|(?:service|container):.*)?$/.test(mode) ? undefined : mode
}

/** Given a network's name in the cluster, returns its key in the compose file. */
export function keyOf(
  name: string,
  networks: ReadonlyMap<string, DeclaredObject<unknown>>,
): string | undefined {
  return [...networks].find(([, network]) => network.name === name)?.[0]
}

function plainNetwork(name: string, stack: string): DeclaredObject<NetworkSpecInit> {
  const annotations = { name, labels: { [STACK_LABEL]: stack } }
  return { name, external: false, spec: { annotations, driver: 'overlay' } }
}

function readNetwork(
  key: string,
  reader: ComposeReader,
  stack: string,
  isUsedAs: (key: string, name: string) => boolean,
): DeclaredObject<NetworkSpecInit> {
  reader.only(NETWORK)
  const { name, external } = readIdentity('network', key, reader, stack)
  const isUsed = isUsedAs(key, name)
  if (external) {
    if (isUsed) rejectRestrictions(reader)
    warnAboutExternalSettings(reader)
    return { name, external }
  }
  const driver = reader.get('driver')?.text() ?? ''
  if (driver === 'host' || driver === 'none') return { name: driver, external: true }
  // Report an unsupported driver only if the network is in use. Compose files often still declare
  // such networks for services that have been commented out.
  if (HOST_NETWORK_DRIVERS.includes(driver) && isUsed)
    reader.reportError(
      `${driver} networks must be configured per host: set the parent and subnet on each node with "docker network create --config-only CONFIG", create the network with "skein network create --driver ${driver} --scope swarm --config-from CONFIG NETWORK", and declare it as external`,
    )
  else if (!OVERLAY_DRIVERS.includes(driver) && isUsed)
    reader
      .get('driver')
      ?.reportError(
        `network plugins are not supported, and an overlay network would not enforce the rules of ${driver}; remove the driver to use an overlay network`,
      )
  const options = isUsed ? driverOptions(reader) : {}
  const encrypted = Object.hasOwn(options, 'encrypted') && options['encrypted'] !== 'false'
  // Keep `encrypted: false`, because the cluster may encrypt by default.
  if (options['encrypted'] !== 'false') delete options['encrypted']
  const spec: NetworkSpecInit = {
    // If the name is not a valid object name, mark the network as a bridge, because Docker Engine
    // accepts any name for a bridge network.
    ...(!isObjectName(name) && { askedDriver: 'bridge' }),
    annotations: { name, labels: { ...reader.get('labels')?.record(), [STACK_LABEL]: stack } },
    driver: 'overlay',
    internal: reader.get('internal')?.boolean() ?? false,
    attachable: reader.get('attachable')?.boolean() ?? false,
    encrypted,
    ipv6: reader.get('enable_ipv6')?.boolean() ?? false,
    ...byFamily(readIpam(reader.get('ipam'))),
    driverOptions: options,
  }
  if (reader.get('enable_ipv4')?.boolean() === false)
    reader.reportError('IPv4 cannot be disabled on a cluster network')
  checkNetwork(spec, reader)
  return { name, external, spec }
}

/** Returns the options that have an effect on a cluster network. */
function driverOptions(network: ComposeReader): Record<string, string> {
  const reader = network.get('driver_opts')
  const isInternal = network.get('internal')?.boolean() ?? false
  const options = { ...reader?.record() }
  for (const [name, value] of Object.entries(options)) {
    const support = optionSupport(name, value, isInternal)
    if (support.kind === 'honoured') continue
    if (support.kind === 'rejected') reader?.reportError(`${name}: ${support.why}`)
    else reader?.remark(`${name} is ignored because it only applies to single-host networks`)
    delete options[name]
  }
  return options
}

/** A deploy cannot change an external network, so the file must not seem to restrict it. */
function rejectRestrictions(network: ComposeReader): void {
  const problem =
    'cannot be set on an external network; set it where the network is created, and remove it here'
  const [internal, options] = [network.get('internal'), network.get('driver_opts')]
  if (internal?.boolean()) internal.reportError(problem)
  for (const [name, value] of Object.entries(options?.record() ?? {})) {
    const isRestriction =
      name === HOST_BINDING_OPTION ||
      (name === 'encrypted' && value !== 'false') ||
      optionSupport(name, value, false).kind === 'rejected'
    if (isRestriction) options?.reportError(`${name} ${problem}`)
  }
}

function readIpam(reader: ComposeReader | undefined): NonNullable<NetworkSpecInit['ipam']> {
  if (reader === undefined) return []
  reader.only(IPAM)
  const driver = reader.get('driver')
  if (driver !== undefined && driver.text() !== 'default')
    driver.remark('ignored because the cluster assigns IP addresses')
  return (reader.get('config')?.items() ?? []).flatMap(item => {
    const written = item.only(SUBNET).given('subnet')
    if (written === undefined) {
      item.warn('ignored because it does not specify a subnet')
      return []
    }
    const subnet = subnetOf(written)
    if (subnet === undefined) return []
    return {
      subnet,
      gateway: item.get('gateway')?.text() ?? '',
      range: item.get('ip_range')?.text() ?? '',
      reserved: item.get('aux_addresses')?.record() ?? {},
    }
  })
}

/**
 * Normalizes a subnet to its network address, for example 10.1.0.5/24 to 10.1.0.0/24. Returns
 * undefined if the subnet is too small for a cluster.
 */
function subnetOf(reader: ComposeReader): string | undefined {
  const text = reader.text()
  const [, address = '', prefix = ''] = /^([\d.]+)\/(\d+)$/.exec(text) ?? []
  if (address === '' || Number(prefix) > 32) return text
  if (Number(prefix) > PREFIX_MAX) {
    reader.warn(
      'ignored because the subnet is too small (each node, service and task needs an address); the cluster will choose a subnet',
    )
    return undefined
  }
  const whole = reader.tried(() => formatCidr(cidrOf(ipToNumber(address), Number(prefix))))
  if (whole !== text) reader.remark(`normalized to ${whole}`)
  return whole
}
