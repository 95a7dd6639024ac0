import type { CancelVolumeBackupRequest, Volume } from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { newId } from '../../../../runtime/random.ts'
import { displayName } from '../../../../services/kinds/object-names.ts'
import { userOf } from '../../../access/principal.ts'
import { requireWorkingFailover } from '../../../relocation/failover/policy.ts'
import { backupHome } from '../../../data/volumes/backup/home.ts'
import {
  cancelBackups,
  runningExtra,
  waitingRequests,
} from '../../../data/volumes/backup/requests.ts'
import { discoverPaths } from '../../../data/paths/survey.ts'
import { directoryOn } from '../../../../services/data/bound-volume.ts'
import { requireDirectoryBackup } from '../../../data/volumes/directories/limits.ts'
import { requestedPath, volumeForPath } from '../../../workloads/stack/paths/backup.ts'
import { backupSet, updateRun } from '../../../data/volumes/backup/set.ts'
import { settingsOf, type SettingsRequest } from '../../../data/volumes/backup/settings.ts'
import { requireHolders } from '../../../data/volumes/holders/first-holder.ts'
import { CLUSTER_REPOSITORY, parseTargetReference } from '../../../../services/backup/repository.ts'
import {
  backupsOf,
  narrowedTo,
  requireDestination,
} from '../../../../services/backup/destinations.ts'
import {
  requireBackupsEnabled,
  resolveRepository,
} from '../../../data/volumes/backup/repository.ts'
import type { ControlDeps } from '../../deps.ts'
import { requireUsableSecret } from '../../../data/volumes/backup/access.ts'
import { requestBackup } from '../../../data/volumes/backup/apply-request.ts'
import { diskWarnings, passwordWarnings } from './warnings.ts'
import {
  requestedDestination,
  requireOwnSchedule,
  scheduleWarnings,
  withRequested,
} from './destinations.ts'
import { volumePasswordWarnings } from '../../../access/backup-password.ts'
import { requireOwnPassword } from '../../../data/volumes/backup/default-password.ts'
import { equal } from '../../../../runtime/equal.ts'
import { failedPrecondition } from '../../../../runtime/errors.ts'
import { authorizedSettings } from '../../../data/volumes/backup/authorized-settings.ts'
import { withOwnSettings } from '../../../../services/backup/stack-backup.ts'
import { backupGapWarnings } from '../../../data/volumes/backup/gaps.ts'

/**
 * Backs up a volume immediately. Later backups follow the volume's schedule.
 * @throws StatusError FailedPrecondition if the volume has no data, or has data on several nodes
 */
export async function backupVolume(
  deps: ControlDeps,
  request: SettingsRequest & { readonly id: string; readonly node?: string | undefined },
  caller: Caller,
): Promise<{ volume: Volume; runId: string; warnings: readonly string[] }> {
  const run = { runId: newId(deps.random), nowMs: deps.clock.now() }
  const { id, node = '' } = request
  const path = requestedPath(id, node)
  if (path) await discoverPaths(deps, [path])
  const { volume, runId, nodeId, opened, changes } = await deps.store.update(tx => {
    requireBackupsEnabled(tx)
    const volume = path
      ? volumeForPath(tx, path, { node, id: newId(deps.random), nowMs: run.nowMs })
      : tx.resolve('volume', id)
    const nodeId = backupHome(tx, volume)
    const stored = requestedDestination(volume, request)
    const user = userOf(tx, caller, run.nowMs)
    const { settings, isExtra } = authorizedSettings(tx, user, volume, stored, request)
    requireOwnSchedule(volume, stored, settings)
    const opened = resolveRepository(tx, settings, displayName(volume))
    requireUsableSecret(tx, volume, stored, settings)
    requireOwnPassword(tx, volume, stored, settings)
    requireDirectoryBackup(tx, volume, { ...settings, repository: opened.repository })
    if (settings.repository === CLUSTER_REPOSITORY) requireHolders(tx, volume)
    const wanted = { ...run, settings, isExtra, update: request.update ?? null }
    const { backup, runId } = requestBackup(stored, wanted)
    const isOwn =
      request.settings !== null && !isExtra && !equal(settingsOf(stored), settingsOf(settings))
    const after = withRequested(volume, stored, isOwn ? withOwnSettings(backup) : backup)
    if (backup.everyMs !== stored.everyMs || backup.repository !== stored.repository)
      requireWorkingFailover(tx, after)
    tx.update('volume', after)
    const isNew = settings.repository !== stored.repository || settings.secret !== stored.secret
    const changes = [
      ...scheduleWarnings(volume, after),
      ...backupGapWarnings(tx, after),
      ...volumePasswordWarnings(tx, settings.secret),
    ]
    return {
      volume: after,
      runId,
      nodeId,
      changes,
      opened: isNew ? { ...opened, settings } : undefined,
    }
  })
  if (!opened || opened.repository === CLUSTER_REPOSITORY)
    return { volume, runId, warnings: changes }
  // Backup targets get no password warning, because the caller does not choose their password.
  const isTarget = parseTargetReference(opened.settings.repository) !== undefined
  const source = directoryOn(volume, nodeId) ?? displayName(volume)
  const warnings = [
    ...changes,
    ...(isTarget ? [] : passwordWarnings(opened.environment)),
    ...(await diskWarnings(deps, opened.repository, [{ nodeId, volume: source }])),
  ]
  return { volume, runId, warnings }
}

/**
 * Cancels the running and queued backups of a volume and of the other volumes in its backup set.
 * @throws StatusError FailedPrecondition if no backup is running or queued
 */
export async function cancelVolumeBackup(
  { store, clock }: ControlDeps,
  request: CancelVolumeBackupRequest,
): Promise<object> {
  const nowMs = clock.now()
  await store.update(tx => {
    const volume = tx.resolve('volume', request.id)
    const { destination } = request
    const selected =
      typeof destination === 'string'
        ? [requireDestination(volume, destination)]
        : backupsOf(volume)
    const active = selected.filter(each => each.runId !== '' || waitingRequests(each).length > 0)
    if (active.length === 0)
      throw failedPrecondition(`volume ${displayName(volume)} has no running backup`)
    const members = active
      .flatMap(backup => backupSet(tx, narrowedTo(volume, backup)))
      .filter(
        ({ id, backup }) => id === volume.id || (backup.runId !== '' && !runningExtra(backup)),
      )
    for (const member of members) updateRun(tx, member, backup => cancelBackups(backup, nowMs))
  })
  return {}
}
