import type { Cluster, VolumeBackup } from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import type { LeaderLoop, LoopDeps } from '../../loops/loop.ts'
import type { LoopWriter } from '../../loops/writer.ts'
import { incrementCounter } from '../../metrics/instruments.ts'
import {
  type LeaderOperation,
  type OperationPlan,
  OperationRunner,
} from '../../loops/operations.ts'
import type { ReadTx } from '../../state/store/types.ts'
import {
  afterRun,
  type BackupRunSummary,
  nextCheckMs,
  plannedBackup,
} from '../volumes/backup/schedule.ts'
import { runSettings } from '../volumes/backup/requests.ts'
import { storableSummary } from '../volumes/backup/known-repositories.ts'
import { environmentFrom } from '../volumes/backup/secret-environment.ts'
import { sharedPasswordWarnings } from '../../access/backup-password.ts'
import { writableRepository } from '../volumes/backup/repository.ts'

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

  const plan = async (writer: LoopWriter): Promise<OperationPlan<BackupRunSummary>> => {
    const nowMs = clock.now()
    const changed = store.view(tx => planned(tx, nowMs))
    if (changed)
      await writer.one({ kind: 'cluster', id: changed.id }, tx => {
        const cluster = planned(tx, nowMs)
        if (cluster) tx.update('cluster', cluster)
      })
    const [cluster] = store.view(tx => tx.list('cluster'))
    if (!cluster?.backup) return { operations: [] }
    const { id, backup } = cluster
    const operations = backup.runId === '' ? [] : [operationOf(id, runSettings(backup))]
    return { operations, dueMs: nextCheckMs([backup], nowMs) }
  }

  /**
   * Returns an updated cluster object if a backup is due or the `late` flag has changed, and
   * undefined otherwise.
   */
  const planned = (tx: ReadTx, nowMs: number): Cluster | undefined => {
    const [cluster] = tx.list('cluster')
    if (!cluster?.backup) return undefined
    const late = isLate(cluster.backup, nowMs)
    const backup = plannedBackup(cluster.backup, late, nowMs, () => newId(random))
    return backup && { ...cluster, backup }
  }

  const operationOf = (id: string, backup: VolumeBackup): LeaderOperation<BackupRunSummary> => ({
    key: backup.runId,
    subject: { kind: 'cluster', id },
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

  return new OperationRunner(deps, {
    name: 'cluster-backups',
    notice: change => change.kind === 'cluster',
    plan,
  })
}

/** Whether no backup has succeeded within the last two backup intervals. */
const isLate = ({ everyMs, succeededAtMs, scheduledAtMs }: VolumeBackup, nowMs: number): boolean =>
  everyMs > 0 && nowMs > Math.max(succeededAtMs, scheduledAtMs) + 2 * everyMs
