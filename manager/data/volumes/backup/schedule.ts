import type { Volume, VolumeBackup } from '../../../../proto/index.ts'
import type { OperationOutcome } from '../../../controller/operations.ts'
import { withVerification } from '../holders/damage.ts'
import { withHolder } from '../holders/records.ts'
import { endRun, runningExtra, startNextRequest } from './requests.ts'
import { nextStackRunMs, withStackRun } from './stack-set.ts'

/** Retry interval after a failed backup, unless the scheduled interval is shorter. */
const RETRY_MS = 600_000
/** Maximum interval between checks for overdue backups. */
export const CHECK_INTERVAL_MS = 60_000
/** The first backup uploads everything, so it may run for this long without being overdue. */
const FIRST_RUN_MS = 3_600_000

/** The result of a successful backup run. */
export type BackupRunSummary = Pick<VolumeBackup, 'snapshot' | 'totalBytes' | 'addedBytes'> &
  Partial<
    Pick<
      VolumeBackup,
      | 'setId'
      | 'capturedAtMs'
      | 'pausedMs'
      | 'knownRepositories'
      | 'torn'
      | 'nextPauseAtMs'
      | 'uncheckedCommand'
    >
  > & {
    /** The node that holds the backup, if the repository is `cluster`. */
    readonly holderId?: string
    /** See VolumeReport.damage. */
    readonly damage?: string
  }

/**
 * Returns the start time of the next scheduled backup in Unix milliseconds, or undefined if there
 * is no schedule.
 */
export function nextBackupMs(backup: VolumeBackup): number | undefined {
  const { everyMs, askedAtMs, error, cancelled } = backup
  if (everyMs === 0) return undefined
  return askedAtMs + (error === '' || cancelled ? everyMs : Math.min(everyMs, RETRY_MS))
}

/**
 * Whether a volume with scheduled backups has had no successful backup within the last two
 * intervals.
 */
export function isLate(volume: Volume, nowMs: number): boolean {
  const { backup, firstUsedAtMs, meta } = volume
  if (!backup || backup.everyMs === 0) return false
  const sinceMs = backup.succeededAtMs || firstUsedAtMs || (meta?.createdAtMs ?? nowMs)
  return nowMs > Math.max(sinceMs, backup.scheduledAtMs) + 2 * backup.everyMs
}

/**
 * Returns the time at which to check the backup schedules again, in Unix milliseconds, or undefined
 * if there are no schedules.
 * @param isStackWaiting whether a volume that has its own schedule must delay its stack's backup
 */
export function nextCheckMs(
  backups: readonly VolumeBackup[],
  nowMs: number,
  isStackWaiting: (backup: VolumeBackup) => boolean = () => false,
): number | undefined {
  if (backups.length === 0) return undefined
  return backups
    .filter(({ runId }) => runId === '')
    .reduce(
      (first, backup) =>
        Math.min(
          first,
          nextBackupMs(backup) ?? Infinity,
          isStackWaiting(backup) ? Infinity : nextStackRunMs(backup),
        ),
      nowMs + CHECK_INTERVAL_MS,
    )
}

/**
 * Returns an updated backup state if a backup is due or the `late` flag has changed, and undefined
 * otherwise.
 */
export function plannedBackup(
  backup: VolumeBackup,
  isOverdue: boolean,
  nowMs: number,
  newRunId: () => string,
  isStackWaiting = false,
): VolumeBackup | undefined {
  const isFirstRun = backup.runId !== '' && backup.succeededAtMs === 0 && backup.error === ''
  const isExcused = isFirstRun && !backup.late && nowMs < backup.askedAtMs + FIRST_RUN_MS
  const late = isOverdue && !isExcused
  const requested = startNextRequest(backup, nowMs)
  if (requested) return { ...requested, late }
  if (backup.runId === '' && !isStackWaiting && nowMs >= nextStackRunMs(backup))
    return { ...withStackRun({ ...backup, runId: newRunId(), askedAtMs: nowMs }), late }
  const isDue = backup.runId === '' && nowMs >= (nextBackupMs(backup) ?? Infinity)
  if (isDue) return { ...backup, runId: newRunId(), askedAtMs: nowMs, late }
  return late === backup.late ? undefined : { ...backup, late }
}

/** Returns the backup state as it should be after a backup run has ended. */
export function afterRun(
  backup: VolumeBackup,
  outcome: OperationOutcome<BackupRunSummary>,
  nowMs: number,
): VolumeBackup {
  const after =
    'error' in outcome
      ? endRun(backup, { error: outcome.error.message })
      : endRun(withSnapshot(backup, outcome.result, nowMs), outcome.result)
  // A one-off backup to another destination leaves the other fields unchanged, because they
  // describe the repository for scheduled backups.
  if (runningExtra(backup)) return after
  const ended = { ...after, cancelled: false }
  if ('error' in outcome) return { ...ended, error: outcome.error.message }
  return { ...withVerification(ended, outcome.result.damage ?? '', nowMs), error: '' }
}

/** Records the current run's verified snapshot, unless it is recorded already. */
export function withSnapshot(
  backup: VolumeBackup,
  summary: BackupRunSummary,
  nowMs: number,
): VolumeBackup {
  const { holderId: nodeId, damage: _, ...result } = summary
  // The address of a repository held by another node changes with each run, so that repository is
  // not recorded.
  const knownRepositories = (!nodeId && result.knownRepositories) || backup.knownRepositories
  if (runningExtra(backup)) return { ...backup, knownRepositories }
  if (result.snapshot === backup.snapshot && result.setId === backup.setId) return backup
  // The backup started after it was requested, so it includes all data written before the request.
  const capture = { setId: backup.runId, capturedAtMs: backup.askedAtMs, pausedMs: 0 }
  const { torn: _torn, uncheckedCommand: _unchecked, ...earlier } = backup
  const succeeded = {
    ...earlier,
    ...capture,
    ...result,
    knownRepositories,
    succeededAtMs: nowMs,
    late: false,
  }
  if (!nodeId) return succeeded
  const { snapshot, setId, capturedAtMs, torn } = succeeded
  return withHolder(succeeded, { nodeId, snapshot, setId, capturedAtMs, ...(torn && { torn }) })
}

/** Whether the current run has recorded its snapshot, and has yet to remove expired ones. */
export function isPruning(backup: VolumeBackup | null): boolean {
  if (!backup || backup.runId === '' || runningExtra(backup)) return false
  return backup.capturedAtMs >= backup.askedAtMs
}
