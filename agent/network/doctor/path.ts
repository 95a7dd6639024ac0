import { make } from '../../../proto/codec.ts'
import { type PathAnswer, type PathHop, type PathQuestion, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { readDevices, readKernel } from '../kernel/apply.ts'
import { remoteOf } from '../kernel/diff.ts'
import { underlayMtu } from '../kernel/host.ts'
import { planNetworks, type RemoteEndpoint } from '../plan/plan.ts'
import { occupiedSubnets } from '../plan/subnets.ts'
import { hop, type PathContext } from './hop.ts'
import { ping, PING_BYTES } from './ping.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'
import { tunnelHops } from './tunnel-hops.ts'
import type { DoctorDeps, NetworkView } from './types.ts'
import { virtualHop } from './virtual-hop.ts'
import { parseLearned } from '../kernel/kernel.ts'
import { show } from '../kernel/show.ts'

// Traces the part of a packet's path that is on this node. Each hop is read from the kernel and
// compared with the plan.

const UNLISTED = 'this address is not in the endpoint table'

/**
 * Traces the outgoing path from a local task to an address on the network, then sends a real packet
 * from inside the task. For a request about incoming traffic, traces the path from the address to
 * the task instead.
 * @throws StatusError NotFound if the task is not on this node or not on the network, or another
 * code if the kernel state cannot be read
 */
export async function explainPath(
  deps: DoctorDeps,
  view: NetworkView,
  question: PathQuestion,
): Promise<PathAnswer> {
  const context = await contextOf(deps, view, question)
  return question.arrival
    ? arrival(context, question.address)
    : departure(context, question.address)
}

async function contextOf(
  deps: DoctorDeps,
  view: NetworkView,
  { networkId, taskId }: PathQuestion,
): Promise<PathContext> {
  const table = view.state.networks.get(networkId)
  const entry = table?.endpoints.find(
    each => each.taskId === taskId && each.nodeId === view.state.nodeId,
  )
  if (entry === undefined)
    throw new StatusError(
      'NotFound',
      `task ${taskId} not found on node ${deps.nodeName} in network ${table?.name ?? networkId}`,
    )
  const devices = await readDevices(deps.commands)
  const { networks, refused } = planNetworks(view.state, underlayMtu(devices, view.state.address))
  const plan = networks.find(({ id }) => id === networkId)
  const rejection = view.result?.refused.get(networkId) ?? refused.get(networkId)
  if (rejection !== undefined) throw rejection
  if (plan === undefined)
    throw new StatusError(
      'FailedPrecondition',
      `network ${table?.name} has no gateway address for node ${deps.nodeName} yet`,
    )
  const kernel = await readKernel(deps.commands, networks, devices)
  return { deps, view, plan, kernel, entry }
}

async function departure(context: PathContext, address: string): Promise<PathAnswer> {
  const { plan, view, entry } = context
  const hops = [await vethHop(context), bridgeHop(context), await policyHop(context)]
  const virtual = plan.virtual.find(service => service.address === address)
  const next = virtual === undefined ? [address] : [...virtual.backends]
  if (virtual !== undefined) hops.push(await virtualHop(context, virtual))
  for (const target of next) {
    const station = plan.stations.find(each => each.address === target)
    if (station !== undefined) hops.push(...(await hopsTo(context, station)))
    else if (!isHere(context, target)) hops.push(hop('neighbour', target, UNLISTED))
  }
  const packet = await packetHop(context, address)
  return make(v1.PathAnswer, {
    hops: [...hops, packet],
    next: next.filter(target => target !== entry.address || view.state.nodeId !== entry.nodeId),
  })
}

async function arrival(context: PathContext, source: string): Promise<PathAnswer> {
  const { plan } = context
  const station = plan.stations.find(each => each.address === source)
  const back: PathHop[] = []
  if (station !== undefined)
    back.push(await guardHop(context, station), ...(await hopsTo(context, station)))
  else if (!isHere(context, source))
    back.push(hop('neighbour', source, `${UNLISTED}, so replies cannot be routed back`))
  return make(v1.PathAnswer, { hops: [...back, bridgeHop(context), await vethHop(context)] })
}

function isHere({ view, plan }: PathContext, address: string): boolean {
  const entries = view.state.networks.get(plan.id)?.endpoints ?? []
  return entries.some(entry => entry.address === address && entry.nodeId === view.state.nodeId)
}

async function vethHop(context: PathContext): Promise<PathHop> {
  const { plan, entry, kernel } = context
  const mac = entry.mac.toLowerCase()
  const port = await portOf(context)
  const text = `${entry.names[0] ?? entry.taskId} has ${entry.address} (${mac})`
  if (port === undefined)
    return hop(
      'veth',
      text,
      `this MAC address is not on any port of bridge ${plan.bridge}: the container is not running or is not attached to the network`,
    )
  const link = kernel.links.get(port)
  const wrong = link?.up === false ? `device ${port} is down` : ''
  return hop('veth', `${text} on port ${port}`, wrong)
}

function bridgeHop({ plan, kernel }: PathContext): PathHop {
  const { bridge, mtu, balanced } = plan
  const own = occupiedSubnets(plan)
  const link = kernel.links.get(bridge)
  const addresses = kernel.addresses.get(bridge) ?? []
  const text = `${bridge}, MTU ${link?.mtu ?? mtu}, gateway ${own.map(({ gateway, prefix }) => `${gateway}/${prefix}`).join(', ')}`
  if (link === undefined) return hop('bridge', text, 'the device does not exist')
  const wrong = [
    link.up ? '' : 'the bridge is down',
    link.mtu === mtu ? '' : `its MTU should be ${mtu}`,
    own.every(({ gateway }) => addresses.some(a => a.address === gateway))
      ? ''
      : 'the gateway address is missing',
    link.nfCallIptables === balanced ? '' : 'bridged frames bypass the packet filter',
  ]
  return hop('bridge', text, wrong.filter(Boolean).join(', '))
}

async function policyHop({ deps, plan }: PathContext): Promise<PathHop> {
  const differences = await deps.firewall.differences()
  const text = plan.balanced
    ? 'nftables table ip skein; DOCKER-USER accepts traffic within an overlay'
    : 'traffic on this network is not filtered'
  return hop('policy', text, plan.balanced ? differences.join('; ') : '')
}

async function hopsTo(context: PathContext, station: RemoteEndpoint): Promise<readonly PathHop[]> {
  return context.plan.routed ? tunnelHops(context, station) : stationHops(context, station)
}

/**
 * Checks the neighbour entry, the forwarding entries and the tunnel for a remote endpoint. If any
 * of them is missing, packets are silently dropped.
 */
function stationHops(
  { plan, kernel }: PathContext,
  { address, mac, via: node }: RemoteEndpoint,
): PathHop[] {
  const via = remoteOf(plan, node)
  const { bridge, vxlan } = plan
  const has = kernel.neighbours.get(bridge)?.get(address)
  const fdb = kernel.fdb.get(vxlan)
  const nodes = fdb?.self.get(mac) ?? []
  const device = kernel.links.get(vxlan)
  const forwarding = [
    fdb?.master.has(mac) === true
      ? ''
      : `bridge ${bridge} has no entry that forwards ${mac} to ${vxlan}`,
    nodes.length === 0 ? `${vxlan} has no entry for ${mac}` : '',
    nodes.length > 0 && nodes.join() !== via ? `the entry points to ${nodes.join(', ')}` : '',
  ]
  const tunnel = [
    device === undefined ? 'the device does not exist' : '',
    device !== undefined && !device.up ? 'the device is down' : '',
    device !== undefined && device.master !== bridge
      ? `the device is not attached to ${bridge}`
      : '',
    device?.vxlan !== undefined && device.vxlan.local !== plan.local
      ? `the device has the wrong source address ${device.vxlan.local}`
      : '',
  ]
  return [
    hop(
      'neighbour',
      `${address} is ${mac} on ${bridge}`,
      has === mac ? '' : has === undefined ? 'the entry is missing' : `the entry points to ${has}`,
    ),
    hop(
      'fdb',
      `${mac} is forwarded through ${vxlan} to ${via}`,
      forwarding.filter(Boolean).join('; '),
    ),
    hop(
      'tunnel',
      `VXLAN ${plan.vni} from ${plan.local} to ${via}, UDP ${plan.port}`,
      tunnel.filter(Boolean).join(', '),
    ),
  ]
}

/** Checks the firewall rule that restricts incoming frames to those from cluster nodes. */
async function guardHop(
  { deps, plan }: PathContext,
  { address, via }: RemoteEndpoint,
): Promise<PathHop> {
  if (plan.routed)
    return hop(
      'policy',
      `packets from ${address} are only accepted on ${WIREGUARD_DEVICE}, from ${via}`,
    )
  if (plan.encrypted)
    return hop('policy', `VXLAN is only accepted on ${WIREGUARD_DEVICE}, UDP ${plan.port}`)
  const argv = ['nft', 'get', 'element', 'ip', 'skein', 'peers', '{', via, '}']
  const { code } = await deps.commands.run(argv, undefined, 5_000)
  const text = `VXLAN from ${via} is accepted, UDP ${plan.port}`
  return hop(
    'policy',
    text,
    code === 0
      ? ''
      : `${via} is missing from the set "peers" in table ip skein, so its frames are dropped`,
  )
}

async function packetHop({ deps, entry }: PathContext, address: string): Promise<PathHop> {
  const pid = await deps.engine.processOf(entry.taskId)
  if (pid === undefined)
    return hop(
      'packet',
      `ping ${address}`,
      'cannot send packets because the container is not running',
    )
  const target = { source: '', target: address, bytes: PING_BYTES, pid }
  const { received, sent, latencyUs, problem } = await ping(deps.commands, target)
  const text = `ping ${address} from inside ${entry.names[0] ?? entry.taskId}`
  return received > 0
    ? hop('packet', `${text}: ${received} of ${sent} replies received, ${latencyUs} µs`)
    : hop('packet', text, problem || `0 of ${sent} replies received`)
}

/**
 * Returns the bridge port of the task's container, found by its MAC address in the forwarding
 * database, or undefined if there is none. Entries of idle containers expire, so the container is
 * pinged if necessary.
 */
async function portOf(context: PathContext): Promise<string | undefined> {
  const { deps, plan, entry, kernel } = context
  const look = async (): Promise<string | undefined> => {
    const [entries = ''] = await show(deps.commands, 'bridge', ['fdb show'])
    const port = parseLearned(entries, plan.bridge).get(entry.mac.toLowerCase())
    return port !== undefined && kernel.links.has(port) && port !== plan.vxlan ? port : undefined
  }
  const known = await look()
  if (known !== undefined) return known
  await ping(deps.commands, { source: plan.gateway, target: entry.address, bytes: PING_BYTES }, 1)
  return look()
}
