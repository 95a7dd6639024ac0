import { make } from '../../../proto/codec.ts'
import {
  EndpointState,
  v1,
  type EndpointEntry,
  type NameAnswer,
  type NameQuestion,
  type NameSource,
  type NetworkTable,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { DnsAnswer } from '../dns/answer.ts'
import { parseSrvName } from '../dns/srv.ts'
import { gatewayOf } from '../plan/plan.ts'
import type { DoctorDeps, NetworkView } from './types.ts'

// Explains how a name resolves for a task on this node, and lists the table rows involved. The
// result is computed by the same code that the DNS server uses.

const STATES: Readonly<Record<EndpointState, string>> = {
  [EndpointState.ENDPOINT_STARTING]: 'starting',
  [EndpointState.ENDPOINT_READY]: 'ready',
  [EndpointState.ENDPOINT_DRAINING]: 'draining',
  [EndpointState.ENDPOINT_UNREPLACED]: 'draining',
  [EndpointState.ENDPOINT_UNCONFIRMED]: 'unconfirmed',
  [EndpointState.ENDPOINT_FALLBACK]: 'fallback',
}

const REPLIES: Readonly<Record<DnsAnswer['kind'], readonly [status: string, note: string]>> = {
  addresses: ['NOERROR', ''],
  pointer: ['NOERROR', ''],
  srv: ['NOERROR', ''],
  empty: [
    'NOERROR',
    'the name exists but currently has no record of this type: none of its tasks is ready',
  ],
  nxdomain: [
    'NXDOMAIN',
    "the name does not exist on any of the task's networks; list the services with skein service ls",
  ],
  forward: [
    'FORWARDED',
    "the name is outside the cluster, so the query is forwarded to the node's DNS servers",
  ],
  servfail: ['SERVFAIL', "this node does not have the tables for all of the task's networks"],
  refused: ['REFUSED', 'the client is not attached to any network on this node'],
}

/** @throws StatusError FailedPrecondition if the task is not on a network with cluster DNS */
export function explainName(
  { dns, nodeName }: DoctorDeps,
  { state }: NetworkView,
  { name, type, taskId }: NameQuestion,
): NameAnswer {
  const tables = [...state.networks.values()].filter(
    table => !table.ingress && table.endpoints.some(entry => entry.taskId === taskId),
  )
  const own = tables.flatMap(table => table.endpoints.find(entry => entry.taskId === taskId) ?? [])
  const [first] = own
  if (first === undefined)
    throw new StatusError(
      'FailedPrecondition',
      `task ${taskId} is not on a network for which node ${nodeName} serves DNS; it uses the engine's resolver`,
    )
  const from = gatewayOf(tables[0] ?? make(v1.NetworkTable, {}), state.nodeId) ?? ''
  const answer = dns.answerFor({ name, type: type || 'A' }, first.address)
  const [status, note] = REPLIES[answer.kind]
  const given = new Set(answer.kind === 'addresses' ? answer.addresses : [])
  const isListening = dns.addresses().has(from)
  return make(v1.NameAnswer, {
    status,
    records: recordsOf(answer),
    from,
    note: isListening
      ? note
      : `the DNS server on node ${nodeName} is not listening on ${from}, so the task receives no response`,
    sources: tables.flatMap(table => sourcesOf(table, name, given)),
  })
}

function recordsOf(answer: DnsAnswer): readonly string[] {
  if (answer.kind === 'addresses') return answer.addresses
  if (answer.kind === 'pointer') return [answer.name]
  if (answer.kind !== 'srv') return []
  return answer.records.map(({ port, target }) => `0 0 ${port} ${target}`)
}

/** Returns the table rows that match a name, whether or not they appear in the DNS answer. */
function sourcesOf(table: NetworkTable, queried: string, given: ReadonlySet<string>): NameSource[] {
  const name = plainName(queried, table.name)
  const row = (kind: string, init: Partial<NameSource>, address: string): NameSource =>
    make(v1.NameSource, {
      network: table.name,
      kind,
      name,
      ...init,
      address,
      isGiven: given.has(address),
    })
  const isOf = (entry: EndpointEntry): string | undefined => {
    if (table.services.some(s => s.serviceId === entry.serviceId && same(s.name, name)))
      return 'task'
    if (entry.aliases.some(alias => same(alias, name))) return 'alias'
    return entry.names.some(own => same(own, name)) ? 'task name' : undefined
  }
  const entries = table.endpoints.flatMap(entry => {
    const kind = isOf(entry)
    return kind === undefined ? [] : [{ entry, kind }]
  })
  const serviceIds = new Set(
    entries.flatMap(({ entry, kind }) => (kind === 'alias' ? [entry.serviceId] : [])),
  )
  const services = table.services.filter(
    ({ serviceId, name: own, virtualIp }) =>
      virtualIp !== '' && (same(own, name) || serviceIds.has(serviceId)),
  )
  return [
    ...services.map(s => row('virtual address', { name: s.name }, s.virtualIp)),
    ...entries.map(({ entry, kind }) =>
      row(
        kind,
        { name: entry.names[0] ?? '', nodeId: entry.nodeId, state: STATES[entry.state] ?? '' },
        entry.address,
      ),
    ),
  ]
}

/**
 * Returns the bare service or task name, without the network suffix and without a `tasks.` or SRV
 * prefix.
 */
function plainName(queried: string, network: string): string {
  const whole = queried.toLowerCase().replace(/\.$/, '')
  const suffix = `.${network.toLowerCase()}`
  const bare = whole.endsWith(suffix) ? whole.slice(0, -suffix.length) : whole
  return (parseSrvName(bare)?.service ?? bare).replace(/^tasks\./, '')
}

function same(a: string, b: string): boolean {
  return a.toLowerCase() === b
}
