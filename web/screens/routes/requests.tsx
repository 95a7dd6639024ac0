// The latest requests that the proxies have recorded, for one route or for all.
import { RefreshCw } from 'lucide-preact'
import { useState } from 'preact/hooks'
import type { AccessLogEntry } from '../../../proto/index.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { get } from '../../live/call.ts'
import { useQueryParameters } from '../../live/location.ts'
import { useQuery } from '../../live/query.ts'
import { size } from '../../model/text.ts'
import { exactTime } from '../../model/time.ts'
import { Alert } from '../../parts/alert.tsx'
import { amountColumn } from '../../parts/amount-column.ts'
import { Button } from '../../parts/button.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Name } from '../../parts/name.tsx'
import { Page } from '../../parts/page.tsx'
import { Select } from '../../parts/select.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import './requests.css'

const STATUSES = [
  ['', 'All statuses'],
  ['5xx', 'Server errors (5xx)'],
  ['4xx', 'Client errors (4xx)'],
  ['3xx', 'Redirects (3xx)'],
  ['2xx', 'Successes (2xx)'],
  ['slow', 'Slower than a second'],
] as const

const COLUMNS: readonly Column<AccessLogEntry>[] = [
  { head: 'Time', cell: ({ timeMs }) => exactTime(timeMs), sort: ({ timeMs }) => timeMs },
  {
    head: 'Status',
    cell: ({ status }) => (
      <Status
        look={status >= 500 ? 'failed' : status >= 400 || status === 0 ? 'off' : 'running'}
        text={String(status || 'none')}
      />
    ),
    sort: ({ status }) => status,
  },
  {
    head: 'Request',
    cell: ({ method, host, path }) => <code>{`${method} ${host}${path}`.trim() || 'invalid'}</code>,
    className: 'request-line',
  },
  { head: 'Client', cell: ({ client }) => client, sort: ({ client }) => client, isExtra: true },
  amountColumn('Size', ({ bytes }) => bytes, size),
  amountColumn(
    'Duration',
    ({ durationMs }) => durationMs,
    ms => `${ms} ms`,
  ),
  {
    head: 'Task',
    cell: ({ taskName, taskId }) => <Name>{taskName || taskId.slice(0, 12)}</Name>,
    isExtra: true,
  },
]

export function RequestsPage() {
  const route = useQueryParameters().get('route') ?? ''
  const [status, setStatus] = useState('')
  const [find, setFind] = useState('')
  const selection = status === 'slow' ? { slow: '' } : status !== '' && { status }
  const query = new URLSearchParams({ route, find, ...selection }).toString()
  const { data, error, isBusy, run } = useQuery(() => get(`/api/requests?${query}`), [query])
  const rows = data?.entries.map((entry, at) => ({ ...entry, id: String(at) })).toReversed() ?? []
  return (
    <Page
      title="Requests"
      above={[['Routes', '#/routes']]}
      lead={`The latest requests for ${route || 'all routes'}, newest first`}
    >
      <div class="tools">
        <input
          type="search"
          aria-label="Search requests"
          placeholder="Path or client, then Enter"
          onChange={event => setFind(event.currentTarget.value.trim())}
        />
        <Select aria-label="Status" options={STATUSES} value={status} change={setStatus} />
        <Button icon={RefreshCw} disabled={isBusy} onClick={run}>
          Refresh
        </Button>
      </div>
      <Alert text={error} />
      {data?.notes.map(note => (
        <p key={note} class="soft">
          {capitalize(note)}
        </p>
      ))}
      <Table<(typeof rows)[number]>
        label="Requests"
        columns={COLUMNS}
        rows={rows}
        empty={data || error ? 'No recorded requests.' : <Loading what="requests" />}
      />
      {rows.length === data?.limit && (
        <p class="soft answer">
          Showing the last {rows.length} requests. For earlier ones, run{' '}
          <code>skein route logs</code>.
        </p>
      )}
    </Page>
  )
}
