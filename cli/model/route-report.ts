// The routes in the output of `route why --format json` and `why --format json`. See
// docs/reference/json-output.md.
import type { ListRoutesResponse, RouteCertificateStatus } from '../../proto/index.ts'
import { ROUTE_ISSUERS } from '../../services/format/route-status.ts'
import { timeReport } from '../output/report.ts'

export function routeReports({ routes, nodes }: ListRoutesResponse): readonly object[] {
  const nodeReports = nodes.map(({ name, state, problem, next }) => ({
    Node: name,
    State: state,
    Problem: problem,
    Next: next,
  }))
  return routes.map(route => ({
    Route: route.id,
    URL: route.url,
    State: route.state,
    Kind: route.ownerKind,
    Targets: [route.ownerName, ...route.peerNames],
    Port: route.port || null,
    RedirectHost: route.redirectHost,
    ReadyTasks: route.readyTasks,
    Tasks: route.tasks,
    Features: route.features,
    Nodes: nodeReports,
    DNS: route.dns && { Verdict: route.dns.verdict, Addresses: route.dns.addresses },
    Certificate: route.certificate && certificateReport(route.certificate),
    Problems: route.problems.map(({ part, reason, next }) => ({
      Part: part,
      Reason: reason,
      Next: next,
    })),
  }))
}

function certificateReport(certificate: RouteCertificateStatus): object {
  return {
    Issuer: ROUTE_ISSUERS[certificate.issuer],
    WantedIssuer: ROUTE_ISSUERS[certificate.wantedIssuer],
    Expires: timeReport(certificate.notAfterMs),
    Renews: timeReport(certificate.renewAtMs),
    Error: certificate.error,
    NextAttempt: timeReport(certificate.nextAttemptMs),
  }
}
