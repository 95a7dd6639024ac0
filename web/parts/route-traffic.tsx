// The live request counts of routes, summed over the nodes.
import type { RequestCounters, RouteTraffic } from '../../proto/index.ts'
import { perSecond, uncountedTexts } from '../../services/format/route-traffic.ts'
import { capitalize } from '../../services/kinds/enum-names.ts'
import { STATUS_CLASSES } from '../../services/routes/counters.ts'
import { control } from '../live/call.ts'
import { usePoll } from '../live/poll.ts'
import { routePauseMs } from '../model/routes.ts'
import { Alert } from './alert.tsx'
import { Allowed } from './allowed.tsx'
import { amountColumn } from './amount-column.ts'
import { Loading } from './loading.tsx'
import { Name } from './name.tsx'
import { Section } from './section.tsx'
import { type Column, Table } from './table.tsx'

const NUMBER = new Intl.NumberFormat('en')

function timeColumn(head: string, counter: keyof RequestCounters): Column<RouteTraffic> {
  return amountColumn(
    head,
    ({ total }) => (total?.requests ? total[counter] : Number.NaN),
    ms => `${NUMBER.format(ms)} ms`,
  )
}

/** Lists the status classes that have occurred, such as `2xx: 1,200 · 5xx: 3`. */
function responsesText({ total }: RouteTraffic): string {
  return STATUS_CLASSES.flatMap(([code, counter]) =>
    total?.[counter] ? `${code}:\u00a0${NUMBER.format(total[counter])}` : [],
  ).join(' · ')
}

/** Keeps a column visible on narrow screens. */
const essential = (column: Column<RouteTraffic>): Column<RouteTraffic> => ({
  ...column,
  isExtra: false,
})

function RequestsLink({ routeId }: RouteTraffic) {
  return (
    <Allowed right="logs" stacks="any">
      <a
        href={`#/routes/requests?route=${encodeURIComponent(routeId)}`}
        title={`Show the requests for ${routeId}`}
      >
        Requests
      </a>
    </Allowed>
  )
}

const COLUMNS: readonly Column<RouteTraffic>[] = [
  { head: 'Route', cell: ({ routeId }) => <Name>{routeId}</Name>, sort: ({ routeId }) => routeId },
  essential(amountColumn('Requests/s', row => row.requestsPerMinute, perSecond)),
  essential(amountColumn('5xx/s', row => row.errorsPerMinute, perSecond)),
  amountColumn('In flight', ({ total }) => total?.inFlight ?? 0, String),
  essential(timeColumn('Mean time', 'meanResponseMs')),
  timeColumn('Longest', 'maxResponseMs'),
  { head: 'Responses', cell: responsesText, className: 'words' },
  { head: 'Log', cell: row => <RequestsLink {...row} /> },
]

/** Shows the traffic of the given workloads' routes, or of all routes if none are given. */
export function Traffic({ ownerIds }: { readonly ownerIds: readonly string[] }) {
  const { data, error } = usePoll(
    () => control.getRouteTraffic({ ownerIds }),
    ({ routes }) => routePauseMs(routes.length),
  )
  return (
    <Section title="Traffic">
      <Alert text={error} />
      <Table
        label="Traffic"
        columns={COLUMNS}
        rows={data?.routes ?? []}
        keyOf={({ routeId }) => routeId}
        empty={data || error ? 'No traffic data.' : <Loading what="traffic" />}
      />
      <p class="soft answer">
        Summed over all nodes. Times are measured to the response headers. Responses are totals
        since each node's proxy or daemon started.
      </p>
      {uncountedTexts(data?.uncounted ?? []).map(text => (
        <p key={text} class="soft">
          {capitalize(text)}
        </p>
      ))}
    </Section>
  )
}
