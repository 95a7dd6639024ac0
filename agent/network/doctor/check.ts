import pLimit from 'p-limit'
import { addTo } from '../../../runtime/collections.ts'
import { make } from '../../../proto/codec.ts'
import {
  type LinkProbe,
  type NetworkCheck,
  type NetworkCondition,
  type NetworkReport,
  type NetworkTable,
  type NodeGateway,
  v1,
} from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { canonicalIp } from '../../../services/net/ip.ts'
import { requiredLinkMtu } from '../../../services/net/mtu.ts'
import { readDevices, readKernel } from '../kernel/apply.ts'
import { diffKernel, driftOf } from '../kernel/diff.ts'
import { underlayMtu } from '../kernel/host.ts'
import { type DataPlanePlan, type NetworkPlan, planNetworks } from '../plan/plan.ts'
import { occupiedSubnets } from '../plan/subnets.ts'
import { firewallProblems } from './firewall.ts'
import { ping, probeMtu } from './ping.ts'
import type { DoctorDeps, NetworkView } from './types.ts'
import { describeLeak, WireWatch } from './wire.ts'
import { equal } from '../../../runtime/equal.ts'
import type { DnsAnswer, DnsQuestion } from '../dns/answer.ts'

// The per-node part of `skein net doctor`. Compares the kernel state with the plan, and sends probe
// packets to every other node.

/** A mismatch that persists for this long cannot be due to a change that is still being applied. */
const SETTLE_MS = 300
const MAX_DIFFERENCES = 5
/** Maximum number of concurrent probes. Each probe spawns a process. */
const CONCURRENCY = 16

const TIMEOUT_MS = 1_000
/** Try twice, because one of the two nodes may not have received the latest table update yet. */
const TRIES = 2

/**
 * Tests the networks by sending probe packets, without changing their configuration.
 * @throws StatusError if the kernel state cannot be read
 */
export async function checkNetworks(
  deps: DoctorDeps,
  view: NetworkView,
  { networkIds, peerIds }: NetworkCheck,
): Promise<NetworkReport> {
  const devices = await readDevices(deps.commands)
  const linkMtu = underlayMtu(devices, view.state.address)
  const plan = planNetworks(view.state, linkMtu)
  const isRequested = (id: string): boolean => networkIds.length === 0 || networkIds.includes(id)
  const networks = plan.networks.filter(({ id }) => isRequested(id))
  const differences = await persistentDifferences(deps, plan)
  const conditions = [...view.state.networks.values()]
    .filter(({ networkId }) => isRequested(networkId))
    .map(table => condition(deps, view, table, networks, differences))
  const isPeer = ({ peerId }: Target): boolean => peerIds.length === 0 || peerIds.includes(peerId)
  const targets = [
    ...linkTargets(view, networks, linkMtu),
    ...overlayTargets(view, networks),
  ].filter(isPeer)
  const probes = await probeAll(deps, view, targets)
  const [device] =
    [...devices.addresses].find(([, own]) => own.some(it => it.address === view.state.address)) ??
    []
  return make(v1.NetworkReport, {
    networks: conditions,
    probes,
    problems: [...view.problems],
    firewall: await firewallProblems(deps.commands, networks, device),
  })
}

function condition(
  { clock, dns, repairs }: DoctorDeps,
  { state, result }: NetworkView,
  { networkId, name, encrypted }: NetworkTable,
  networks: readonly NetworkPlan[],
  differences: ReadonlyMap<string, readonly string[]>,
): NetworkCondition {
  const plan = networks.find(({ id }) => id === networkId)
  const rejection = result?.refused.get(networkId) ?? result?.failed.get(networkId)
  const repair = repairs.of(networkId)
  const named = plan !== undefined && plan.ingress === undefined ? occupiedSubnets(plan) : []
  const notListening = named.filter(({ gateway }) => !dns.addresses().has(gateway))
  return make(v1.NetworkCondition, {
    networkId,
    name,
    refused:
      rejection?.message ??
      (plan === undefined ? `node ${state.nodeId} has no address on the network yet` : ''),
    mtu: plan?.mtu ?? 0,
    linkMtu: plan === undefined ? 0 : requiredLinkMtu(plan.mtu, plan),
    encryption: encrypted ? 'wireguard' : 'none',
    differences: [...(differences.get(networkId) ?? []), ...(differences.get('') ?? [])].slice(
      0,
      MAX_DIFFERENCES,
    ),
    repairs: repair?.count ?? 0,
    repairedAgoMs: repair === undefined ? -1 : Math.round(clock.monotonic() - repair.lastMs),
    names: notListening
      .map(({ gateway }) => `no DNS server is listening on ${gateway}:53`)
      .join(', '),
  })
}

/**
 * Returns the differences between the kernel state and the plan, keyed by network ID. Differences
 * that affect all networks are listed under the empty ID. Reads the kernel state twice, so that
 * changes in progress are not reported.
 */
async function persistentDifferences(
  deps: DoctorDeps,
  plan: DataPlanePlan,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const first = await differencesNow(deps, plan)
  if (first.size === 0) return first
  await sleep(deps.clock, SETTLE_MS)
  const second = await differencesNow(deps, plan)
  return new Map(
    [...second].map(([id, texts]) => [
      id,
      texts.filter(text => first.get(id)?.includes(text) === true),
    ]),
  )
}

async function differencesNow(
  { commands, firewall }: DoctorDeps,
  { networks }: DataPlanePlan,
): Promise<Map<string, string[]>> {
  const found = new Map<string, string[]>()
  const note = (id: string, text: string): void => addTo(found, id, text)
  const kernel = await readKernel(commands, networks)
  const changes = diffKernel(kernel, networks, new Set(kernel.links.keys()))
  for (const { networkId, text } of driftOf(changes)) note(networkId, text)
  for (const text of networks.length === 0 ? [] : await firewall.differences()) note('', text)
  return found
}

