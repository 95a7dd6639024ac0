// Shows the age and the result of the last backup, and lists the available backups.
import type { ComponentChildren } from 'preact'
import type { VolumeBackup, VolumeSnapshot } from '../../../proto/index.ts'
import { backupWarning } from '../../../services/model/backup-mode.ts'
import type { QueryState } from '../../live/query.ts'
import { now } from '../../live/store.ts'
import { exactTime } from '../../model/time.ts'
import { Button } from '../../parts/button.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Status } from '../../parts/shape.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { backupAge, backupOutcome } from './status.ts'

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

export function Snapshots({
  query: { data, error, isBusy, run },
  action,
}: {
  readonly query: QueryState<{ readonly backups: readonly VolumeSnapshot[] }>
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
  const columns = action ? [...COLUMNS, actionsColumn(action)] : COLUMNS
  return (
    <Table
      label="Available backups"
      columns={columns}
      rows={data.backups}
      empty="The repository contains no backups."
    />
  )
}
