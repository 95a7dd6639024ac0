// Describes a route from the state in the store.
import {
  CertificateIssuer,
  type RouteCertificateStatus,
  type RouteNodeStatus,
  type RouteProblem,
  type RouteStatus,
  RouteTls,
  type WebRoute,
} from '../../../proto/index.ts'
import type { BrokenPath } from '../../../services/net/broken-paths.ts'
import { isRolloutHeld } from '../../../services/release/rollout.ts'
import { isUpdating } from '../../../services/release/update.ts'
import { outgoingSpec } from '../../../services/release/working-revision.ts'
import { isPrivateName } from '../../../services/routes/private-names.ts'
import { routeUrl } from '../../../services/routes/url.ts'
import type { WantedCertificate } from '../../certificates/wanted.ts'
import type { ResolvedRoute } from '../../routes/entries.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type RouteBackends, authFailure, backendsOf, pathProblems } from './backends.ts'
import { sharedMiddlewareWarnings } from '../../routes/middlewares.ts'
import { serviceClaim } from '../../routes/claims.ts'
import { routeMoveText } from '../../routes/moves.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'

export const FORWARD_AUTH_FEATURE = 'forward auth'

/** The facts that all routes share. */
export interface RouteSurroundings {
  readonly tx: ReadTx
  readonly nowMs: number
  readonly wanted: ReadonlyMap<string, WantedCertificate>
  /** Set if no node serves routes. */
  readonly nodeProblem: RouteProblem | undefined
  readonly paths: readonly BrokenPath[]
  readonly mayView: (owner: string) => boolean
}

export function routeStatus(around: RouteSurroundings, resolved: ResolvedRoute): RouteStatus {
  const { entry, workload, peers } = resolved
  const route = entry.route ?? resolved.route
  const { failure, warnings = [], ...backends } = backendsOf(around.tx, resolved)
  const certificate = certificateOf(around, route)
  const closed = { part: 'route', reason: `the route is closed: ${route.closed}`, next: '' }
  const failures: readonly RouteBackends['failure'][] = [
    route.closed === '' ? undefined : { state: 'closed', problem: closed },
    around.nodeProblem && { state: 'no node', problem: around.nodeProblem },
    failure,
    authFailure(around.tx, entry),
  ]
  return {
    id: entry.id,
    host: route.host,
    url: routeUrl(around.tx.cluster(), route),
    ownerKind: workload.kind,
    ownerId: workload.id,
    ownerName: workload.name,
    peerNames: peers.map(({ name }) => name).sort(),
    redirectHost: route.redirectHost,
    ...backends,
    features: featuresOf(route),
    certificate,
    dns: null,
    state: failures.find(Boolean)?.state ?? 'serving',
    problems: [
      ...failures.flatMap(each => each?.problem ?? []),
      ...warnings,
      ...moveProblems(around, resolved),
      ...sharedMiddlewareWarnings(around.tx, around.tx.get(workload.kind, workload.id)).map(
        reason => ({ part: 'route', reason, next: '' }),
      ),
      ...pathProblems(around.tx, resolved, around.paths),
      ...(certificate ? certificateProblems(route, certificate, around.nowMs) : []),
    ],
  }
}

/** A successor with a wrong port runs without an error, and never takes over. */
function moveProblems(
  { tx, mayView }: RouteSurroundings,
  { move, entry }: ResolvedRoute,
): readonly RouteProblem[] {
  if (!move) return []
  const { from, to, declared } = move
  const workload = serviceClaim(tx, to)
  if (!mayView(workload.owner))
    return [{ part: 'tasks', reason: routeMoveText(move, 'to'), next: '' }]
  const { failure } = backendsOf(tx, { workload, route: declared, entry, peers: [] })
  const isSettled = !isUpdating(to) && !isRolloutHeld(to) && !outgoingSpec(to)
  if (!isSettled || !failure || !['no port', 'not listening'].includes(failure.state))
    return [{ part: 'tasks', reason: routeMoveText(move), next: `skein why ${nameOf(to)}` }]
  const reason = `cannot move from ${nameOf(from)} to ${nameOf(to)}: ${failure.problem.reason}`
  return [{ ...failure.problem, part: 'successor', reason }]
}

/** Returns the problem that all routes have if no node serves them. */
export function nodeProblemOf(nodes: readonly RouteNodeStatus[]): RouteProblem | undefined {
  if (nodes.some(({ state }) => state === 'serving')) return undefined
  const [node] = ['starting', 'failed', 'disconnected'].flatMap(
    state => nodes.find(each => each.state === state) ?? [],
  )
  const cause = node ? `on ${node.name}, ${node.problem}` : "none matches the proxy's constraints"
  return {
    part: 'nodes',
    reason: `no node serves routes: ${cause}`,
    next: node ? node.next : 'skein proxy status',
  }
}

function featuresOf(route: WebRoute): readonly string[] {
  const features = {
    h2c: route.h2c,
    'backend TLS': route.backendTls,
    CORS: route.cors !== null,
    'path rewrites': route.rewrites.length > 0,
    'strip path': route.stripPath,
    'plain HTTP allowed': route.allowHttp,
    'request headers': Object.keys(route.requestHeaders).length > 0,
    'response headers': Object.keys(route.responseHeaders).length > 0,
    'allow list': route.allow.length > 0,
    'basic auth': route.basicAuth !== null,
    [FORWARD_AUTH_FEATURE]: route.forwardAuth !== null,
    'sticky cookie': route.stickyCookie !== '',
    'from labels': route.fromLabels,
  }
  return Object.entries(features).flatMap(([name, isUsed]) => (isUsed ? [name] : []))
}

function certificateOf(
  { tx, wanted }: RouteSurroundings,
  { host, tls }: WebRoute,
): RouteCertificateStatus | null {
  const wantedIssuer = wanted.get(host)?.issuer
  if (wantedIssuer === undefined || tls === RouteTls.TLS_OFF) return null
  const stored = tx.get('certificate', host)
  return {
    issuer: stored?.chainPem ? stored.issuer : CertificateIssuer.ISSUER_NONE,
    wantedIssuer,
    notAfterMs: stored?.notAfterMs ?? 0,
    renewAtMs: stored?.renewAtMs ?? 0,
    error: stored?.error ?? '',
    nextAttemptMs: stored?.nextAttemptMs ?? 0,
  }
}

function certificateProblems(
  { host, tls }: WebRoute,
  { issuer, wantedIssuer, notAfterMs, error }: RouteCertificateStatus,
  nowMs: number,
): readonly RouteProblem[] {
  const problems: RouteProblem[] = []
  const add = (reason: string, next = ''): number =>
    problems.push({ part: 'certificate', reason, next })
  const isIssued = issuer !== CertificateIssuer.ISSUER_NONE
  if (isIssued && notAfterMs <= nowMs) add(`the certificate for ${host} has expired`)
  if (error !== '') add(`the last attempt to get a certificate for ${host} failed: ${error}`)
  else if (!isIssued) add(`the certificate for ${host} has not been issued yet`)
  const isByDefault = tls === RouteTls.TLS_AUTO && wantedIssuer === CertificateIssuer.ISSUER_CLUSTER
  if (isByDefault && !isPrivateName(host))
    add(
      `browsers do not trust the cluster's own certificate for the public name ${host}`,
      'skein certificate enable',
    )
  return problems
}
