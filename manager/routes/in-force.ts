// Decides which routes a service has while two of its revisions may serve.
// @see docs/design/handover.md
import {
  RouteTls,
  type Service,
  type Task,
  type WebRoute,
  type TaskProtocol,
} from '../../proto/index.ts'
import { isDesired, isServing } from '../../services/task/task.ts'
import { hasFallenBack, outgoingSpec } from '../../services/release/working-revision.ts'
import { routeId } from '../../services/routes/identity.ts'
import { routePortsOf } from '../../services/routes/servers.ts'
import { outgoingRoutes, trafficSpec, withBackendOf } from '../../services/routes/working.ts'
import { ownerOf } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { RouteClaim } from './claims.ts'
import { isPublishing } from './proxy-ports.ts'
import { proxyPortAmong } from '../allocator/ports.ts'
import { isUpdating, isPaused } from '../../services/release/update.ts'
import { isDirty } from '../../services/task/outdated.ts'

export function takesRequests(task: Task): boolean {
  return isDesired(task) && isServing(task)
}

/** @param claims returns the claims of all workloads */
export function routesInForce(
  tx: ReadTx,
  service: Service,
  claims: () => readonly RouteClaim[],
): readonly WebRoute[] {
  const newest = trafficSpec(service)?.routes ?? []
  const working = outgoingSpec(service)?.routes ?? []
  if (working.length === 0) return newest
  const ready = tx.tasksOfService(service.id).filter(takesRequests)
  const updated = ready.filter(task => isUpdated(service, task))
  const prefersWorking =
    ready.length > 0 ? 2 * updated.length < ready.length : hasFallenBack(service)
  // A task with one port serves every route on it, which would bypass the rules of its own route.
  const isMisdirected = ({ port, redirectHost }: WebRoute): boolean =>
    redirectHost === '' &&
    routePortsOf(working).length > 1 &&
    updated.some(({ routePorts }) => routePorts.length === 1 && routePorts[0] !== port)
  return [
    ...(prefersWorking ? newest.map(route => withBackendOf(route, working)) : newest),
    ...outgoingRoutes(service)
      .filter(route => !isMisdirected(route))
      .flatMap(route => unclaimed(tx, service, route, claims()) ?? []),
  ]
}

/** Returns the tasks whose revision uses another protocol than the route in force. */
export function otherProtocolOf(
  tx: ReadTx,
  serviceId: string,
  route: WebRoute,
): TaskProtocol | undefined {
  const service = tx.get('service', serviceId)
  if (!service) return undefined
  for (const [spec, tasks] of tasksBySpec(tx, service)) {
    const { h2c, backendTls } = withBackendOf(route, spec?.routes ?? [])
    if (h2c !== route.h2c || backendTls !== route.backendTls)
      return { taskIds: tasks.map(({ id }) => id).sort(), h2c, backendTls }
  }
  return undefined
}

/** Groups the tasks by their revision, while two revisions may serve. */
function tasksBySpec(tx: ReadTx, service: Service): ReadonlyMap<Service['spec'], readonly Task[]> {
  const working = outgoingSpec(service)
  if (working)
    return Map.groupBy(tx.tasksOfService(service.id), task =>
      isUpdated(service, task) ? trafficSpec(service) : working,
    )
  if (!isUpdating(service) && !isPaused(service)) return new Map()
  // A revision that has not worked is not retained, but its tasks serve until they are replaced.
  const isOutdated = (task: Task): boolean => isDirty(task, service, tx.get('node', task.nodeId))
  const outdated = tx.tasksOfService(service.id).filter(task => isServing(task) && isOutdated(task))
  const history =
    outdated.length > 0 ? tx.list('revision').filter(each => each.serviceId === service.id) : []
  return Map.groupBy(
    outdated,
    task => history.findLast(({ spec }) => !isDirty(task, { ...service, spec }))?.spec ?? null,
  )
}

function isUpdated({ watch }: Service, { specVersion }: Task): boolean {
  return specVersion > (watch?.workingVersion ?? 0)
}

/** An outgoing route is not reserved, so it yields to whatever a workload has claimed since. */
export function unclaimed(
  tx: ReadTx,
  service: Service,
  route: WebRoute,
  claims: readonly RouteClaim[],
): WebRoute | undefined {
  const takesProxyPort = (claim: RouteClaim): boolean =>
    proxyPortAmong(tx, claim.ports) !== undefined &&
    isPublishing(tx, claim) &&
    !(claim.id === service.id && hasFallenBack(service))
  if (claims.some(takesProxyPort)) return undefined
  const sameHost = claims.flatMap(({ owner, routes, heldRoutes }) =>
    [...routes, ...heldRoutes]
      .filter(({ host }) => host === route.host)
      .map(other => ({ owner, other })),
  )
  const own = ownerOf(tx, 'service', service)
  const hasHostMoved = sameHost.length > 0 && sameHost.every(({ owner }) => owner !== own)
  const isTaken = claims.some(
    ({ id, routes, heldRoutes }) =>
      id !== service.id &&
      [...routes, ...heldRoutes].some(other => routeId(other) === routeId(route)),
  )
  if (hasHostMoved || isTaken) return undefined
  const keepsCertificate =
    sameHost.length === 0 && route.certificate.every(({ secretId }) => tx.get('secret', secretId))
  return keepsCertificate || route.tls === RouteTls.TLS_OFF
    ? route
    : { ...route, tls: RouteTls.TLS_AUTO, certificate: [] }
}
