// The queue of backups that users have requested. A new request waits for the running backup to
// finish, because the running backup may have read some files before their latest changes.
import { make } from '../../../../proto/codec.ts'
import {
  type ExtraBackup,
  type RequestedBackup,
  v1,
  type VolumeBackup,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'

const WAITING_MAX = 4
/** Number of finished requests to retain for clients that poll for the result. */
const ENDED_MAX = 4
const CANCELLED = 'the backup was cancelled'

type Result = Partial<
  Pick<
    RequestedBackup,
    'error' | 'snapshot' | 'totalBytes' | 'addedBytes' | 'torn' | 'uncheckedCommand'
  >
>

/**
 * Queues a backup request, and starts it if no backup is running. Requests that use the stored
 * settings share one queued run.
 * @throws StatusError ResourceExhausted if the queue is full
 */
export function enqueueBackup(
  backup: VolumeBackup,
  { id, extra, newRepository }: Pick<RequestedBackup, 'id' | 'extra' | 'newRepository'>,
  nowMs: number,
): { readonly backup: VolumeBackup; readonly runId: string } {
  const waiting = waitingRequests(backup)
  const shared = extra || newRepository ? undefined : waiting.find(request => !request.extra)
  if (!shared && waiting.length >= WAITING_MAX)
    throw new StatusError(
      'ResourceExhausted',
      `backup queue is full (limit ${WAITING_MAX}); retry after a backup has finished`,
    )
  const added = shared ? [] : [{ ...make(v1.RequestedBackup, { id, newRepository }), extra }]
  const queued = { ...backup, requests: [...backup.requests, ...added] }
  return { backup: startNextRequest(queued, nowMs) ?? queued, runId: shared?.id ?? id }
}

/**
 * Replaces the current backup run with a new run that uses the stored settings, bypassing the
 * queue.
 */
export function restartBackup(backup: VolumeBackup, runId: string, nowMs: number): VolumeBackup {
  return { ...withoutRun(backup), runId, askedAtMs: nowMs }
}

/**
 * Starts the next queued request. Returns undefined if a backup is running or the queue is empty.
 */
export function startNextRequest(backup: VolumeBackup, nowMs: number): VolumeBackup | undefined {
  const [next] = waitingRequests(backup)
  if (!next || backup.runId !== '') return undefined
  const requests = backup.requests.map(each =>
    each === next ? { ...each, startedAtMs: nowMs } : each,
  )
  // A one-off backup to another destination does not postpone the next scheduled backup.
  return { ...backup, requests, runId: next.id, askedAtMs: next.extra ? backup.askedAtMs : nowMs }
}

/**
 * Returns the request for the current run if it is an extra backup (a one-off backup to another
 * destination).
 */
export function runningExtra({ requests, runId }: VolumeBackup): RequestedBackup | undefined {
  return requests.find(({ id, extra }) => id === runId && extra !== null)
}

/** Returns the settings and state that apply to the current backup run. */
export function runSettings(backup: VolumeBackup): VolumeBackup {
  const request = runningExtra(backup)
  const newRepository = backup.requests.some(each => each.id === backup.runId && each.newRepository)
  if (!request) return { ...backup, newRepository }
  const run = { runId: request.id, newRepository, askedAtMs: request.startedAtMs }
  return make(v1.VolumeBackup, {
    ...request.extra,
    ...run,
    knownRepositories: backup.knownRepositories,
  })
}

export function extraBackupOf(settings: VolumeBackup): ExtraBackup {
  const { repository, secret, keep, pause, stop, before, beforeService, confined } = settings
  const content = settings.withContent === true && { withContent: true }
  const kept = {
    keep,
    retention: settings.retention,
    ...(settings.autoPause && { autoPause: true }),
  }
  return { repository, secret, ...kept, pause, stop, before, beforeService, confined, ...content }
}

/** Ends the current backup run, and records its result for the users who requested it. */
export function endRun(backup: VolumeBackup, result: Result): VolumeBackup {
  const requests = endRequests(backup.requests, ({ id }) => id === backup.runId, result)
  return { ...withoutRun(backup), requests }
}

/**
 * Cancels the running backup and all queued backup requests. Scheduled backups resume after one
 * interval.
 */
export function cancelBackups(backup: VolumeBackup, nowMs: number): VolumeBackup {
  const error = CANCELLED
  const requests = endRequests(backup.requests, ({ ended }) => !ended, { error })
  const isOwnRun = backup.runId !== '' && !runningExtra(backup)
  const own = isOwnRun && { error, cancelled: true, askedAtMs: nowMs }
  return { ...withoutRun(backup), requests, ...own }
}

export function waitingRequests({ requests, runId }: VolumeBackup): readonly RequestedBackup[] {
  return requests.filter(({ id, ended }) => !ended && id !== runId)
}

function withoutRun(backup: VolumeBackup): VolumeBackup {
  return { ...backup, runId: '', stoppedSinceMs: 0, readBytes: 0 }
}

function endRequests(
  requests: readonly RequestedBackup[],
  isEnding: (request: RequestedBackup) => boolean,
  { error = '', snapshot = '', totalBytes = 0, addedBytes = 0, torn, uncheckedCommand }: Result,
): readonly RequestedBackup[] {
  const ending = requests.filter(isEnding)
  if (ending.length === 0) return requests
  const expired = requests.filter(({ ended }) => ended).slice(0, 1 - ENDED_MAX)
  const result = {
    ended: true,
    error,
    snapshot,
    totalBytes,
    addedBytes,
    ...(torn && { torn }),
    ...(uncheckedCommand && { uncheckedCommand }),
  }
  return requests
    .filter(request => !expired.includes(request))
    .map(request => (ending.includes(request) ? { ...request, ...result } : request))
}
