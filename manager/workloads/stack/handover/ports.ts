// Keeps a published port with a service that stays in its stack, until the port's new service is
// ready. A pruned service needs no record, because it keeps its spec.
// @see docs/design/handover.md#ports
import type { MovingPort, Port, Service, ServiceSpec } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { listens } from '../../../../services/task/listening.ts'
import { isLeavingPort } from '../../../../services/net/moving-ports.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { PortSet, portsConflict } from '../../../../services/net/port.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { isRollback } from '../../../../services/release/update.ts'
import { isMeshPort } from '../../../allocator/ingress.ts'
import { isDynamic, type PortRelease } from '../../../allocator/ports.ts'
import { runsWithOtherData, servedData, tasksWithOtherData } from '../../../routes/served-data.ts'
import type { Tx } from '../../../state/store/types.ts'
import { type ServicesBefore, stagedServices } from '../model/comparison.ts'
import type { ServiceHandover } from '../model/holdings.ts'
import { canServeInstead, servingTasks } from './readiness.ts'

/** Returns a test for the ports that the declared services have now, and no longer declare. */
export function releasedPorts(specs: readonly ServiceSpec[]): PortRelease {
  const byName = new Map(specs.map(spec => [specName(spec), spec]))
  return (service, port) => {
    const spec = byName.get(nameOf(service))
    const keepsNumber = isDynamic(port.published) && spec?.endpoint?.ports.some(it => !it.published)
    return spec !== undefined && !keepsNumber && !declares(spec, port)
  }
}

export function recordMovingPorts(
  tx: Tx,
  declared: ServicesBefore,
  handovers: readonly ServiceHandover[],
): void {
  const services = stagedServices(tx, declared)
  const leaving = Map.groupBy(handovers, ({ from }) => from.id)
  const takers = new Map(
    services.flatMap(each => endpointPorts(each.spec).map(port => [port, each] as const)),
  )
  const claimed = new PortSet([...takers.keys()])
  for (const service of services) {
    const added = (leaving.get(service.id) ?? []).flatMap(({ holdings }) =>
      holdings.flatMap(([{ port }, wanted]) =>
        port && wanted.port && [port, wanted.port].some(isMeshPort) ? port : [],
      ),
    )
    const earlier = service.movingPorts.flatMap(({ port }) => port ?? [])
    const ports = [
      ...earlier,
      ...added.filter(port => !earlier.some(it => portsConflict(it, port))),
    ]
    // A later deploy can redirect an unfinished move, even back to the service that has the port.
    const movingPorts = ports.flatMap((port): MovingPort[] => {
      const wanted = claimed.find(port)
      const to = wanted && takers.get(wanted)
      if (!to) return []
      const begun = service.movingPorts.find(it => it.port === port) ?? {
        handedOver: false,
        ...servedData(tx, service),
      }
      // A task in host mode cannot bind the port while the mesh has it, so it passes immediately.
      return [
        { ...begun, port, successorId: to.id, handedOver: begun.handedOver || !isMeshPort(wanted) },
      ]
    })
    setMovingPorts(tx, service, movingPorts)
  }
}

export function advanceMovingPorts(tx: Tx, id: string, nowMs: number): void {
  const from = tx.get('service', id)
  if (!from) return
  const movingPorts = from.movingPorts.flatMap(moving => {
    const { port, successorId } = moving
    const to = tx.get('service', successorId)
    if (!port || !to) return []
    const isAllocated = from.endpoint?.ports.some(each => portsConflict(each, port))
    if (declares(from.spec, port)) return isAllocated || moving.handedOver ? [] : moving
    // A successor that has failed and was rolled back alone leaves the port where it is.
    if (!declares(to.spec, port)) return isRollback(to) && !moving.handedOver ? moving : []
    const serves = (service: Service): boolean =>
      servingTasks(tx, service).some(task => new PortSet(task.endpoint?.ports ?? []).has(port))
    // An old holder without a serving task may only be restarting, so the successor must listen.
    const isPreferred = (): boolean =>
      serves(from) && tasksWithOtherData(tx, from, moving.dataKey).length === 0
        ? canServeInstead(tx, { from, to }, nowMs)
        : servingTasks(tx, to).some(listens) && !runsWithOtherData(tx, to)
    const handedOver = moving.handedOver || (serves(to) && isPreferred())
    // A held rollout keeps the port allocated to both services, so the record must say who serves.
    return handedOver && !isAllocated ? [] : { ...moving, handedOver }
  })
  setMovingPorts(tx, from, movingPorts)
}

function setMovingPorts(tx: Tx, service: Service, movingPorts: readonly MovingPort[]): void {
  if (equal(movingPorts, service.movingPorts)) return
  tx.update('service', { ...service, movingPorts })
  takePortsFromTasks(tx, service, { ...service, movingPorts })
}

/**
 * Removes the ports that have left a service from its up-to-date tasks, which would otherwise be
 * outdated from now on. They stay on the ingress network until they are next replaced.
 */
function takePortsFromTasks(tx: Tx, before: Service, after: Service): void {
  const stays = (port: Port): boolean => !isLeavingPort(port, before) || isLeavingPort(port, after)
  for (const task of tx.tasksOfService(before.id)) {
    const { endpoint } = task
    if (!endpoint || !isDesired(task) || endpoint.ports.every(stays)) continue
    // A staged spec has no version yet, so only the content can be compared.
    if (isDirty({ ...task, specVersion: Infinity }, before, tx.get('node', task.nodeId))) continue
    const own = endpoint.spec && { ...endpoint.spec, ports: endpoint.spec.ports.filter(stays) }
    const spec = own?.ports.length ? own : (after.spec?.endpoint ?? null)
    const ports = endpoint.ports.filter(stays)
    tx.update('task', { ...task, endpoint: { ...endpoint, spec, ports } })
  }
}

const endpointPorts = (spec: ServiceSpec | null): readonly Port[] => spec?.endpoint?.ports ?? []

function declares(spec: ServiceSpec | null, port: Port): boolean {
  return endpointPorts(spec).some(each => portsConflict(each, port))
}
