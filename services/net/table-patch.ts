// Computes and applies the difference between two versions of an endpoint table (TablePatch in
// proto/dispatcher.proto). Managers send every change to every node on the network, so patches must
// be small and cheap to apply. They refer to endpoints by position and include the fields shared by
// a service's tasks only once.
import type {
  AddedEndpoint,
  EndpointEntry,
  EndpointState,
  NetworkTable,
  ServiceEntry,
  TablePatch,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { StatusError } from '../../runtime/errors.ts'
import { type Endpoints, EndpointListBuilder, forEachChange } from './endpoint-list.ts'

/**
 * The number of action codes. Each patch step is encoded as (number of unchanged endpoints before
 * the step) * ACTIONS + action.
 */
const ACTIONS = 8
/**
 * The action code that removes an endpoint. Any lower action code sets the endpoint's state to that
 * value.
 */
const REMOVE = 6
const ADD = 7

/**
 * Computes the endpoint and service changes between two tables. Both tables must be sorted by ID.
 */
export function patchOf(before: NetworkTable, after: NetworkTable): TablePatch {
  const steps: number[] = []
  const added = new AddedEndpoints(after)
  let passed = 0
  /** The endpoint that the previous step removed. */
  let removed: EndpointEntry | undefined
  forEachChange(before.endpoints, after.endpoints, (entry, isAdded, index) => {
    const isNewState =
      isAdded && removed?.taskId === entry.taskId && equalsIgnoringState(removed, entry)
    if (isNewState) steps.push((steps.pop() ?? 0) - REMOVE + entry.state)
    else steps.push((index - passed) * ACTIONS + (isAdded ? ADD : REMOVE))
    if (isAdded && !isNewState) added.push(entry)
    passed = isAdded ? index : index + 1
    removed = isAdded ? undefined : entry
  })
  return {
    networkId: after.networkId,
    endpoints: before.endpoints.length,
    steps,
    added: added.list,
    patterns: added.patterns,
    ...serviceChanges(before.services, after.services),
  }
}

/** Counts the endpoints that the patch adds or changes, and the endpoints that it removes. */
export function countsOf({ steps }: TablePatch): { updated: number; removed: number } {
  const removed = steps.filter(step => step % ACTIONS === REMOVE).length
  return { updated: steps.length - removed, removed }
}

/**
 * Applies the patch to the table. Unchanged parts keep their object identity.
 * @throws StatusError DataLoss, or RangeError, if the patch was computed for a different table
 */
export function patched(table: NetworkTable, patch: TablePatch): NetworkTable {
  const { length } = table.endpoints
  if (length !== patch.endpoints) throw misfit(table, `${patch.endpoints} endpoints, not ${length}`)
  return {
    ...table,
    endpoints: endpointsAfter(table, patch),
    services: servicesAfter(table, patch),
  }
}

/** Whether two versions of a task's endpoint are equal apart from their state. */
export function equalsIgnoringState(a: EndpointEntry, b: EndpointEntry): boolean {
  return (
    a.address === b.address &&
    a.mac === b.mac &&
    a.ipv6Address === b.ipv6Address &&
    a.nodeId === b.nodeId &&
    equal(a.names, b.names) &&
    hasSameService(a, b)
  )
}

/** Compares the fields that the tasks of a service usually share. */
function hasSameService(a: EndpointEntry, b: EndpointEntry): boolean {
  return (
    a.serviceId === b.serviceId &&
    a.weight === b.weight &&
    a.project === b.project &&
    a.namedNetworks === b.namedNetworks &&
    a.internal === b.internal &&
    equal(a.aliases, b.aliases) &&
    equal(a.nameservers, b.nameservers) &&
    equal(a.links, b.links) &&
    equal(a.ports, b.ports) &&
    equal(a.routePorts, b.routePorts) &&
    a.exposedPort === b.exposedPort
  )
}

/** Collects added endpoints in their compact form. */
class AddedEndpoints {
  readonly list: AddedEndpoint[] = []
  readonly patterns: EndpointEntry[] = []
  readonly #table: NetworkTable
  /** Index in `patterns` of each service's most recent pattern, by service ID. */
  readonly #latest = new Map<string, number>()
  /** The 1-based position of each node's gateway, by node ID. */
  #gateways: Map<string, number> | undefined

  constructor(table: NetworkTable) {
    this.#table = table
  }

  push(entry: EndpointEntry): void {
    const { taskId, address, mac, ipv6Address, nodeId, state, names } = entry
    this.#gateways ??= new Map(this.#table.gateways.map(({ nodeId: id }, at) => [id, at + 1]))
    const gateway = this.#gateways.get(nodeId) ?? 0
    const [first = '', second] = names
    const name = second === containerName(first, taskId) ? first : ''
    this.list.push({
      pattern: this.#patternOf(entry, name === '' ? names : names.slice(2)),
      taskId,
      address,
      mac,
      ipv6Address,
      state,
      gateway,
      nodeId: gateway === 0 ? nodeId : '',
      name,
    })
  }

  #patternOf(entry: EndpointEntry, names: readonly string[]): number {
    const at = this.#latest.get(entry.serviceId) ?? -1
    const known = this.patterns[at]
    if (known && hasSameService(known, entry) && equal(known.names, names)) return at
    const own = { taskId: '', address: '', mac: '', ipv6Address: '', nodeId: '', state: 0 }
    this.#latest.set(entry.serviceId, this.patterns.length)
    return this.patterns.push({ ...entry, ...own, names }) - 1
  }
}

