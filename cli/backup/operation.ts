// Adapts a requested volume or cluster backup so that waitForOperation() can track it.
import { type VolumeBackup, type Wait, WaitReason } from '../../proto/index.ts'
import type { Api } from '../connection.ts'
import { Failure } from '../failure.ts'
import { bytesText } from '../output/pretty.ts'
import { type OperationState, percentOf, type WatchedOperation } from '../wait/operation.ts'
import { waitOf } from '../../services/wait/wait.ts'

type BackupResult = Pick<
  VolumeBackup,
  'snapshot' | 'repository' | 'totalBytes' | 'addedBytes' | 'torn' | 'uncheckedCommand'
>

/** Watches a cluster backup. The result is a one-line summary. */
export function clusterBackup(
  api: Api,
  initial: VolumeBackup | null,
  runId: string,
): WatchedOperation<string> {
  return {
    name: 'cluster',
    continues: 'the backup is still running',
    async poll() {
      const backup = (await api.control.getCluster({})).cluster?.backup ?? null
      const state = backupState(undefined, initial, backup, runId)
      if (!('result' in state)) return state
      const { snapshot, repository, totalBytes } = state.result
      return { result: `${snapshot} in ${repository}: ${bytesText(totalBytes)}; verified` }
    },
  }
}

/**
 * Returns the progress or result of a requested backup.
 * @param volume its name, or undefined for a backup of the cluster
 * @param initial the backup state that was returned in response to the request
 * @throws Failure with the reason if the backup failed
 */
export function backupState(
  volume: string | undefined,
  initial: VolumeBackup | null,
  backup: VolumeBackup | null,
  runId: string,
): OperationState<BackupResult> {
  const what = volume === undefined ? 'the cluster state' : `volume ${volume}`
  const failure = (why: string): Failure => new Failure(`failed to back up ${what}`, { why: [why] })
  if (!backup) throw failure('its backup settings were removed')
  if (backup.runId === runId) return progressOf(backup)
  const request = backup.requests.find(({ id }) => id === runId)
  if (request?.ended === false) return { wait: earlierBackup(volume) }
  if (!request && initial?.requests.some(({ id }) => id === runId) === true)
    throw new Failure(
      `${what}: the result of this backup is no longer available because newer results replaced it`,
    )
  // Fall back to the overall backup state, because individual requests are not stored until all
  // managers have been upgraded.
  const { error, snapshot, totalBytes, addedBytes, torn, uncheckedCommand } = request ?? backup
  if (error !== '') throw failure(error)
  const { repository } = request?.extra ?? backup
  const flaws = { ...(torn && { torn }), ...(uncheckedCommand && { uncheckedCommand }) }
  return { result: { snapshot, repository, totalBytes, addedBytes, ...flaws } }
}

/** Estimates progress, using the size of the previous backup as the total. */
function progressOf(backup: VolumeBackup): OperationState<never> {
  const { readBytes, totalBytes, stoppedSinceMs } = backup
  const percent = Math.min(99, percentOf(readBytes, totalBytes))
  if (stoppedSinceMs > 0)
    return { note: 'reading the final changes while tasks are stopped', percent }
  const note = readBytes === 0 ? 'backing up' : `backing up: ${bytesText(readBytes)} read`
  return { note, percent }
}

/** A backup of the cluster cannot be cancelled. */
function earlierBackup(volume: string | undefined): Wait {
  const wait = waitOf(WaitReason.WAIT_EARLIER_BACKUP, { subject: volume ?? 'cluster' })
  return volume === undefined ? { ...wait, override: '' } : wait
}
