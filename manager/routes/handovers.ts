// Pairs the services that serve routes and ports on behalf of a successor with that successor.
// @see docs/design/handover.md#between-services
import type { Port, Service, WebRoute } from '../../proto/index.ts'
import { addTo, memoized } from '../../runtime/collections.ts'
import { addressesOf, bindsAllAddresses, portKey, portsConflict } from '../../services/net/port.ts'
import { effectiveService } from '../../services/release/rollout.ts'
import { routeId } from '../../services/routes/identity.ts'
import { keptPorts } from '../allocator/ports.ts'
import { storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'

/** What a service serves on behalf of one successor. Only a retiring one has routes here. */
export interface TrafficHandover {
  readonly from: Service
  readonly to: Service
  /** As the successor declares them. */
  readonly routes: readonly WebRoute[]
  /** On the addresses that both publish, with the previous service's modes and targets. */
  readonly ports: readonly Port[]
}

export function trafficHandovers(tx: ReadTx): readonly TrafficHandover[] {
  return indexOf(tx.list('service')).all
}

/** Returns the handovers that have the service on either side. */
export function trafficHandoversOf(tx: ReadTx, { id }: Service): readonly TrafficHandover[] {
  return indexOf(tx.list('service')).byService.get(id) ?? []
}

const indexOf = memoized((services: readonly Service[]) => {
  const all = handoversAmong(services)
  const byService = new Map<string, TrafficHandover[]>()
  for (const each of all) for (const { id } of [each.from, each.to]) addTo(byService, id, each)
  return { all, byService }
})

function handoversAmong(services: readonly Service[]): readonly TrafficHandover[] {
  const serving = services.filter(({ retiring, retirement, movingPorts }) =>
    retiring ? !retirement?.handedOver : movingPorts.length > 0,
  )
  if (serving.length === 0) return []
  const declaring = new Map<string, Service[]>()
  for (const to of services.filter(({ retiring }) => !retiring))
    for (const key of keysOf(to, to.spec?.routes, to.spec?.endpoint?.ports))
      addTo(declaring, key, to)
  return serving.flatMap(from => {
    const spec = from.retiring ? effectiveService(from).spec : null
    const [routes, ports] = [
      spec?.routes ?? [],
      [...(spec?.endpoint?.ports ?? []), ...keptPorts(from)],
    ]
    return [...new Set(keysOf(from, routes, ports).flatMap(key => declaring.get(key) ?? []))]
      .filter(to => to !== from)
      .map(to => handoverOf(from, to, routes, ports))
      .filter(each => each.routes.length + each.ports.length > 0)
  })
}

function keysOf(
  service: Service,
  routes: readonly WebRoute[] = [],
  ports: readonly Port[] = [],
): readonly string[] {
  return [...routes.map(routeId), ...ports.map(portKey)].map(it => `${storedOwner(service)} ${it}`)
}

function handoverOf(
  from: Service,
  to: Service,
  servedRoutes: readonly WebRoute[],
  servedPorts: readonly Port[],
): TrafficHandover {
  const forwards = ({ redirectHost }: WebRoute): boolean => redirectHost === ''
  const ids = new Set(servedRoutes.filter(forwards).map(routeId))
  for (const id of from.retirement?.unservedRoutes ?? []) ids.delete(id)
  const routes = (to.spec?.routes ?? []).filter(route => forwards(route) && ids.has(routeId(route)))
  const ports = (to.spec?.endpoint?.ports ?? []).flatMap(port => {
    const old = servedPorts.find(each => portsConflict(each, port))
    if (!old) return []
    const { mode, target, clientIp } = old
    return { ...port, mode, target, clientIp, hostIp: narrower(old, port).hostIp }
  })
  return { from, to, routes, ports }
}

/** @param b a port whose addresses overlap those of `a` */
function narrower(a: Port, b: Port): Port {
  const prefixOf = (port: Port): number => (bindsAllAddresses(port) ? 0 : addressesOf(port).prefix)
  return prefixOf(a) > prefixOf(b) ? a : b
}