const containerName = (taskName: string, taskId: string): string => `${taskName}.${taskId}`

function endpointsAfter(table: NetworkTable, patch: TablePatch): Endpoints {
  if (patch.steps.length === 0) return table.endpoints
  const list = new EndpointListBuilder(table.endpoints, patch.added.length)
  let next = 0
  for (const step of patch.steps) {
    const action = step % ACTIONS
    list.keep((step - action) / ACTIONS)
    if (action === ADD) list.add(completed(table, patch, patch.added[next++]))
    else if (action === REMOVE) list.pass()
    else list.add({ ...list.pass(), state: action as EndpointState })
  }
  return list.finish()
}

function completed(
  table: NetworkTable,
  { patterns }: TablePatch,
  added: AddedEndpoint | undefined,
): EndpointEntry {
  const pattern = added && patterns[added.pattern]
  if (!pattern) throw misfit(table, 'an endpoint that is missing from the patch')
  const { taskId, address, mac, ipv6Address, state, gateway, name } = added
  const nodeId = gateway === 0 ? added.nodeId : table.gateways[gateway - 1]?.nodeId
  if (nodeId === undefined) throw misfit(table, `at least ${gateway} gateways`)
  const own = name === '' ? [] : [name, containerName(name, taskId)]
  const names = pattern.names.length === 0 ? own : own.concat(pattern.names)
  return { ...pattern, taskId, address, mac, ipv6Address, state, nodeId, names }
}

function serviceChanges(
  before: readonly ServiceEntry[],
  after: readonly ServiceEntry[],
): Pick<TablePatch, 'services' | 'removedServices'> {
  if (before === after) return { services: [], removedServices: [] }
  const left = new Map(before.map(service => [service.serviceId, service]))
  const services = after.filter(service => !equal(left.get(service.serviceId), service))
  for (const { serviceId } of after) left.delete(serviceId)
  return { services, removedServices: [...left.keys()] }
}

function servicesAfter(table: NetworkTable, patch: TablePatch): readonly ServiceEntry[] {
  const { services, removedServices } = patch
  if (services.length + removedServices.length === 0) return table.services
  const gone = new Set([...removedServices, ...services.map(({ serviceId }) => serviceId)])
  return [...table.services.filter(({ serviceId }) => !gone.has(serviceId)), ...services].sort(
    (a, b) => (a.serviceId < b.serviceId ? -1 : 1),
  )
}

function misfit({ name }: NetworkTable, expected: string): StatusError {
  return new StatusError(
    'DataLoss',
    `cannot patch the endpoint table of network ${name}: expected ${expected}`,
  )
}
