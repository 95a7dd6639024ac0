import {
  EndpointMode,
  type Port,
  type Service,
  type ServiceSpec,
  type VirtualIp,
} from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { effectiveService } from '../../services/release/rollout.ts'
import { prefixFor } from '../../services/net/subnets.ts'
import { equal } from '../../runtime/equal.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import type { AddressReservation } from './address-reservation.ts'
import { isAllocated, isOverlay } from './allocated.ts'
import { checkUnallocated, isDynamic, unavailablePorts, resolvePorts } from './ports.ts'
import { formerNetworks } from './replaced-networks.ts'
import { trafficSpec } from '../../services/routes/working.ts'
import { outgoingSpec } from '../../services/release/working-revision.ts'
import { workingPortsOf } from './working-ports.ts'

/**
 * Allocates `service.endpoint`: a number for each published port that the user left unspecified
 * and, unless the mode is `dnsrr`, a virtual IP on each of the service's allocated networks.
 * Existing allocations are preserved. If an allocation fails, only `blocked_by` is written.
 */
export function allocateService(tx: Tx, reservation: AddressReservation, service: Service): void {
  if (isEndpointAllocated(tx, service)) return
  const spec = trafficSpec(service)?.endpoint ?? null
  const has = service.endpoint?.virtualIps ?? []
  try {
    const before = service.endpoint?.ports ?? []
    const wanted = spec?.ports ?? []
    checkUnallocated(tx, wanted, service.id)
    const former = service.endpoint?.formerPorts ?? []
    const known = [...before, ...former, ...(service.watch?.workingPorts ?? [])]
    const ports =
      wanted.length > 0 ? resolvePorts(wanted, known, unavailablePorts(tx, service.id)) : []
    const isLeft = ({ published }: Port): boolean =>
      isDynamic(published) && !ports.some(port => port.published === published)
    const virtualIps = virtualNetworks(tx, service).flatMap(id => {
      // It has several on one network if it has taken over those of a pruned service.
      const kept = has.filter(vip => vip.networkId === id)
      return kept.length > 0 ? kept : (takeVirtualIp(tx, reservation, id, service.id) ?? [])
    })
    const formerPorts = equal(spec, service.endpoint?.spec) ? former : before.filter(isLeft)
    const endpoint = { spec, ports, virtualIps, formerPorts }
    const watch = service.watch && {
      ...service.watch,
      workingPorts: workingPortsOf(tx, service, ports),
    }
    tx.update('service', { ...service, blockedBy: '', endpoint, watch })
  } catch (error) {
    block(tx, service.id, messageOf(error))
  }
}

/**
 * Returns the endpoint of a new service that needs neither ports nor addresses, so that its tasks
 * do not have to wait for the allocator. Returns null for any other service.
 */
export function immediateEndpoint({ endpoint: spec, task }: ServiceSpec): Service['endpoint'] {
  if ((spec?.ports ?? []).length > 0 || (task?.networks ?? []).length > 0) return null
  return { spec, ports: [], virtualIps: [], formerPorts: [] }
}

/** Returns the IDs of services whose endpoint still has to be allocated. */
export function servicesToAllocate(tx: ReadTx): readonly string[] {
  return tx.list('service').flatMap(service => (isEndpointAllocated(tx, service) ? [] : service.id))
}

/** Whether `service.endpoint` matches the spec. */
export function isEndpointAllocated(tx: ReadTx, service: Service): boolean {
  const { endpoint, watch } = service
  const spec = trafficSpec(service)
  if (!endpoint || !equal(endpoint.spec, spec?.endpoint ?? null)) return false
  if (watch && !equal(watch.workingPorts, workingPortsOf(tx, service, endpoint.ports))) return false
  const wanted = virtualNetworks(tx, service)
  const has = new Set(endpoint.virtualIps.map(({ networkId }) => networkId))
  return has.size === wanted.length && wanted.every(id => has.has(id))
}

/**
 * Records on the service why its tasks could not be allocated addresses. Does nothing if the
 * service's endpoint is not allocated yet.
 */
export function blockForTasks(tx: Tx, serviceId: string, blockedBy: string): void {
  const service = tx.get('service', serviceId)
  if (service && isEndpointAllocated(tx, service)) block(tx, serviceId, blockedBy)
}

/** Sets or clears the reason why a service's endpoint could not be allocated. */
function block(tx: Tx, serviceId: string, blockedBy: string): void {
  const service = tx.get('service', serviceId)
  if (service && service.blockedBy !== blockedBy) tx.update('service', { ...service, blockedBy })
}

/** Returns the IDs of the networks on which the service needs a virtual IP. */
function virtualNetworks(tx: ReadTx, service: Service): readonly string[] {
  const networks = [effectiveService(service).spec, outgoingSpec(service)].flatMap(spec =>
    spec?.endpoint?.mode === EndpointMode.DNSRR ? [] : (spec?.task?.networks ?? []),
  )
  const targets = new Set(networks.map(({ target }) => target))
  for (const { target } of networks)
    for (const { id } of formerNetworks(tx, service, target)) targets.add(id)
  return [...targets].filter(id => {
    const network = tx.get('network', id)
    return network !== undefined && isOverlay(network) && isAllocated(network)
  })
}

function takeVirtualIp(
  tx: ReadTx,
  reservation: AddressReservation,
  networkId: string,
  serviceId: string,
): VirtualIp | undefined {
  const network = tx.get('network', networkId)
  const address = reservation.virtual(networkId, serviceId)
  if (!network || address === undefined) return undefined
  return { networkId, address, prefix: prefixFor(network, address) }
}
