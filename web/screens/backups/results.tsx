// Shows the age and the result of the last backup, and lists the available backups.
import type { ComponentChildren } from 'preact'
import type { VolumeBackup, VolumeSnapshot } from '../../../proto/index.ts'
import { isStackOnly } from '../../../services/backup/destinations.ts'
import { backupWarning } from '../../../services/backup/mode.ts'
import type { QueryState } from '../../live/query.ts'
import { now } from '../../live/store.ts'
import { exactTime } from '../../model/time.ts'
import { Button } from '../../parts/button.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Status } from '../../parts/shape.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { backupAge, backupOutcome, scheduleSummary } from './status.ts'

export const SHORT_SNAPSHOT = 8

export function AgeBadge({ backup }: { readonly backup: VolumeBackup | null }) {
  const { tone, text } = backupAge(backup, now.value)
  return (
    <span
      class={`badge ${tone}`}
      title={backup?.succeededAtMs ? exactTime(backup.succeededAtMs) : undefined}
    >
      {text}
    </span>
  )
}

/** Describes the schedule of a volume's destination, and says if it is the stack's. */
export function VolumeSchedule({ backup }: { readonly backup: VolumeBackup }) {
  const stack = backup.stackSet?.stack
  return (
    <>
      {scheduleSummary(backup)}
      {stack && (
        <div class="soft">
          {isStackOnly(backup) ? 'Set for all of' : 'Also backed up with'}{' '}
          <a href={`#/stacks/${stack}`}>stack {stack}</a>
        </div>
      )}
    </>
  )
}

export function Outcome({ backup }: { readonly backup: VolumeBackup }) {
  const { runId, readBytes, totalBytes, copiesError } = backup
  return (
    <>
      <Status {...backupOutcome(backup)} />
      {/* The size of the previous backup is the best available estimate of the total. */}
      {runId !== '' && totalBytes > 0 && (
        <div>
          <progress aria-label="Backup progress" value={Math.min(0.99, readBytes / totalBytes)} />
        </div>
      )}
      {copiesError !== '' && <p class="soft">Copies are missing: {copiesError}</p>}
      {backupWarning(backup) !== '' && <p class="soft">Warning: {backupWarning(backup)}</p>}
      {backup.damage.map(({ nodeId, detail }) => (
        <p key={nodeId} class="soft">
          Damage was found: {detail}
        </p>
      ))}
    </>
  )
}

const COLUMNS: readonly Column<VolumeSnapshot>[] = [
  { head: 'Time', cell: ({ atMs }) => exactTime(atMs) },
  { head: 'Age', cell: ({ atMs }) => <Ago atMs={atMs} /> },
  { head: 'ID', cell: ({ id }) => <code>{id.slice(0, SHORT_SNAPSHOT)}</code>, isExtra: true },
]

export function snapshotFlaws({ torn, lacks }: VolumeSnapshot): readonly string[] {
  return [...(torn ? ['may be inconsistent'] : []), ...(lacks ? [`lacks ${lacks}`] : [])]
}

const FLAWS: Column<VolumeSnapshot> = {
  head: 'Warning',
  cell: snapshot => snapshotFlaws(snapshot).join('; '),
  className: 'words',
}

export function Snapshots({
  query: { data, error, isBusy, run },
  action,
}: {
  readonly query: QueryState<{
    readonly backups: readonly VolumeSnapshot[]
    readonly warnings?: readonly string[]
  }>
  readonly action?: ((snapshot: VolumeSnapshot) => ComponentChildren) | undefined
}) {
  if (error !== '')
    return (
      <div class="empty">
        <p class="error">Failed to list the backups: {error}</p>
        <div class="actions">
          <Button disabled={isBusy} onClick={run}>
            Try again
          </Button>
        </div>
      </div>
    )
  if (!data) return <Loading what="backups" />
  const hasFlaws = data.backups.some(each => snapshotFlaws(each).length > 0)
  const columns = [
    ...COLUMNS,
    ...(hasFlaws ? [FLAWS] : []),
    ...(action ? [actionsColumn(action)] : []),
  ]
  return (
    <>
      <Table
        label="Available backups"
        columns={columns}
        rows={data.backups}
        empty="The repository contains no backups."
      />
      {[...new Set(data.warnings)].map(text => (
        <p key={text} class="soft">
          Warning: {text}
        </p>
      ))}
    </>
  )
}
