// Decides which of a service's ports the routing mesh opens.
// @see docs/design/handover.md
import type { Port, Service } from '../../../proto/index.ts'
import { PortSet, portKey, portsConflict } from '../../../services/net/port.ts'
import { isPaused, isRollback, isUpdating } from '../../../services/release/update.ts'
import { hasFallenBack, outgoingSpec } from '../../../services/release/working-revision.ts'
import { isMeshPort } from '../../allocator/ingress.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { takesRequests } from '../../routes/in-force.ts'
import { trafficHandoversOf } from '../../routes/handovers.ts'
import { tasksWithOtherData, tasksWithOtherMounts } from '../../routes/served-data.ts'
import { trafficSpec } from '../../../services/routes/working.ts'
import { keptPorts, proxyPortAmong } from '../../allocator/ports.ts'

export function openMeshPorts(tx: ReadTx, service: Service): readonly Port[] {
  const handovers = trafficHandoversOf(tx, service)
  const served = handovers.flatMap(({ from, ports }) => (from.id === service.id ? ports : []))
  if (service.retiring) return served.filter(isMeshPort)
  const changing = new PortSet([
    ...handovers.flatMap(({ ports }) => ports),
    ...service.movingPorts.flatMap(({ port }) => port ?? []),
  ])
  // Its successor was rolled back, or the service has declared the port again.
  const unclaimed = keptPorts(service).filter(port => !served.some(it => portsConflict(it, port)))
  const own = ownPorts(tx, service).filter(port => !changing.has(port))
  const hasItsData = (port: Port): boolean =>
    service.movingPorts
      .filter(moving => moving.port && portsConflict(moving.port, port))
      .every(moving => tasksWithOtherData(tx, service, moving.dataKey).length === 0)
  const kept = [...served, ...unclaimed].filter(isMeshPort).filter(hasItsData)
  return [...withoutEarlyPorts(tx, service, own), ...kept]
}

/** A port that comes together with other mounts opens once the earlier revision no longer serves. */
function withoutEarlyPorts(tx: ReadTx, service: Service, ports: readonly Port[]): readonly Port[] {
  const spec = trafficSpec(service)
  if (ports.length === 0 || !(service.watch || isUpdating(service) || isPaused(service)))
    return ports
  const earlier = tasksWithOtherMounts(tx, service, spec?.task)
  const declared = new Set(spec?.endpoint?.ports.map(portKey))
  const isEarly = (key: ReturnType<typeof portKey>): boolean =>
    declared.has(key) &&
    earlier.some(({ endpoint }) => !endpoint?.ports.some(each => portKey(each) === key))
  return ports.filter(port => !isEarly(portKey(port)))
}

function ownPorts(tx: ReadTx, service: Service): readonly Port[] {
  const allocated = service.endpoint?.ports ?? []
  const mesh = allocated.filter(isMeshPort)
  const working = outgoingSpec(service)
  if (!working) return isRollback(service) ? [...mesh, ...restoredPorts(tx, service, mesh)] : mesh
  const isBack = hasFallenBack(service)
  const isServed = (port: Port): boolean =>
    tx
      .tasksOfService(service.id)
      .some(
        task =>
          takesRequests(task) &&
          task.endpoint?.ports.some(each => isMeshPort(each) && portKey(each) === portKey(port)),
      )
  // The mesh would take the port away from the working revision's containers, or from the proxy.
  const displaces = (port: Port): boolean =>
    working.endpoint?.ports.some(each => !isMeshPort(each) && portsConflict(each, port))
      ? isBack || !isServed(port)
      : isBack && working.routes.length > 0 && proxyPortAmong(tx, [port]) !== undefined
  // Nodes bind the ports of the mesh, so a new task in host mode needs its port to be closed.
  const newer = isBack ? mesh : allocated
  const kept = (service.watch?.workingPorts ?? []).filter(
    port => !newer.some(each => portsConflict(each, port)),
  )
  return [...mesh.filter(port => !displaces(port)), ...kept]
}

/**
 * A rollback ends the watch that has kept the working revision's ports open, and the allocator
 * restores them only in a later transaction. Until then, those that its tasks serve stay open.
 */
function restoredPorts(tx: ReadTx, { id, spec }: Service, mesh: readonly Port[]): readonly Port[] {
  const open = new PortSet(mesh)
  return (spec?.endpoint?.ports ?? [])
    .filter(port => isMeshPort(port) && port.published > 0 && !open.has(port))
    .flatMap(
      port =>
        tx
          .tasksOfService(id)
          .filter(takesRequests)
          .flatMap(task => task.endpoint?.ports ?? [])
          .find(each => isMeshPort(each) && portsConflict(each, port)) ?? [],
    )
}
