import { useEffect, useState } from 'preact/hooks'
import type { AuditEntry } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { auditDetails } from '../../../services/format/audit-details.ts'
import { access } from '../../live/call.ts'
import { useCall } from '../../live/query.ts'
import { auditActionLabel, oneLine, viaLabel } from '../../model/audit-words.ts'
import { Alert } from '../../parts/alert.tsx'
import { Command } from '../../parts/command.tsx'
import { Loading } from '../../parts/loading.tsx'
import { HOUR_MS, Period } from '../../parts/period.tsx'
import { Page } from '../../parts/page.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'

const SHOWN = 500
const TYPING_MS = 400

const COLUMNS: readonly Column<AuditEntry>[] = [
  { head: 'User', cell: ({ who }) => oneLine(who), sort: ({ who }) => who },
  { head: 'When', cell: ({ atMs }) => <Ago atMs={atMs} /> },
  {
    head: 'Action',
    cell: entry => <Action entry={entry} />,
    className: 'words',
  },
  {
    head: 'Outcome',
    cell: ({ outcome, message, dryRun }) =>
      outcome === 'ok' ? (
        <Status look="done" text={dryRun ? 'planned' : 'done'} />
      ) : (
        <Status look="failed" text={oneLine(message || outcome)} />
      ),
    sort: ({ outcome }) => outcome,
    className: 'words',
  },
  {
    head: 'Source',
    cell: ({ from, via }) => [viaLabel(via), from].filter(Boolean).join(', '),
    isExtra: true,
  },
  { head: 'Manager', cell: ({ manager }) => manager, isExtra: true },
]

function Action({ entry }: { readonly entry: AuditEntry }) {
  const name = entry.name || entry.object
  return (
    <>
      {oneLine(auditActionLabel(entry.action))} {name !== '' && <b>{oneLine(name)}</b>}
      {entry.dryRun && ' (dry run)'}
      {auditDetails(entry).map(detail => (
        <div key={detail} class="soft">
          {oneLine(detail)}
        </div>
      ))}
    </>
  )
}

/** The audit log of changes and attempted changes, merged from all managers. */
export function Audit() {
  const [periodMs, setPeriod] = useState<number>(HOUR_MS)
  const [isRefused, setRefused] = useState(false)
  const [text, setText] = useState('')
  const who = text.trim()
  const list = () => {
    const sinceMs = Date.now() - periodMs
    return access.listAudit({ sinceMs, limit: SHOWN, all: true, who, refused: isRefused })
  }
  const { data: response, error, run } = useCall(list)
  useEffect(() => {
    const timer = setTimeout(run, TYPING_MS)
    return () => clearTimeout(timer)
  }, [periodMs, isRefused, who])
  const flags = [
    `--since ${periodMs / 60_000}m`,
    ...(isRefused ? ['--failed'] : []),
    ...(who === '' ? [] : ['--user', shellQuote(who)]),
  ]
  return (
    <Page title="Audit" lead="Changes, logins, shell sessions and denied requests">
      <div class="tools">
        <Period value={periodMs} change={setPeriod} />
        <input
          type="search"
          aria-label="Filter by user"
          placeholder="User name"
          value={text}
          onInput={event => setText(event.currentTarget.value)}
        />
        <label>
          <input type="checkbox" checked={isRefused} onChange={() => setRefused(!isRefused)} />
          Only failed or denied requests
        </label>
      </div>
      <Alert text={error} />
      {!response && error === '' && <Loading what="the audit log" />}
      {response && response.silent.length > 0 && (
        <p class="error">Entries are missing from {response.silent.join(', ')}: no response.</p>
      )}
      {response && (
        <Table
          label="Audit"
          columns={COLUMNS}
          rows={response.entries.toReversed()}
          keyOf={entry =>
            `${entry.manager} ${entry.atMs} ${entry.who} ${entry.action} ${entry.object} ${entry.repeats}`
          }
          empty="No matching entries."
        />
      )}
      {response?.entries.length === SHOWN && <p class="soft">Older entries are not shown.</p>}
      <Command line={['skein audit', ...flags].join(' ')} />
    </Page>
  )
}
