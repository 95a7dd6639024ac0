// The state of routes: where they lead, and what keeps them from working.
import type { ComponentChildren } from 'preact'
import type { ListRoutesResponse, RouteStatus } from '../../proto/index.ts'
import {
  dueText,
  routeCertificateText,
  routeReadyText,
  routeTargetText,
  servingNodesText,
} from '../../services/format/route-status.ts'
import { control } from '../live/call.ts'
import { usePoll } from '../live/poll.ts'
import { now } from '../live/store.ts'
import { plain } from '../model/ansi.ts'
import type { DisplayState } from '../model/display-state.ts'
import { DNS_LABELS, routeFindings, routePauseMs } from '../model/routes.ts'
import { Alert } from './alert.tsx'
import { Loading } from './loading.tsx'
import { SiteLink } from './port-links.tsx'
import { Status } from './shape.tsx'
import { actionsColumn, type Column, Table } from './table.tsx'
import './routes.css'

/** DNS is checked less often than the rest, because the leader has to resolve every host name. */
const DNS_PAUSE_MS = 60_000
const ROUTE_LOOKS: Readonly<Record<string, DisplayState>> = { serving: 'running', stopped: 'off' }

export interface RoutesState {
  /** Undefined until the first response arrives. */
  readonly found: ListRoutesResponse | undefined
  readonly error: string
}

/** Polls the routes of the given workloads, or all routes if none are given. */
export function useRoutes(ownerIds: readonly string[]): RoutesState {
  const { data, error } = usePoll(
    () => control.listRoutes({ ownerIds }),
    ({ routes }) => routePauseMs(routes.length),
  )
  const checked = usePoll(
    () => control.listRoutes({ ownerIds, checkDns: true }),
    ({ routes }) => (routes.length === 0 ? routePauseMs(0) : DNS_PAUSE_MS),
  )
  const byId = new Map(checked.data?.routes.map(route => [route.id, route]))
  const withDns = (route: RouteStatus): RouteStatus => {
    const { dns = null, problems = [] } = byId.get(route.id) ?? {}
    const ofDns = problems.filter(({ part }) => part === 'dns')
    return { ...route, dns, problems: [...route.problems, ...ofDns] }
  }
  return { found: data && { ...data, routes: data.routes.map(withDns) }, error }
}

/** The table of routes, followed by their problems. */
export function RouteList({
  state: { found, error },
  empty,
  actions,
}: {
  readonly state: RoutesState
  readonly empty: ComponentChildren
  readonly actions?: (route: RouteStatus) => ComponentChildren
}) {
  const last = actions ? [actionsColumn(actions)] : []
  return (
    <>
      <Alert text={error} />
      {!found && error === '' && <Loading what="routes" />}
      {found && (
        <Table
          label="Routes"
          columns={[...columnsFor(servingNodesText(found.nodes)), ...last]}
          rows={found.routes}
          empty={empty}
        />
      )}
      {found && <Findings found={found} />}
    </>
  )
}

function columnsFor(nodes: string): readonly Column<RouteStatus>[] {
  return [
    {
      head: 'Route',
      cell: route => <SiteLink url={route.url} text={route.id} />,
      sort: ({ id }) => id,
      className: 'route-name',
    },
    {
      head: 'State',
      cell: ({ state }) => <Status look={ROUTE_LOOKS[state] ?? 'failed'} text={state} />,
      sort: ({ state }) => state,
    },
    { head: 'Target', cell: route => <Target route={route} />, sort: routeTargetText },
    { head: 'Ready', cell: routeReadyText },
    { head: 'Nodes', cell: () => nodes, isExtra: true },
    {
      head: 'DNS',
      cell: ({ dns }) => (dns ? (DNS_LABELS[dns.verdict] ?? dns.verdict) : 'not checked'),
      className: 'route-dns',
    },
    {
      head: 'Certificate',
      cell: route => <RouteCertificate route={route} />,
      sort: ({ certificate }) => certificate?.notAfterMs ?? 0,
      className: 'words',
    },
  ]
}

function Target({ route }: { readonly route: RouteStatus }) {
  const page = route.ownerKind === 'service' ? 'services' : 'containers'
  return <a href={`#/${page}/${route.ownerId}`}>{routeTargetText(route)}</a>
}

function RouteCertificate({ route: { certificate } }: { readonly route: RouteStatus }) {
  const nextAttemptMs = certificate?.nextAttemptMs ?? 0
  return (
    <>
      {routeCertificateText(certificate, now.value)}
      {nextAttemptMs > 0 && `, next attempt ${dueText(nextAttemptMs, now.value)}`}
    </>
  )
}

function Findings({ found }: { readonly found: ListRoutesResponse }) {
  const findings = routeFindings(found)
  if (findings.length === 0) return null
  return (
    <ul class="findings answer route-problems" aria-label="Problems of routes">
      {findings.map(({ subjects, reason, next }) => (
        <li key={reason + next}>
          <Status look="failed" text={`${subjects}: ${plain(reason)}`} />
          {next !== '' && <p class="soft">Next step: {next}</p>}
        </li>
      ))}
    </ul>
  )
}
