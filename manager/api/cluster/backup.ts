import { make } from '../../../proto/codec.ts'
import { type Cluster, v1, type VolumeBackup, type VolumeSnapshot } from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { STATE_REPOSITORY } from '../../../services/backup/repository.ts'
import type { ReadTx } from '../../state/store/types.ts'
import {
  mergeSettings,
  type SettingsRequest,
  specifiedSettings,
} from '../../data/volumes/backup/settings.ts'
import {
  repositoryOf,
  requireBackupsEnabled,
  restoresOf,
} from '../../data/volumes/backup/repository.ts'
import { environmentFrom } from '../../data/volumes/backup/secret-environment.ts'
import type { ControlDeps } from '../deps.ts'
import { requestBackup } from '../../data/volumes/backup/apply-request.ts'
import { diskWarnings } from '../volume/backup/warnings.ts'
import { reserveClusterSecret, sharedPasswordWarnings } from '../../access/backup-password.ts'
import { listLineage } from '../../../services/backup/lineage.ts'
import { hasOwnPassword, OWN_PASSWORD } from '../../../services/backup/password.ts'

/**
 * Backs up the cluster state immediately. Later backups follow the backup schedule.
 * @throws StatusError InvalidArgument if there is no password, because the state contains all keys
 */
export async function backupCluster(
  deps: ControlDeps,
  request: SettingsRequest,
): Promise<{ cluster: Cluster; runId: string; warnings: readonly string[] }> {
  const run = { runId: newId(deps.random), nowMs: deps.clock.now() }
  const { cluster, runId, toCheck } = await deps.store.update(tx => {
    requireBackupsEnabled(tx)
    const cluster = tx.cluster()
    const stored = cluster.backup ?? make(v1.VolumeBackup, {})
    const { settings, isExtra } = validateSettings(tx, stored, request)
    const withContent = settings.withContent === true
    const backupRequest = { ...run, settings, isExtra, update: request.update ?? null }
    const { backup, runId } = requestBackup(stored, backupRequest)
    const backupSecretIds = reserveClusterSecret(tx, settings.secret)
    const after = {
      ...cluster,
      backupSecretIds,
      backup: isExtra ? backup : withContentSetting(backup, withContent),
    }
    tx.update('cluster', after)
    const toCheck = settings.repository === stored.repository ? '' : settings.repository
    return { cluster: after, runId, toCheck }
  })
  const warnings = [
    ...deps.store.view(sharedPasswordWarnings),
    ...(await diskWarnings(deps, toCheck, [{ nodeId: deps.nodeId(), volume: '' }])),
  ]
  return { cluster: redact('cluster', cluster), runId, warnings }
}

/** @throws StatusError FailedPrecondition if no destination is configured or restic fails */
export async function listClusterBackups({
  store,
  listSaved,
}: ControlDeps): Promise<{ backups: readonly VolumeSnapshot[]; warnings: readonly string[] }> {
  const location = store.view(tx => {
    const { backup } = tx.cluster()
    if (backup)
      return { repository: backup.repository, environment: environmentFrom(tx, backup.secret) }
    throw failedPrecondition(
      'the cluster has no scheduled backups; to set them up: skein cluster backup --to DESTINATION --every 1h --secret NAME',
    )
  })
  if (!listSaved) throw new StatusError('Unimplemented', 'this manager cannot read backups')
  const { backups, warnings } = await listLineage(
    store.view(restoresOf),
    location.repository,
    repository => listSaved({ ...location, repository }),
  )
  return { backups, warnings: [...warnings, ...store.view(sharedPasswordWarnings)] }
}

/** Stores the field only if it is true, because log format 5 does not have it. */
function withContentSetting(backup: VolumeBackup, withContent: boolean): VolumeBackup {
  const { withContent: _, ...others } = backup
  return withContent ? { ...others, withContent } : others
}

function validateSettings(
  tx: ReadTx,
  stored: VolumeBackup,
  { settings, update }: SettingsRequest,
): ReturnType<typeof mergeSettings> {
  // All other settings are shared with volume backups.
  const withContent = settings?.withContent ?? stored.withContent ?? false
  const fields = update?.fields.filter(field => field !== 'withContent') ?? []
  const request = { settings, update: update ? { ...update, fields } : null }
  // Cluster backups always require a password, so the stored password secret is the default
  // regardless of the destination.
  const {
    repository,
    everyMs,
    keep,
    retention,
    secret = stored.secret,
  } = specifiedSettings(request)
  if (retention)
    throw new StatusError('InvalidArgument', 'cluster backups are retained by count; use --keep')
  const merged = mergeSettings(stored, {
    ...(repository !== undefined && { repository: repositoryOf(repository, STATE_REPOSITORY) }),
    ...(everyMs !== undefined && { everyMs }),
    ...(keep !== undefined && { keep }),
    secret,
  })
  if (merged.settings.repository === '')
    throw failedPrecondition(
      'no backup destination is configured; specify a file, or set a destination with: skein cluster backup --to …',
    )
  // A restore on a new host reads the password from the secret's file, so it cannot be elsewhere.
  const { RESTIC_PASSWORD } = environmentFrom(tx, secret)
  const isExisting = merged.settings.repository === stored.repository && secret === stored.secret
  if (!hasOwnPassword({ RESTIC_PASSWORD }) && !(isExisting && RESTIC_PASSWORD))
    throw new StatusError(
      'InvalidArgument',
      `a cluster backup contains all secrets and the CA key, so it must be encrypted; use --secret NAME with a secret that contains ${OWN_PASSWORD}`,
    )
  return { ...merged, settings: { ...merged.settings, withContent } }
}
