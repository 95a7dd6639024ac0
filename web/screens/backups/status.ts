// Describes the schedule and the results of a volume's or the cluster's backups.
import type { Volume, VolumeBackup } from '../../../proto/index.ts'
import { formatDuration } from '../../../services/resource/parse.ts'
import { backupsByInterval } from '../../../services/backup/destinations.ts'
import { pausesIfNeeded } from '../../../services/backup/mode.ts'
import { describeRetention } from '../../../services/backup/retention.ts'
import { size } from '../../model/text.ts'
import { ago } from '../../model/time.ts'

/** A backup is overdue after this many intervals. The managers report it as late after two. */
const OVERDUE_INTERVALS = 1.5

export interface BackupAge {
  readonly tone: 'good' | 'wait' | 'bad'
  readonly text: string
}

/** Rates the age of the last successful backup. */
export function backupAge(backup: VolumeBackup | null, nowMs: number): BackupAge {
  if (!backup) return { tone: 'wait', text: 'Not backed up' }
  const { succeededAtMs, scheduledAtMs, everyMs, late } = backup
  if (succeededAtMs === 0) return { tone: late ? 'bad' : 'wait', text: 'No backup yet' }
  const text = ago(succeededAtMs, nowMs)
  const dueMs = Math.max(succeededAtMs, scheduledAtMs) + OVERDUE_INTERVALS * everyMs
  if (late) return { tone: 'bad', text: `${text}, overdue` }
  return everyMs > 0 && nowMs > dueMs
    ? { tone: 'wait', text: `${text}, overdue` }
    : { tone: 'good', text }
}

export interface BackupOutcome {
  readonly look: 'starting' | 'failed' | 'off' | 'done'
  readonly text: string
}

/** Describes the running backup, or the last one if none is running. */
export function backupOutcome(backup: VolumeBackup): BackupOutcome {
  const { runId, readBytes, stoppedSinceMs, cancelled, error, succeededAtMs, totalBytes } = backup
  if (runId !== '') {
    const read = readBytes > 0 ? `, ${size(readBytes)} read` : ''
    const stopped = stoppedSinceMs > 0 ? ' (containers are stopped)' : ''
    return { look: 'starting', text: `Backing up${read}${stopped}` }
  }
  if (cancelled) return { look: 'off', text: 'Cancelled' }
  if (error !== '') return { look: 'failed', text: `Failed: ${error}` }
  if (succeededAtMs === 0) return { look: 'off', text: 'Waiting for the first backup' }
  return { look: 'done', text: `Succeeded, ${size(totalBytes)}` }
}

/** Sorts failed and late backups first, then volumes that are overdue or have no backup. */
export function backupUrgency(backup: VolumeBackup | null, nowMs: number): number {
  if (backup && backupOutcome(backup).look === 'failed') return 0
  return ['bad', 'wait', 'good'].indexOf(backupAge(backup, nowMs).tone)
}

/** Returns the destination that most needs attention, to represent the volume in a list. */
export function mostUrgentBackup(volume: Volume, nowMs: number): VolumeBackup | null {
  const urgency = (backup: VolumeBackup): number => backupUrgency(backup, nowMs)
  return backupsByInterval(volume).toSorted((a, b) => urgency(a) - urgency(b))[0] ?? null
}

/** Formats a duration as the CLI accepts it, without trailing zero units: `6h` or `1h30m`. */
export function shortDuration(ms: number): string {
  return formatDuration(ms)
    .replace(/(?<=m)0s$/, '')
    .replace(/(?<=h)0m$/, '')
}

export function scheduleSummary(backup: VolumeBackup): string {
  const { everyMs } = backup
  if (everyMs === 0) return 'On request only'
  return `Every ${shortDuration(everyMs)}, keep ${describeRetention(backup) || 'all'}`
}

/** Says what a backup does with the containers. */
export function modeSummary(backup: VolumeBackup): string {
  if (backup.pause) return 'Paused briefly'
  if (backup.stop) return 'Stopped and restarted'
  return pausesIfNeeded(backup) ? 'Paused briefly if a file was modified' : 'Keep running'
}

/** Hides the password of a repository URL. */
export function withoutPassword(repository: string): string {
  return repository.replace(/(:\/\/[^/:@]*):[^/@]*@/, '$1:***@')
}
