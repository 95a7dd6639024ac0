// Short descriptions of the parts of a route's status.
import {
  CertificateIssuer,
  type ListRoutesResponse,
  type RouteCertificateStatus,
  type RouteNodeStatus,
  type RouteProblem,
  type RouteStatus,
} from '../../proto/index.ts'
import { humanDuration } from './duration.ts'

export const ROUTE_ISSUERS: Readonly<Record<CertificateIssuer, string>> = {
  [CertificateIssuer.ISSUER_NONE]: '',
  [CertificateIssuer.ISSUER_ACME]: 'acme',
  [CertificateIssuer.ISSUER_CLUSTER]: 'cluster',
  [CertificateIssuer.ISSUER_SECRET]: 'secret',
}

/** Formats a target such as `shop_web:8080` or `redirect to example.com`. */
export function routeTargetText({ redirectHost, ownerName, peerNames, port }: RouteStatus): string {
  if (redirectHost !== '') return `redirect to ${redirectHost}`
  const peers = peerNames.length === 0 ? '' : ` and ${peerNames.length} more`
  return `${ownerName}${port === 0 ? '' : `:${port}`}${peers}`
}

/** Formats a route such as `https://example.com -> shop_web:8080`. */
export function routeText(route: RouteStatus): string {
  return `${route.url} -> ${routeTargetText(route)}`
}

/** Formats the ready tasks, such as `2/3`. A redirect needs none. */
export function routeReadyText({ redirectHost, readyTasks, tasks }: RouteStatus): string {
  return redirectHost === '' ? `${readyTasks}/${tasks}` : ''
}

/** Formats how many of the nodes that are selected to serve routes do so, such as `2/3`. */
export function servingNodesText(nodes: readonly RouteNodeStatus[]): string {
  const selected = nodes.filter(({ state }) => state !== 'excluded')
  return `${selected.filter(({ state }) => state === 'serving').length}/${selected.length}`
}

/** Formats a certificate, such as `acme, expires in 2 months`. */
export function routeCertificateText(status: RouteCertificateStatus | null, nowMs: number): string {
  if (!status) return 'none'
  const { issuer, wantedIssuer, notAfterMs, error } = status
  if (issuer !== wantedIssuer) {
    const interim =
      issuer === CertificateIssuer.ISSUER_NONE ? '' : ` (using ${ROUTE_ISSUERS[issuer]})`
    return `${ROUTE_ISSUERS[wantedIssuer]}, ${error === '' ? 'pending' : 'failing'}${interim}`
  }
  const expiry = notAfterMs > nowMs ? `expires ${dueText(notAfterMs, nowMs)}` : 'expired'
  return `${ROUTE_ISSUERS[issuer]}, ${expiry}${error === '' ? '' : ', renewal failing'}`
}

/** Formats a future time, such as `in 5 minutes`. */
export function dueText(atMs: number, nowMs: number): string {
  return atMs > nowMs ? `in ${humanDuration(atMs - nowMs).toLowerCase()}` : 'now'
}

/** Describes the problems that keep routes from working until something else is changed. */
export function routeWarnings({ routes, nodes }: ListRoutesResponse): readonly string[] {
  // The cluster's first route starts the proxies, which takes a moment.
  const isStarting = nodes.some(({ state }) => state === 'starting')
  const textOf = ({ reason, next }: RouteProblem): string =>
    next ? `${reason}; next: ${next}` : reason
  return routes.flatMap(({ id, state, problems }) =>
    problems.flatMap(problem => {
      if (problem.part === 'nodes') return isStarting ? [] : [textOf(problem)]
      const isLasting =
        ['route', 'successor'].includes(problem.part) ||
        (problem.part === 'tasks' && ['no port', 'not listening'].includes(state))
      return isLasting ? [`${id}: ${textOf(problem)}`] : []
    }),
  )
}
