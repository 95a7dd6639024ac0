import { StatusError } from '../../../runtime/errors.ts'
import { BRIDGE_FILTER } from './bridge-filter.ts'
import type { Commands } from '../../tools/commands.ts'
import { type KernelChanges, type BatchCommand } from './diff.ts'
import {
  parseAddresses,
  parseFdb,
  parseMarkRules,
  parseNeighbours,
  parseManagedRoutes,
  parseRoutes,
  parseSysctls,
  ROUTE_PROTOCOL,
  type KernelState,
  type KernelRoute,
} from './kernel.ts'
import { readLinks } from './links.ts'
import type { NetworkPlan } from '../plan/plan.ts'
import { show, showInNewProcess } from './show.ts'
import { type Sysctl, desiredSysctls } from './sysctls.ts'

/**
 * If a device is removed while routes are being listed, `ip` prints the device's index instead of
 * its name. The device's routes no longer exist and must not be treated as host routes, or they
 * would block the subnet of a network that was just removed.
 */
const REMOVED_DEVICE = /^if\d+$/
/** Matches IPv6 link-local and multicast addresses. */
const LOCAL_IPV6 = /^(fe[89ab]|ff)/
const READ_TIMEOUT_MS = 5_000
const RULES = 'rule show'
const NEIGHBOURS = 'neigh show nud permanent'
/** Lists the routes that the agent added. */
const OWN_ROUTES = `route show table all proto ${ROUTE_PROTOCOL}`

const WRITE_TIMEOUT_MS = 20_000

/**
 * A change that the kernel rejected. `networkId` is empty if the change is not specific to a
 * network.
 */
export interface ApplyFailure {
  readonly networkId: string
  readonly message: string
}

export type Devices = Pick<KernelState, 'links' | 'addresses'>

/** @throws StatusError when the tool is missing, hangs or fails */
export async function readDevices(commands: Commands): Promise<Devices> {
  const links = await readLinks(commands)
  const [addresses = ''] = await show(commands, 'ip', ['addr show'])
  return { links, addresses: parseAddresses(addresses) }
}

/**
 * Reads the kernel state that the diff needs. If there are no networks, only devices and rules are
 * read.
 * @param devices the devices, if the caller has just read them
 * @throws StatusError if a tool is missing, hangs or fails
 */
export async function readKernel(
  commands: Commands,
  networks: readonly NetworkPlan[],
  devices?: Devices,
): Promise<KernelState> {
  const { links, addresses } = devices ?? (await readDevices(commands))
  if (networks.length === 0) {
    const [rules = ''] = await show(commands, 'ip', [RULES])
    return {
      links,
      addresses,
      ipv6Addresses: new Map(),
      fdb: new Map(),
      neighbours: new Map(),
      routes: [],
      markRules: parseMarkRules(rules),
      sysctls: new Map(),
    }
  }
  const keys = [...desiredSysctls(networks).map(({ key }) => key), BRIDGE_FILTER]
  const hasIpv6 = networks.some(({ ipv6 }) => ipv6 !== undefined)
  const [
    [rules = '', neighbours = '', routes = ''],
    [ipv6Addresses = '', ipv6Neighbours = ''],
    [fdb = ''],
    sysctls,
  ] = await Promise.all([
    show(commands, 'ip', [RULES, NEIGHBOURS, OWN_ROUTES]),
    hasIpv6 ? show(commands, 'ip', ['addr show', NEIGHBOURS], '-6') : [],
    show(commands, 'bridge', ['fdb show']),
    // With -e, sysctl ignores missing keys. A bridge that does not exist yet has no keys.
    commands.run(['sysctl', '-e', ...keys], undefined, READ_TIMEOUT_MS),
  ])
  if (sysctls.code !== 0)
    throw new StatusError('Internal', `sysctl failed: ${sysctls.stderr.trim().slice(0, 300)}`)
  return {
    links,
    addresses,
    ipv6Addresses: parseAddresses(ipv6Addresses, 'inet6'),
    fdb: parseFdb(fdb),
    neighbours: parseNeighbours(neighbours, ipv6Neighbours),
    routes: parseManagedRoutes(routes),
    markRules: parseMarkRules(rules),
    sysctls: parseSysctls(sysctls.stdout),
  }
}

