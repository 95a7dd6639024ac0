import { make } from '../../../proto/codec.ts'
import {
  type EndpointEntry,
  EndpointMode,
  EndpointState,
  type Network,
  type NetworkTable,
  type Node,
  type ServiceEntry,
  type Task,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { isHealthOverdue } from '../../../services/data/first-health.ts'
import { displayName, nameOf } from '../../../services/kinds/object-names.ts'
import {
  containerName,
  isServing,
  isStandalone,
  isDesired,
  observedState,
  ownerId,
  taskName,
} from '../../../services/task/task.ts'
import { isEngineUp, isLostNode, isStaleHost } from '../../../services/node/node.ts'
import { isStopHeld } from '../../../services/task/shutdown.ts'
import { isFallbackTask } from '../../../services/task/withdrawal.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { subnetsOf } from '../../../services/net/subnets.ts'
import { onlyExposedPort } from '../../../services/routes/servers.ts'
import { expandTask } from '../../../services/template/expand.ts'
import { virtualIpsOf } from '../../allocator/held-addresses.ts'
import { isMeshPort } from '../../allocator/ingress.ts'
import { equal } from '../../../runtime/equal.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isLive } from './assignments.ts'
import { type EndpointRow, EndpointRows } from './endpoint-rows.ts'
import { projectOfService, projectOfTask } from '../../../services/project/compose-project.ts'
import { awaitsPorts, hasFailedToListen } from '../../../services/task/listening.ts'
import { wasStoppedFirst } from '../../../services/task/stop-cause.ts'
import { groupEntries } from './member-entries.ts'
import { openMeshPorts } from './open-ports.ts'
import { aliasesOn, stackNamesOn } from './aliases.ts'
import { lastGoodVersion } from '../../../services/release/working-revision.ts'
import { awaitsContainer } from '../../../services/routes/route-hold.ts'

/**
 * Builds the network's table from the given endpoints.
 * @param services IDs of the services that have a virtual IP, members or aliases on the network
 */
export function tableOf(
  tx: ReadTx,
  network: Network,
  rows: EndpointRows,
  services: Iterable<string>,
): NetworkTable {
  const owners = rows.owners()
  for (const id of services) owners.add(id)
  const entries = [...owners].sort().flatMap(id => serviceEntry(tx, id, network) ?? [])
  return {
    networkId: network.id,
    name: displayName(network),
    vni: network.vni,
    subnet: network.subnet,
    mtu: network.mtu || (network.spec?.mtu ?? 0),
    encrypted: network.encrypted || (network.spec?.encrypted ?? false),
    routed: network.routed,
    internal: network.spec?.internal ?? false,
    gateways: network.gateways,
    endpoints: rows.entries,
    services: entries,
    stackNames: stackNamesOn(tx, entries, rows.entries),
    ingress: network.spec?.ingress ?? false,
    addedSubnets: subnetsOf(network)
      .slice(1)
      .map(({ subnet }) => subnet),
    ipv6Subnet: network.ipv6Subnet,
    ipv6Gateway: network.ipv6Gateway,
    sharedGateway: network.gateway,
    ...(network.spec?.sealed && { sealed: true }),
    ...(network.retiring && { retiring: true }),
    ...(network.encryption && { encryptionStep: network.encryption.step }),
  }
}

/** Whether two tables are equal apart from their endpoints. */
export function hasSameFrame(a: NetworkTable, b: NetworkTable): boolean {
  return equal({ ...a, endpoints: [] }, { ...b, endpoints: [] })
}

/**
 * Returns the network's endpoint for an address, or undefined if none of the tasks that hold the
 * address is listed.
 */
export function endpointAt(
  tx: ReadTx,
  network: Network,
  address: string,
  holders: readonly Task[],
): EndpointRow | undefined {
  if (address === '') return undefined
  let chosen: Task | undefined
  for (const task of holders)
    if (isListed(task, tx.get('node', task.nodeId)) && (!chosen || precedes(task, chosen)))
      chosen = task
  if (!chosen) return undefined
  // A standalone container publishes its ports only while its task runs.
  const isPublished =
    chosen.serviceId !== '' || (network.spec?.ingress === true && isServing(chosen))
  return {
    entry: endpointOf(tx, chosen, network, tx.get('node', chosen.nodeId)),
    ownerId: isPublished ? ownerId(chosen) : '',
  }
}

/**
 * A task on a DOWN node stays in the endpoint tables, because other nodes may still reach it. Once
 * it has been replaced and is drained, it is omitted, so that agents close their connections.
 */
function isListed(task: Task, node: Node | undefined): boolean {
  if (!isLive(task) || observedState(task) < TaskState.ASSIGNED || node === undefined) return false
  // A stale host still sends requests to its own replaced tasks, which need their peers to respond.
  return (
    !isAbandoned(task, node) ||
    (isStaleHost(node) && task.leaving !== null && !wasStoppedFirst(task))
  )
}

/** Whether the task has been replaced and drained, on a node that cannot stop it. */
function isAbandoned(task: Task, node: Node | undefined): boolean {
  return isLostNode(node) && !isDesired(task) && !isStopHeld(task) && !isFallbackTask(task)
}

/**
 * Decides which task is listed in the endpoint table when two tasks share an address: those of
 * one slot, or a standalone container and its replacement.
 */
function precedes(a: Task, b: Task): boolean {
  const more = precedence(a) - precedence(b)
  return more > 0 || (more === 0 && a.createdOrder > b.createdOrder)
}

function precedence(task: Task): number {
  const state = observedState(task)
  if (!isDesired(task)) return state === TaskState.RUNNING ? 1 : 0
  const isUnstarted = isStandalone(task) && task.status?.container?.state === 'created'
  if (state === TaskState.RUNNING) return isUnstarted ? 2 : 3
  return state === TaskState.STARTING ? 2 : 0
}

function endpointOf(
  tx: ReadTx,
  task: Task,
  network: Network,
  node: Node | undefined,
): EndpointEntry {
  const attachment = task.networks.find(a => a.networkId === network.id)
  const isTakingOver =
    task.desiredState === TaskState.READY && tx.get('service', task.serviceId)?.predecessors.length
  return {
    taskId: task.id,
    address: attachment?.address ?? '',
    mac: task.status?.container?.macs[network.id] ?? attachment?.mac ?? '',
    ipv6Address: attachment?.ipv6Address ?? '',
    nodeId: task.nodeId,
    serviceId: ownerId(task),
    names: namesOf(task, node),
    aliases: isTakingOver ? [] : (attachment?.aliases ?? []),
    ...availabilityOf(tx, task, network, node),
    ports: network.spec?.ingress ? (task.endpoint?.ports ?? []).filter(isMeshPort) : [],
    project: projectOfTask(task),
    namedNetworks: task.networks.filter(({ networkId }) => hasNames(tx, networkId)).length,
    nameservers: task.spec?.container?.dns?.nameservers ?? [],
    links: task.spec?.networks.flatMap(({ links }) => links) ?? [],
    routePorts: network.spec?.ingress ? task.routePorts : [],
    exposedPort: network.spec?.ingress ? onlyExposedPort(task) : 0,
    ...(network.spec?.internal && hasOnlyInternalNetworks(tx, task) && { internal: true }),
  }
}

function hasOnlyInternalNetworks(tx: ReadTx, { networks, localNetworks, status }: Task): boolean {
  return (
    networks.every(({ networkId }) => tx.get('network', networkId)?.spec?.internal) &&
    localNetworks.every(({ internal }) => internal) &&
    !status?.container?.onDefaultBridge
  )
}

/** The ingress network has no DNS names. */
function hasNames(tx: ReadTx, networkId: string): boolean {
  return tx.get('network', networkId)?.spec?.ingress === false
}

function availabilityOf(
  tx: ReadTx,
  task: Task,
  network: Network,
  node: Node | undefined,
): Pick<EndpointEntry, 'weight' | 'state'> {
  const state = endpointState(task, node)
  if (network.spec?.ingress && state === EndpointState.ENDPOINT_READY) {
    if (task.routeHold) return { weight: 1, state: EndpointState.ENDPOINT_UNREPLACED }
    // The members of a group fall back one at a time, so failing ones may run for minutes.
    const isFailing = task.specVersion > lastGoodVersion(tx.get('service', task.serviceId))
    return { weight: isFailing ? 0 : 1, state }
  }
  if (state !== EndpointState.ENDPOINT_STARTING) return { weight: 1, state }
  if (network.spec?.ingress) return { weight: isExpectedSoon(task, node) ? 1 : 0, state }
  // Clustered programs look up their peers and themselves before they listen.
  const needsNames = awaitsPorts(task) && !isLostNode(node)
  return needsNames ? { weight: 0, state: EndpointState.ENDPOINT_READY } : { weight: 1, state }
}

/** Whether it is worth holding requests for a task that is not ready. */
function isExpectedSoon(task: Task, node: Node | undefined): boolean {
  const isFailing = task.crashCount > 1 || hasFailedToListen(task) || isHealthOverdue(task)
  const isStarting = observedState(task) < TaskState.RUNNING || awaitsContainer(task)
  return isStarting && !isFailing && !isLostNode(node)
}

function endpointState(task: Task, node: Node | undefined): EndpointState {
  if (isFallbackTask(task))
    return isEngineUp(node) ? EndpointState.ENDPOINT_UNREPLACED : EndpointState.ENDPOINT_FALLBACK
  if (!isDesired(task)) return EndpointState.ENDPOINT_DRAINING
  if (!isServing(task)) return EndpointState.ENDPOINT_STARTING
  return isLostNode(node) ? EndpointState.ENDPOINT_UNCONFIRMED : EndpointState.ENDPOINT_READY
}

function namesOf(task: Task, node: Node | undefined): readonly string[] {
  // The slot's names stay with the predecessor while a successor is only prepared.
  const isWaiting = task.desiredState === TaskState.READY && task.startAfterMs === 0
  if ((isWaiting && !isStandalone(task)) || isAbandoned(task, node)) return [containerName(task)]
  const names = [taskName(task), isStandalone(task) ? shortIdOf(task) : containerName(task)]
  const hostname = task.spec?.container?.hostname ?? ''
  if (hostname === '') return names.concat(task.storage?.hostname ?? [])
  try {
    const expanded = node ? expandTask(task, node).container?.hostname : hostname
    return [...names, expanded ?? hostname]
  } catch {
    // The hostname template is invalid. The agent reports that error when it rejects the task.
    return names
  }
}

/**
 * Returns the container's short ID, which Docker registers as a DNS name in addition to the
 * container name.
 */
function shortIdOf(task: Task): string {
  return task.status?.container?.containerId.slice(0, 12) || containerName(task)
}

/**
 * Builds a service's table entry. On ordinary networks its ports are used to answer SRV queries; on
 * the ingress network they are load-balanced.
 */
function serviceEntry(tx: ReadTx, id: string, network: Network): ServiceEntry | undefined {
  const service = tx.get('service', id)
  if (!service) return containerEntry(tx, id, network)
  const { spec } = effectiveService(service)
  const source = tx.get(
    'service',
    service.rollout?.hookOf || (service.oneOff?.source?.serviceId ?? ''),
  )
  const [virtualIp = '', ...inheritedVirtualIps] = virtualIpsOf(service)
    .filter(({ networkId }) => networkId === network.id)
    .map(({ address }) => address)
  const client = network.spec?.ingress ? undefined : (source ?? service)
  return {
    serviceId: id,
    name: nameOf(service),
    virtualIp,
    inheritedVirtualIps,
    mode: spec?.endpoint?.mode ?? EndpointMode.VIP,
    ports: network.spec?.ingress ? openMeshPorts(tx, service) : (service.endpoint?.ports ?? []),
    aliases: aliasesOn(tx, service, network.id),
    project: projectOfService(service),
    group: groupEntries(service).get(network.id) ?? null,
    reservedNames: client?.reservedNames ?? [],
    ...(Boolean(client?.reservedStackNames) && { reservesStackNames: true }),
  }
}

/**
 * Builds the table entry for a standalone container's published ports. It resembles a single-task
 * service with no name or virtual IP.
 */
function containerEntry(tx: ReadTx, id: string, network: Network): ServiceEntry | undefined {
  const ports = (tx.get('container', id)?.spec?.ports ?? []).filter(isMeshPort)
  if (!network.spec?.ingress || ports.length === 0) return undefined
  return make(v1.ServiceEntry, { serviceId: id, mode: EndpointMode.DNSRR, ports })
}
