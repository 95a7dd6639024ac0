import type { LinkProbe, NetworkCondition, NodeNetworkReport } from '../../proto/index.ts'
import { containerMtu } from './mtu.ts'

// Pure functions that convert the nodes' network reports into table rows and suggested fixes.

/** Looks up node names by ID. */
export interface DoctorNodeNames {
  of(id: string): string
}

/** A table row for one network between a pair of nodes, or for the underlying link between them. */
export interface DoctorRow {
  readonly node: string
  readonly peer: string
  readonly network: string
  /** The number of replies received and the number of full-size packets sent, e.g. `3/3`. */
  readonly reach: string
  readonly latency: string
  readonly mtu: string
  readonly encryption: string
  readonly drift: string
  readonly names: string
  /** The measurements behind the row, if it is about a pair of nodes. */
  readonly probe?: LinkProbe
}

export interface NetworkFinding {
  readonly what: string
  /** The suggested fix. */
  readonly next: string
  /** The cells of the rows that the finding is about. */
  readonly rows: Pick<DoctorRow, 'node'> & Partial<Pick<DoctorRow, 'network' | 'peer'>>
}

const NOTHING = '-'
const LINK = '(link)'

/**
 * Builds the table rows, ordered by node. The link between two nodes is listed before the networks
 * that use it.
 */
export function doctorRows(
  reports: readonly NodeNetworkReport[],
  names: DoctorNodeNames,
): readonly DoctorRow[] {
  return reports.flatMap(({ nodeId, report, error }) => {
    const node = names.of(nodeId)
    if (report === null) return [{ ...EMPTY, node, reach: `no response: ${error}` }]
    const conditions = new Map(report.networks.map(each => [each.networkId, each]))
    const probed = new Set(report.probes.map(({ networkId }) => networkId))
    const rows = report.probes.map(probe => pairRow(node, probe, conditions, names))
    // Include networks that have no peer node, because their kernel state can be wrong too.
    const alone = report.networks.filter(({ networkId }) => !probed.has(networkId))
    // A node that reports a problem needs a row, even if it has no peers and no networks.
    const hasProblems = report.problems.length + report.firewall.length > 0
    if (hasProblems && rows.length + alone.length === 0) return [{ ...EMPTY, node }]
    return [...rows, ...alone.map(condition => soloRow(node, condition))]
  })
}

const EMPTY: DoctorRow = {
  node: '',
  peer: NOTHING,
  network: NOTHING,
  reach: NOTHING,
  latency: NOTHING,
  mtu: NOTHING,
  encryption: NOTHING,
  drift: NOTHING,
  names: NOTHING,
}

function pairRow(
  node: string,
  probe: LinkProbe,
  conditions: ReadonlyMap<string, NetworkCondition>,
  names: DoctorNodeNames,
): DoctorRow {
  const condition = conditions.get(probe.networkId)
  const { mtu, wantedMtu, latencyUs } = probe
  return {
    node,
    probe,
    peer: names.of(probe.peerId),
    network: condition?.name ?? LINK,
    reach: `${probe.received}/${probe.sent}`,
    latency: latencyUs === 0 ? NOTHING : latencyText(latencyUs),
    mtu: mtu === wantedMtu ? String(mtu) : `${mtu || 'none'} of ${wantedMtu}`,
    encryption: condition === undefined ? NOTHING : probe.encryption,
    drift: condition === undefined ? NOTHING : driftText(condition),
    names: condition === undefined || mtu === 0 ? NOTHING : probe.names === '' ? 'ok' : 'wrong',
  }
}

function soloRow(node: string, condition: NetworkCondition): DoctorRow {
  return {
    ...EMPTY,
    node,
    network: condition.name,
    mtu: condition.mtu === 0 ? NOTHING : String(condition.mtu),
    encryption: condition.encryption,
    drift: driftText(condition),
    names: condition.names === '' ? 'ok' : 'wrong',
  }
}

function driftText({ refused, differences, repairs, repairedAgoMs }: NetworkCondition): string {
  if (refused !== '') return 'not programmed'
  if (differences.length > 0) return `${differences.length} now`
  return repairs === 0 ? 'none' : `none (${repairs} repaired, last ${agoText(repairedAgoMs)} ago)`
}

function latencyText(us: number): string {
  return us < 10_000 ? `${us} µs` : `${Math.round(us / 1_000)} ms`
}

function agoText(ms: number): string {
  const s = Math.round(ms / 1_000)
  return s < 120 ? `${s} s` : `${Math.round(s / 60)} min`
}