/** IPv4 routes of all tables. @throws StatusError when the tool is missing, hangs or fails */
export async function readRoutes(commands: Commands): Promise<KernelRoute[]> {
  const list = async (): Promise<KernelRoute[]> =>
    parseRoutes(await showInNewProcess(commands, 'ip', 'route show table all'))
  const routes = await list()
  return routes.some(({ device }) => REMOVED_DEVICE.test(device)) ? list() : routes
}

/**
 * Returns the IPv6 routes, excluding the link-local routes that every device has. Empty if the
 * command fails because the kernel has no IPv6 support.
 */
export async function readIpv6Routes(commands: Commands): Promise<KernelRoute[]> {
  const listing = await showInNewProcess(commands, 'ip', 'route show table all', '-6').catch(
    () => '',
  )
  const routes = parseRoutes(listing, '/128')
  return routes.filter(
    ({ destination, device }) => !LOCAL_IPV6.test(destination) && !REMOVED_DEVICE.test(device),
  )
}

/**
 * Applies the changes. A failed change does not stop the others.
 * @throws StatusError when a tool is missing or hangs
 */
export async function applyKernel(
  commands: Commands,
  changes: KernelChanges,
): Promise<ApplyFailure[]> {
  const first = changes.sysctls.filter(({ isFirst }) => isFirst === true)
  const last = changes.sysctls.filter(({ isFirst }) => isFirst !== true)
  return [
    ...(await setAll(commands, first)),
    ...(await batch(commands, 'ip', changes.ip)),
    ...(await batch(commands, 'bridge', changes.bridge)),
    ...(await setAll(commands, last)),
  ]
}

/** Runs one process for each network, so that a failure can be attributed to it. */
async function setAll(commands: Commands, settings: readonly Sysctl[]): Promise<ApplyFailure[]> {
  const failures: ApplyFailure[] = []
  for (const [networkId, own] of Map.groupBy(settings, ({ networkId }) => networkId)) {
    const argv = ['sysctl', '-q', '-w', ...own.map(({ key, value }) => `${key}=${value}`)]
    const { code, stderr } = await commands.run(argv, undefined, WRITE_TIMEOUT_MS)
    if (code !== 0) failures.push({ networkId, message: stderr.trim().replaceAll('\n', '; ') })
  }
  return failures
}

/**
 * Runs a batch of commands with -force, because the tool would otherwise stop at the first error.
 */
async function batch(
  commands: Commands,
  tool: 'ip' | 'bridge',
  lines: readonly BatchCommand[],
): Promise<ApplyFailure[]> {
  if (lines.length === 0) return []
  const input = lines.map(line => `${line.text}\n`).join('')
  const { code, stderr } = await commands.run(
    [tool, '-force', '-batch', '-'],
    input,
    WRITE_TIMEOUT_MS,
  )
  return code === 0 ? [] : batchFailures(tool, lines, stderr)
}

/**
 * Parses the errors of a batch: the tools print the kernel's message, then
 * `Command failed -:<line>`.
 */
export function batchFailures(
  tool: string,
  lines: readonly BatchCommand[],
  stderr: string,
): ApplyFailure[] {
  const failures: ApplyFailure[] = []
  let output: string[] = []
  for (const text of stderr.split('\n')) {
    const number = /^Command failed -:(\d+)/.exec(text)?.[1]
    if (number === undefined) {
      if (text.trim() !== '') output.push(text.trim())
      continue
    }
    const line = lines[Number(number) - 1]
    const reason = output.join(' ') || 'failed'
    failures.push({
      networkId: line?.networkId ?? '',
      message: `${tool} ${line?.text ?? ''}: ${reason}`,
    })
    output = []
  }
  if (failures.length === 0)
    failures.push({ networkId: '', message: `${tool} -batch: ${output.join(' ').slice(0, 300)}` })
  return failures
}
