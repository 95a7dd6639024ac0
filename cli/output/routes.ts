// Explains routes in text.
import type { ListRoutesResponse, RouteNodeStatus, RouteStatus } from '../../proto/index.ts'
import { namesText, pluralize } from '../../services/format/counted.ts'
import { dueText, routeCertificateText } from '../../services/format/route-status.ts'

const DNS_VERDICTS: Readonly<Record<string, string>> = {
  here: 'points to this cluster',
  elsewhere: 'points elsewhere',
  missing: 'no record',
  unknown: 'unknown; behind NAT or a load balancer, the name may still work from outside',
}

/** Returns a paragraph for each route, and one for the nodes, which is the same for all routes. */
export function routeLines(
  { routes, nodes }: ListRoutesResponse,
  nowMs: number,
): readonly string[] {
  if (routes.length === 0) return []
  return [...routes.flatMap(route => linesOf(route, nowMs)), ...nodeLines(nodes)]
}

function linesOf(route: RouteStatus, nowMs: number): readonly string[] {
  const { dns, features, problems } = route
  const addresses = dns?.addresses.length ? ` (${namesText(dns.addresses)})` : ''
  const facts = [
    ['target', targetText(route)],
    ['options', features.join(', ')],
    ['dns', dns ? `${DNS_VERDICTS[dns.verdict] ?? dns.verdict}${addresses}` : ''],
    ['certificate', certificateText(route, nowMs)],
    // The nodes' problems are listed once, below all routes.
    ...problems
      .filter(({ part }) => part !== 'nodes')
      .flatMap(({ reason, next }) => [
        ['problem', reason],
        ['next', next],
      ]),
  ]
  const shown = facts.filter(([, text]) => text !== '')
  return [`${route.url}  ${route.state}`, ...shown.map(([name, text]) => `  ${name}: ${text}`)]
}

function targetText(route: RouteStatus): string {
  const { ownerKind, ownerName, peerNames, redirectHost, port, readyTasks, tasks } = route
  const owner = `${ownerKind}${peerNames.length > 0 ? 's' : ''} ${namesText([ownerName, ...peerNames])}`
  if (redirectHost !== '') return `redirect to ${redirectHost}, defined by ${owner}`
  const ready = `${readyTasks} of ${pluralize(tasks, 'task')} ready`
  return `${owner}${port === 0 ? '' : `, port ${port}`}, ${ready}`
}

function certificateText({ certificate }: RouteStatus, nowMs: number): string {
  const text = routeCertificateText(certificate, nowMs)
  const { nextAttemptMs = 0, renewAtMs = 0, issuer, wantedIssuer } = certificate ?? {}
  if (nextAttemptMs > 0) return `${text}, next attempt ${dueText(nextAttemptMs, nowMs)}`
  const renews = renewAtMs > 0 && issuer === wantedIssuer
  return renews ? `${text}, renews ${dueText(renewAtMs, nowMs)}` : text
}

function nodeLines(nodes: readonly RouteNodeStatus[]): readonly string[] {
  const names = (some: readonly RouteNodeStatus[]): string =>
    namesText(some.map(({ name }) => name))
  const serving = nodes.filter(({ state }) => state === 'serving')
  const troubled = nodes.filter(({ problem }) => problem !== '')
  return [
    serving.length === 0 ? 'served by no node' : `served by ${names(serving)}`,
    ...[...Map.groupBy(troubled, ({ state, problem }) => `${state} ${problem}`).values()].flatMap(
      alike => {
        const { state, problem, next } = alike[0] as RouteNodeStatus
        const head = `  ${state === 'serving' ? 'on' : 'not by'} ${names(alike)}: ${problem}`
        return next === '' ? [head] : [head, `    next: ${next}`]
      },
    ),
  ]
}
