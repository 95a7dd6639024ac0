import { messageOf, StatusError } from '../../runtime/errors.ts'
import type {
  Endpoint,
  LocalNetwork,
  NetworkAttachment,
  NetworkAttachmentSpec,
  Service,
  Task,
} from '../../proto/index.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { matchesEndpoint } from '../../services/net/moving-ports.ts'
import { displayName, specName } from '../../services/kinds/object-names.ts'
import { PortSet } from '../../services/net/port.ts'
import { isDesired, observedState } from '../../services/task/task.ts'
import { macOf } from '../../services/net/ip.ts'
import { isNodeLocal } from '../../services/net/local.ts'
import { addressFor, ipv6AddressFor, hasStaticAddresses } from '../../services/template/expand.ts'
import { equal } from '../../runtime/equal.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import type { AddressReservation } from './address-reservation.ts'
import { holdsAddresses } from './held-addresses.ts'
import { keptPorts } from './ports.ts'
import { ingressNetwork, isMeshPort } from './ingress.ts'
import { isAllocated, isOverlay } from './allocated.ts'
import { statusIn } from '../state/task-status.ts'
import { isStandby, isStandbyFor } from '../../services/task/standby.ts'
import { trafficSpec } from '../../services/routes/working.ts'
import { withHostname } from './hostnames.ts'
import { awaitsRecord, inheritedAddress } from './member-addresses.ts'
import { bridgingAttachments } from './replaced-networks.ts'
import { portsOfWorkingTask } from './working-ports.ts'

/**
 * Moves a task from NEW to PENDING by allocating an IP and MAC address on each of its networks and
 * copying its service's ports. Returns '' on success. On failure, records the reason on the task,
 * leaves the task NEW and returns the reason.
 */
export function allocateTask(
  tx: Tx,
  reservation: AddressReservation,
  taskId: string,
  nowMs: number,
): string {
  const task = tx.get('task', taskId)
  if (!task?.status || observedState(task) !== TaskState.NEW) return ''
  if (!isDesired(task)) return ''
  try {
    const service = task.serviceId === '' ? undefined : tx.get('service', task.serviceId)
    tx.update('task', allocated(tx, reservation, task, endpointOf(tx, task, service), nowMs))
    return ''
  } catch (error) {
    const reason = messageOf(error)
    if (task.status.error !== reason) {
      const status = { ...task.status, message: 'waiting for network allocation', error: reason }
      tx.update('task', { ...task, status })
    }
    return reason
  }
}

/**
 * Allocates addresses for a service task as it is created, so that the task is only written once.
 * The task is left NEW for the allocator if its service is blocked, if its spec requests static
 * addresses, if it is a new member of a group, or if no address is free.
 */
export function allocateOnCreate(
  tx: Tx,
  reservation: AddressReservation,
  task: Task,
  nowMs: number,
): Task {
  const service = tx.get('service', task.serviceId)
  if (!service?.endpoint || service.blockedBy !== '' || !isDesired(task)) return task
  if (!equal(service.endpoint.spec, task.endpoint?.spec ?? null)) return task
  if (task.spec?.networks.some(hasStaticAddresses) || awaitsRecord(tx, service, task)) return task
  try {
    return allocated(tx, reservation, task, service.endpoint, nowMs)
  } catch {
    return task
  }
}

/** @throws StatusError in the same cases as attachmentOf() */
function allocated(
  tx: Tx,
  reservation: AddressReservation,
  task: Task,
  own: Task['endpoint'],
  nowMs: number,
): Task {
  const service = task.serviceId === '' ? undefined : tx.get('service', task.serviceId)
  const endpoint = own && service?.movingPorts.length ? withKeptPorts(own, service) : own
  const wanted = wantedNetworks(tx, { ...task, endpoint })
  const networks = wanted.flatMap(each => attachmentOf(tx, reservation, task, each) ?? [])
  const bridging = service ? wanted.flatMap(each => bridgingAttachments(tx, service, each)) : []
  return {
    ...(service ? withHostname(tx, service, task) : task),
    networks: [...networks, ...bridging.flatMap(each => ifAvailable(tx, reservation, task, each))],
    localNetworks: localNetworks(tx, task),
    endpoint,
    status: statusIn(task, TaskState.PENDING, 'pending task scheduling', nowMs),
  }
}

/** A network may be replaced because it is full, so a task does not wait for an address on it. */
function ifAvailable(
  tx: Tx,
  reservation: AddressReservation,
  task: Task,
  wanted: NetworkAttachmentSpec,
): readonly NetworkAttachment[] {
  try {
    const attachment = attachmentOf(tx, reservation, task, wanted)
    return attachment ? [attachment] : []
  } catch (error) {
    if (error instanceof StatusError) return []
    throw error
  }
}

/** A new task also serves the ports of the mesh that its service keeps for a successor. */
function withKeptPorts(endpoint: Endpoint, service: Service): Endpoint {
  const own = new PortSet(endpoint.ports)
  const kept = keptPorts(service).filter(port => isMeshPort(port) && !own.has(port))
  return { ...endpoint, ports: [...endpoint.ports, ...kept] }
}