interface Target {
  /** Empty for a probe of the underlay network. */
  readonly networkId: string
  readonly peerId: string
  readonly source: string
  readonly target: string
  readonly bytes: number
  readonly plan: NetworkPlan | undefined
}

/** Returns a probe target for the data path address of every other node on the networks. */
function linkTargets(
  { state }: NetworkView,
  networks: readonly NetworkPlan[],
  bytes: number,
): Target[] {
  const ids = new Set(
    networks.flatMap(({ id }) => (state.networks.get(id)?.gateways ?? []).map(g => g.nodeId)),
  )
  ids.delete(state.nodeId)
  return [...ids].sort().flatMap(peerId => {
    const target = state.peers.get(peerId)?.address ?? ''
    const source = state.address
    return target === '' ? [] : [{ networkId: '', peerId, source, target, bytes, plan: undefined }]
  })
}

/**
 * Returns a probe target for the gateway address of every other node. Probes take the same path as
 * traffic between tasks, except for the tasks' veth devices.
 */
function overlayTargets({ state }: NetworkView, networks: readonly NetworkPlan[]): Target[] {
  return networks.flatMap(plan =>
    gatewaysInUse(state.networks.get(plan.id))
      .filter(({ nodeId }) => nodeId !== state.nodeId)
      .map(({ nodeId, address }) => ({
        networkId: plan.id,
        peerId: nodeId,
        source: plan.gateway,
        target: canonicalIp(address),
        bytes: plan.mtu,
        plan,
      })),
  )
}

/**
 * Returns the gateways of nodes that have tasks on the network. After a node's last task has left a
 * network, the node keeps its gateway address for a while but no longer configures that network.
 */
function gatewaysInUse(table: NetworkTable | undefined): readonly NodeGateway[] {
  const occupied = new Set(table?.endpoints.map(({ nodeId }) => nodeId))
  // If a node has several gateways, use the first, because they are all on the same bridge.
  return (table?.gateways ?? []).filter(
    ({ nodeId }, at, all) =>
      (table?.ingress === true || occupied.has(nodeId)) &&
      all.findIndex(other => other.nodeId === nodeId) === at,
  )
}

async function probeAll(
  deps: DoctorDeps,
  view: NetworkView,
  targets: readonly Target[],
): Promise<readonly LinkProbe[]> {
  const tunnelled = targets.filter(({ plan }) => plan?.encrypted === true)
  const ways = tunnelled.flatMap(({ plan }) => plan ?? [])
  const watch =
    ways.length === 0 ? undefined : await WireWatch.open(deps.commands, deps.random, ways)
  try {
    const probes = await pLimit(CONCURRENCY).map(targets, target => {
      const at = tunnelled.indexOf(target)
      return probe(deps, view, target, at < 0 ? undefined : watch?.marker(at))
    })
    const seen = (await watch?.seen()) ?? []
    return probes.map((made, at) => {
      const target = targets[at]
      const counted = target && seen[tunnelled.indexOf(target)]
      if (counted === undefined) return made
      const leak = describeLeak(counted)
      return { ...made, encryption: leak || 'wireguard', isEncrypted: leak === '' }
    })
  } finally {
    await watch?.close()
  }
}

async function probe(
  deps: DoctorDeps,
  view: NetworkView,
  target: Target,
  pattern: string | undefined,
): Promise<LinkProbe> {
  const { networkId, peerId, source, target: to, bytes, plan } = target
  const marked = { source, target: to, ...(pattern === undefined ? {} : { pattern }) }
  const result = await ping(deps.commands, { ...marked, bytes })
  const mtu = result.received > 0 ? bytes : await probeMtu(deps.commands, marked, bytes)
  const isNamed = plan !== undefined && plan.ingress === undefined
  const names = isNamed && mtu > 0 ? await nameProblem(deps, view, plan, to).catch(messageOf) : ''
  return make(v1.LinkProbe, {
    networkId,
    peerId,
    ...result,
    wantedMtu: bytes,
    mtu,
    encryption: 'none',
    names,
  })
}

/**
 * Queries another node's DNS server over the overlay and compares the response with this node's.
 * @returns a description of the difference, or an empty string if they match
 * @throws StatusError if the server does not respond
 */
async function nameProblem(
  { dns }: DoctorDeps,
  { state }: NetworkView,
  plan: NetworkPlan,
  server: string,
): Promise<string> {
  const table = state.networks.get(plan.id)
  const service = table?.services.find(({ name }) => name !== '')
  // If the network has no services, there is no DNS answer to compare, but the query still shows
  // whether the server responds.
  const question: DnsQuestion = {
    name: `${service?.name ?? 'nobody'}.${plan.name}`,
    type: 'A',
  }
  for (let attempt = 1; ; attempt++) {
    const reply = await dns.ask(server, question, TIMEOUT_MS)
    if (service === undefined) return ''
    const own = addressesOf(dns.answerFor(question, plan.gateway))
    if (reply.status === 'NOERROR' && equal(reply.addresses, own)) return ''
    if (attempt < TRIES) continue
    const remote = reply.addresses.join(', ') || reply.status
    return `${question.name} resolves to ${remote} on the peer but to ${own.join(', ') || 'no address'} on this node`
  }
}

function addressesOf(answer: DnsAnswer): readonly string[] {
  return answer.kind === 'addresses' ? answer.addresses.toSorted() : []
}
