// Checks routes against the rest of the cluster. Run these checks after all workloads of the
// transaction have been written, so that a deploy can move a route from one service to another, and
// so that a caller who may not route a name learns nothing about its current owner.
import { X509Certificate } from 'node:crypto'
import type { Service, StandaloneContainer, WebRoute } from '../../../proto/index.ts'
import { ErrorCollector } from '../../../runtime/error-collector.ts'
import { objectError } from '../../../runtime/errors.ts'
import { matchingHosts } from '../../../services/routes/hosts.ts'
import { routeId } from '../../../services/routes/identity.ts'
import { routePortsOf } from '../../../services/routes/servers.ts'
import { parseCertificateBundle } from '../../nodes/ca/site-bundle.ts'
import { changedRoutes, type ClaimChange, findRouteConflicts } from '../../routes/changes.ts'
import { containerClaim, serviceClaim } from '../../routes/claims.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { withErrorContext } from './error-context.ts'

/**
 * @param before the earlier version of each service that the transaction may have changed, by ID,
 * or undefined for a new service
 * @throws StatusError InvalidArgument or NotFound
 */
export function checkServiceRoutes(
  tx: ReadTx,
  before: ReadonlyMap<string, Service | undefined>,
  nowMs: number,
): void {
  const changes = [...before].flatMap(([id, earlier]) => {
    const service = tx.get('service', id)
    return service
      ? { before: earlier && serviceClaim(tx, earlier), after: serviceClaim(tx, service) }
      : []
  })
  checkChanges(tx, changes, nowMs)
}

/** @throws StatusError InvalidArgument or NotFound */
export function checkContainerRoutes(
  tx: ReadTx,
  created: StandaloneContainer,
  nowMs: number,
): void {
  checkChanges(tx, [{ before: undefined, after: containerClaim(tx, created) }], nowMs)
}

function checkChanges(tx: ReadTx, changes: readonly ClaimChange[], nowMs: number): void {
  const conflicts = findRouteConflicts(tx, changes)
  const checkCertificate = certificateChecker(tx, nowMs)
  const errors = new ErrorCollector()
  for (const change of changes)
    errors.run(() => {
      const what = `${change.after.kind} ${change.after.name}`
      const conflict = conflicts.get(change.after)
      if (conflict !== undefined) throw objectError('InvalidArgument', what, conflict)
      for (const route of changedRoutes(change))
        withErrorContext(what, () => {
          checkCertificate(route)
          checkForwardAuth(tx, route)
        })
    })
  errors.throwAny()
}

/** Parsing is slow, so a certificate is parsed again only for a host that it does not list. */
function certificateChecker(tx: ReadTx, nowMs: number): (route: WebRoute) => void {
  const listed = new Map<string, ReadonlySet<string>>()
  return route => {
    const { host, certificate } = route
    if (certificate.length === 0) return
    const key = certificate.map(({ secretId }) => secretId).join()
    if (
      matchingHosts(host)
        .slice(0, -1)
        .some(name => listed.get(key)?.has(`DNS:${name}`))
    )
      return
    const names = certificate.map(({ secretName }) => secretName).join(' and ')
    const { chainPem } = withErrorContext(`route ${routeId(route)}: secret ${names}`, () => {
      const secrets = certificate.map(({ secretId }) => tx.resolve('secret', secretId))
      return parseCertificateBundle(
        secrets.map(({ spec }) => spec?.data ?? new Uint8Array()),
        host,
        nowMs,
      )
    })
    listed.set(key, new Set(new X509Certificate(chainPem).subjectAltName?.split(', ')))
  }
}

/**
 * Labels often refer to a service that another project deploys later. Such a route is accepted, and
 * stays closed until the service can be reached.
 */
function checkForwardAuth(tx: ReadTx, route: WebRoute): void {
  if (!route.forwardAuth || route.fromLabels) return
  const { service: name } = route.forwardAuth
  const [service] = tx.byName('service', name)
  if (routePortsOf(service?.spec?.routes ?? []).length > 0) return
  const problem = service
    ? `the proxy cannot reach forward auth service ${name}, because it has no route; give it one, which "allow" can restrict to your own addresses`
    : `forward auth service ${name} does not exist; deploy it first, with a route of its own`
  throw objectError('InvalidArgument', `route ${routeId(route)}`, problem)
}