/** Lists all problems found in the reports, each with a suggested fix. */
export function doctorFindings(
  reports: readonly NodeNetworkReport[],
  names: DoctorNodeNames,
): readonly NetworkFinding[] {
  const findings: NetworkFinding[] = []
  const addTo: AddTo = rows => (what, next) => void findings.push({ what, next, rows })
  addFirewallFindings(reports, names, addTo)
  for (const { nodeId, report, error } of reports) {
    const node = names.of(nodeId)
    const add = addTo({ node })
    if (report === null) {
      add(`failed to query node ${node}: ${error}`, 'skein node ls')
      continue
    }
    for (const condition of report.networks)
      addConditionFindings(node, condition, addTo({ node, network: condition.name }))
    const reported = new Set(report.networks.map(({ refused }) => refused))
    for (const problem of report.problems)
      if (!reported.has(problem)) add(`${node}: ${problem}`, `check the daemon log on ${node}`)
    const conditions = new Map(report.networks.map(each => [each.networkId, each]))
    const unresponsive = new Set(
      report.probes.filter(p => p.networkId === '' && p.mtu === 0).map(p => p.peerId),
    )
    for (const probe of report.probes) {
      const pair = `${node} → ${names.of(probe.peerId)}`
      const condition = conditions.get(probe.networkId)
      const addHere = addTo({
        node,
        peer: names.of(probe.peerId),
        network: condition?.name ?? LINK,
      })
      if (condition === undefined) addLinkFindings(pair, probe, report.networks, addHere)
      // If the link is down or the network has not been set up, the probe result for that network
      // adds no information.
      else if (condition.refused === '' && !unresponsive.has(probe.peerId))
        addPairFindings(pair, probe, condition, addHere)
    }
  }
  return findings
}

type Add = (what: string, next: string) => void
type AddTo = (rows: NetworkFinding['rows']) => Add

/** Lists these findings first, because they explain the failed probes. */
function addFirewallFindings(
  reports: readonly NodeNetworkReport[],
  names: DoctorNodeNames,
  addTo: AddTo,
): void {
  for (const { nodeId, report } of reports) {
    if (report === null) continue
    const node = names.of(nodeId)
    // A probe needs the port in both directions, so this node's own probes show whether it matters.
    const failedPorts = report.networks
      .filter(({ networkId }) => report.probes.some(p => p.networkId === networkId && p.mtu === 0))
      .map(({ encryption }) => udpPortOf(encryption))
    for (const { what, next, udpPort } of report.firewall)
      if (udpPort === 0 || failedPorts.includes(udpPort))
        addTo({ node })(`${node}: ${what}`, `on ${node}: ${next}`)
  }
}

function udpPortOf(encryption: string): number {
  return encryption === 'none' ? 4790 : 51_840
}

function addConditionFindings(node: string, condition: NetworkCondition, add: Add): void {
  const { name, refused, differences, names } = condition
  if (refused !== '')
    add(`${node}: ${refused}`, `fix this error so that ${node} can set up network ${name}`)
  else if (differences.length > 0)
    add(
      `${node}: network ${name}: the kernel state differs from the endpoint table: ${differences.join('; ')}`,
      'the agent repairs this within 5 s; if it recurs, another program on that host is changing the network configuration',
    )
  if (names !== '')
    add(`${node}: network ${name}: ${names}`, `stop the program that is using port 53 on ${node}`)
}

function addLinkFindings(
  pair: string,
  { received, sent, mtu, wantedMtu, problem }: LinkProbe,
  networks: readonly NetworkCondition[],
  add: Add,
): void {
  if (mtu === 0)
    return add(
      `${pair}: the nodes cannot reach each other: ${problem || `no reply to any of ${sent} packets`}`,
      "check the cabling, routing and firewall between the nodes' data-path addresses (ICMP, UDP 4790, UDP 51840)",
    )
  const needed = Math.max(0, ...networks.map(({ linkMtu }) => linkMtu))
  if (received === 0 && mtu < needed)
    add(
      `${pair}: ${wantedMtu}-byte packets do not get through (path MTU is ${mtu}), so frames are dropped or fragmented`,
      `raise the MTU of the link, or recreate the networks with --opt mtu=${containerMtu(mtu, PLAIN)} (encrypted ${containerMtu(mtu, ENCRYPTED)})`,
    )
  else if (received > 0 && received < sent)
    add(`${pair}: ${sent - received} of ${sent} packets were lost`, LOSSY)
}

/** The default settings for newly created networks, without and with encryption. */
const PLAIN = { encrypted: false, routed: false }
const ENCRYPTED = { encrypted: true, routed: true }
const LOSSY = 'the link is dropping packets; check the cabling and the load on both hosts'

function addPairFindings(
  pair: string,
  probe: LinkProbe,
  { name, encryption }: NetworkCondition,
  add: Add,
): void {
  const { received, sent, mtu, wantedMtu, problem } = probe
  if (mtu === 0)
    add(
      `${pair}: network ${name}: no replies received${problem === '' ? '' : `: ${problem}`}`,
      `open UDP port ${udpPortOf(encryption)} between the nodes`,
    )
  else if (received === 0)
    add(
      `${pair}: network ${name}: ${wantedMtu}-byte packets do not get through (path MTU is ${mtu})`,
      `recreate the network with --opt mtu=${mtu}`,
    )
  else if (received < sent)
    add(`${pair}: network ${name}: ${sent - received} of ${sent} packets were lost`, LOSSY)
  if (encryption !== 'none' && received > 0 && !probe.isEncrypted)
    add(
      `${pair}: network ${name} should be encrypted but is not: ${probe.encryption}`,
      'check the daemon logs on both nodes',
    )
  if (probe.names !== '')
    add(
      `${pair}: network ${name}: name resolution: ${probe.names}`,
      'a change may be in progress, so run the check again; if the problem persists, run "skein doctor" on the second node to check its firewall, then restart its daemon',
    )
}