function endpointOf(tx: ReadTx, task: Task, service: Service | undefined): Task['endpoint'] {
  if (!service) return task.endpoint
  const spec = task.endpoint?.spec ?? null
  // A new service may have inherited a virtual IP before its own endpoint is allocated.
  if (!service.endpoint || (spec && !service.endpoint.spec && trafficSpec(service)?.endpoint))
    throw new StatusError(
      'Unavailable',
      service.blockedBy ||
        `service ${task.serviceName}: waiting for ports and virtual IPs to be allocated`,
    )
  // A task that differs only in a port which is leaving is up to date, and will not be replaced.
  const isCurrent =
    equal(service.endpoint.spec, service.spec?.endpoint ?? null) && matchesEndpoint(spec, service)
  if (isCurrent || equal(service.endpoint.spec, spec)) return service.endpoint
  if (!service.workingSpec || !equal(service.workingSpec.endpoint, spec)) return task.endpoint
  return { ...service.endpoint, spec, ports: portsOfWorkingTask(tx, service) }
}

/**
 * Allocates the task's attachment to one network. Returns undefined if the network is not an
 * overlay network.
 * @throws StatusError NotFound if the network does not exist, InvalidArgument or ResourceExhausted
 * if the address cannot be allocated, Unavailable if the network has no subnet yet
 */
export function attachmentOf(
  tx: Tx,
  reservation: AddressReservation,
  task: Task,
  wanted: NetworkAttachmentSpec,
): NetworkAttachment | undefined {
  const network = tx.get('network', wanted.target)
  if (!network) throw new StatusError('NotFound', `network ${wanted.target} not found`)
  if (!isOverlay(network)) return undefined
  const name = displayName(network)
  if (!isAllocated(network))
    throw new StatusError(
      'Unavailable',
      network.blockedBy || `network ${name}: waiting for a subnet to be allocated`,
    )
  // A standalone container may reuse its previous address.
  const kept =
    task.networks.find(a => a.networkId === network.id && a.address !== '') ??
    inheritedAddress(tx, task, network.id)
  const fixed = addressFor(wanted, task.slot === 0 ? 1 : task.slot) ?? kept?.address
  const dynamic = (field: AddressField, take: () => string | undefined): string | undefined => {
    try {
      return take()
    } catch (error) {
      const shared = predecessorAddress(tx, task, network.id, field)
      if (shared === undefined) throw error
      return reservation.fixed(network.id, task, shared)
    }
  }
  const address =
    fixed === undefined
      ? dynamic('address', () => reservation.dynamic(network.id, task))
      : reservation.fixed(network.id, task, fixed)
  if (address === undefined)
    throw new StatusError('Unavailable', `network ${name}: waiting for a subnet to be allocated`)
  const ipv6 =
    ipv6AddressFor(wanted, task.slot === 0 ? 1 : task.slot) ?? (kept?.ipv6Address || undefined)
  const ipv6Address =
    ipv6 === undefined
      ? dynamic('ipv6Address', () => reservation.ipv6(network.id, task))
      : reservation.fixed(network.id, task, ipv6)
  return {
    networkId: network.id,
    address,
    mac: wanted.mac || macOf(address),
    aliases: wanted.aliases,
    ipv6Address: ipv6Address ?? '',
  }
}

type AddressField = 'address' | 'ipv6Address'

/** Returns the address that a standby shares with another task of its slot if the pool is full. */
function predecessorAddress(
  tx: ReadTx,
  task: Task,
  networkId: string,
  field: AddressField,
): string | undefined {
  if (!isStandby(task)) return undefined
  const { serviceId, slot, nodeId } = task
  return (slot === 0 ? tx.tasksOnNode(nodeId) : tx.tasksOfSlot(serviceId, slot))
    .filter(other => isStandbyFor(task, other) && holdsAddresses(other))
    .flatMap(({ networks }) => networks)
    .findLast(attachment => attachment.networkId === networkId && attachment[field] !== '')?.[field]
}

/** Returns the task's node-local networks. */
export function localNetworks(tx: ReadTx, { spec }: Task): readonly LocalNetwork[] {
  return (spec?.networks ?? []).flatMap(({ target, aliases, driverOptions }) => {
    const wanted = tx.get('network', target)?.spec
    if (!wanted || !isNodeLocal(wanted)) return []
    const { driver, configFrom, internal } = wanted
    const name = specName(wanted) || target
    return { networkId: target, name, driver, configFrom, internal, aliases, driverOptions }
  })
}

/**
 * Returns the networks in the task's spec, plus the ingress network if the task publishes ports or
 * serves routes.
 */
function wantedNetworks(tx: Tx, task: Task): readonly NetworkAttachmentSpec[] {
  const named = task.spec?.networks ?? []
  const ports = task.endpoint?.ports.length ? task.endpoint.ports : task.endpoint?.spec?.ports
  if (task.routePorts.length === 0 && !(ports ?? []).some(isMeshPort)) return named
  const ingress = ingressNetwork(tx)
  if (!ingress) throw new StatusError('Unavailable', 'waiting for the ingress network')
  if (named.some(({ target }) => target === ingress.id)) return named
  return [...named, make(v1.NetworkAttachmentSpec, { target: ingress.id })]
}
