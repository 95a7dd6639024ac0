import type { VolumeBackup } from '../../proto/index.ts'
import { newId } from '../../runtime/random.ts'
import { ObjectController, type ObjectOperation } from '../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../controller/loop.ts'
import { incrementCounter } from '../metrics/instruments.ts'
import {
  afterRun,
  type BackupRunSummary,
  nextCheckMs,
  plannedBackup,
} from '../data/volumes/backup/schedule.ts'
import { runSettings } from '../data/volumes/backup/requests.ts'
import { storableSummary } from '../data/volumes/backup/known-repositories.ts'
import { environmentFrom } from '../data/volumes/backup/secret-environment.ts'
import { sharedPasswordWarnings } from '../access/backup-password.ts'
import { writableRepository } from '../data/volumes/backup/repository.ts'

/**
 * Writes the cluster state to a repository and reads it back to verify it. Rejects with the reason
 * if either step fails.
 */
export type SaveState = (
  settings: VolumeBackup,
  environment: Readonly<Record<string, string>>,
  signal: AbortSignal,
) => Promise<BackupRunSummary>

/** Runs the requested and scheduled backups of the cluster state. */
export function clusterBackups(deps: LoopDeps, save: SaveState): LeaderLoop {
  const { store, clock, random, registry, log } = deps

  const operationOf = (id: string, backup: VolumeBackup): ObjectOperation<BackupRunSummary> => ({
    key: backup.runId,
    async run({ signal }) {
      const environment = store.view(tx => environmentFrom(tx, backup.secret))
      for (const problem of store.view(sharedPasswordWarnings))
        log.warn('the cluster backup password is shared', { problem })
      const repository = store.view(tx => writableRepository(tx, backup.repository))
      return storableSummary(await save({ ...backup, repository }, environment, signal))
    },
    store(tx, ended) {
      const cluster = tx.get('cluster', id)
      if (cluster?.backup?.runId !== backup.runId) return false
      tx.update('cluster', { ...cluster, backup: afterRun(cluster.backup, ended, clock.now()) })
      return true
    },
    stored(ended) {
      const result = 'error' in ended ? 'failed' : 'made'
      incrementCounter(registry, 'skein_cluster_backups_total', { result })
      if ('error' in ended)
        log.warn('failed to back up cluster state', { error: ended.error.message })
    },
  })

  return new ObjectController(deps, {
    name: 'cluster-backups',
    kind: 'cluster',
    decide(tx, cluster, nowMs) {
      if (!cluster.backup) return {}
      const late = isLate(cluster.backup, nowMs)
      const changed = plannedBackup(cluster.backup, late, nowMs, () => newId(random))
      if (changed) tx.update('cluster', { ...cluster, backup: changed })
      const backup = changed ?? cluster.backup
      const operations = backup.runId === '' ? [] : [operationOf(cluster.id, runSettings(backup))]
      return { operations, dueMs: nextCheckMs([backup], nowMs) }
    },
  })
}

/** Whether no backup has succeeded within the last two backup intervals. */
const isLate = ({ everyMs, succeededAtMs, scheduledAtMs }: VolumeBackup, nowMs: number): boolean =>
  everyMs > 0 && nowMs > Math.max(succeededAtMs, scheduledAtMs) + 2 * everyMs
