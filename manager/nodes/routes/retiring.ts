// Pairs the services that a deploy has removed with those that take over their routes and ports.
// @see docs/design/handover.md#renamed-services
import type { Port, Service, WebRoute } from '../../../proto/index.ts'
import { addressesOf, bindsAllAddresses, portsConflict } from '../../../services/model/port.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { routeId } from '../../../services/routes/identity.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** A retiring service, and what it serves on behalf of one successor. */
export interface TrafficHandover {
  readonly from: Service
  readonly to: Service
  /** As the successor declares them. */
  readonly routes: readonly WebRoute[]
  /** On the addresses that both publish, with the retiring service's modes and targets. */
  readonly ports: readonly Port[]
}

export function trafficHandovers(tx: ReadTx): readonly TrafficHandover[] {
  const services = tx.list('service')
  return services
    .filter(({ retiring, retirement }) => retiring && !retirement?.handedOver)
    .flatMap(from =>
      services
        .filter(to => !to.retiring && storedOwner(to) === storedOwner(from))
        .map(to => handoverOf(from, to))
        .filter(({ routes, ports }) => routes.length + ports.length > 0),
    )
}

function handoverOf(from: Service, to: Service): TrafficHandover {
  const { spec } = effectiveService(from)
  const forwards = ({ redirectHost }: WebRoute): boolean => redirectHost === ''
  const ids = new Set(spec?.routes.filter(forwards).map(routeId))
  for (const id of from.retirement?.unservedRoutes ?? []) ids.delete(id)
  const routes = (to.spec?.routes ?? []).filter(route => forwards(route) && ids.has(routeId(route)))
  const ports = (to.spec?.endpoint?.ports ?? []).flatMap(port => {
    const old = spec?.endpoint?.ports.find(each => portsConflict(each, port))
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
