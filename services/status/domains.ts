// The problems of routes and site certificates.
import {
  CertificateIssuer,
  type CertificateListing,
  NodeState,
  type RouteNodeStatus,
  type RouteStatus,
} from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { dueText } from '../format/route-status.ts'
import { certificateStatus, isExpiring } from '../routes/certificate-status.ts'
import { storedOrderWait } from '../routes/order-limit.ts'
import type { Finding, StatusState } from './problem.ts'

/** The exit codes of a container that was asked to stop, or was then killed. */
const STOPPED_EXIT_CODES = [0, 137, 143]

/** @param failing the IDs of the services that have a problem */
export function routeCheck(
  state: StatusState,
  nodes: readonly RouteNodeStatus[],
  failing: ReadonlySet<string>,
): (route: RouteStatus) => Finding | undefined {
  // Nodes are UNKNOWN until they have connected to a new leader.
  const isProxyExpected = nodes.some(
    node =>
      node.state === 'starting' ||
      state.get('node', node.nodeId)?.status?.state === NodeState.UNKNOWN,
  )
  /** Whether the route's workload is starting, being updated, or stopped on purpose. */
  const isIdle = ({ ownerKind, ownerId }: RouteStatus): boolean => {
    if (ownerKind === 'service') return !failing.has(ownerId)
    const task = state.get('task', state.get('container', ownerId)?.taskId ?? '')
    const { exitCode = 0, oomKilled, crashLoop } = task?.status?.container ?? {}
    return STOPPED_EXIT_CODES.includes(exitCode) && !oomKilled && !crashLoop
  }
  return route => {
    const { part, reason = '', next = '' } = route.problems[0] ?? {}
    if (part === 'responses')
      return { code: 'route-failing', message: `is returning errors: ${reason}`, remedy: next }
    const stuck = route.problems.find(each => each.part === 'successor')
    if (stuck && route.state === 'serving')
      return {
        code: 'route-failing',
        severity: 'warning',
        message: stuck.reason,
        remedy: stuck.next,
      }
    if (route.state === 'serving' || route.state === 'stopped') return undefined
    if (route.state === 'no node' && isProxyExpected) return undefined
    if (route.state === 'no task' && route.readyTasks === 0 && isIdle(route)) return undefined
    return {
      code: 'route-failing',
      message: `${route.state === 'unknown' ? 'may be' : 'is'} unavailable: ${reason}`,
      remedy: next || `skein route why ${shellQuote(route.host)}`,
    }
  }
}

export function certificateFinding(
  listing: CertificateListing,
  nowMs: number,
): Finding | undefined {
  const { id = '', error = '', notAfterMs: expiresAtMs = 0 } = listing.certificate ?? {}
  const status = certificateStatus(listing, nowMs)
  const remedy =
    listing.wantedIssuer === CertificateIssuer.ISSUER_SECRET
      ? 'store a valid certificate in a new secret, and update the route'
      : `fix the cause, then run: skein certificate renew ${shellQuote(id)}`
  const details = {
    remedy: storedOrderWait(listing.certificate)?.override ?? remedy,
    output: [error],
  }
  if (status === 'failed')
    return { code: 'certificate-invalid', message: 'has no certificate', ...details }
  if (status === 'expired')
    return { code: 'certificate-invalid', message: 'has an expired certificate', ...details }
  if (status !== 'renewal failed' && !isExpiring(listing, nowMs)) return undefined
  if (status === 'renewal failed' && listing.certificate?.issuer !== listing.wantedIssuer) {
    const message = 'could not get a certificate from its new issuer, and still uses the old one'
    return { code: 'certificate-expiring', message, expiresAtMs, ...details }
  }
  const failure = status === 'renewal failed' ? ' and could not be renewed' : ''
  const message = `has a certificate that expires ${dueText(expiresAtMs, nowMs)}${failure}`
  return { code: 'certificate-expiring', message, expiresAtMs, ...details }
}
