import type { VolumeBackup } from '../../../../proto/index.ts'
import { enqueueBackup, extraBackupOf, restartBackup } from './requests.ts'
import { type SettingsRequest, withSettings } from './settings.ts'

interface BackupRequest extends Pick<SettingsRequest, 'update'> {
  readonly settings: VolumeBackup
  readonly isExtra: boolean
  readonly runId: string
  readonly nowMs: number
}

/**
 * Applies a backup request for a volume or the cluster. Returns the resulting backup state and the
 * ID of the run that fulfills the request.
 * @throws StatusError any error from enqueueBackup()
 */
export function requestBackup(
  stored: VolumeBackup,
  { settings, isExtra, update, runId, nowMs }: BackupRequest,
): { readonly backup: VolumeBackup; readonly runId: string } {
  const newRepository = update?.newRepository ?? false
  if (isExtra)
    return enqueueBackup(
      stored,
      { id: runId, extra: extraBackupOf(settings), newRepository },
      nowMs,
    )
  const backup = withSettings(stored, settings, nowMs)
  // A client that sends no `update` waits for the current backup run rather than a queued one, so
  // its request must replace the current run.
  if (!update) return { backup: restartBackup(backup, runId, nowMs), runId }
  return enqueueBackup(backup, { id: runId, extra: null, newRepository }, nowMs)
}
