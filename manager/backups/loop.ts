import type { Cluster, VolumeBackup } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import { BackgroundRuns } from '../background-runs.ts'
import type { LeaderLoop, LoopDeps } from '../loop.ts'
import type { LoopWriter } from '../loop-writer.ts'
import { outcome } from '../metrics.ts'
import { Reconciler } from '../reconciler.ts'
import type { ReadTx } from '../state/store/types.ts'
import { afterRun, nextBackupMs } from '../volumes/backup.ts'
import { environmentFrom } from '../volumes/secret-environment.ts'

const NAME = 'cluster-backups'
/** Longest time between two checks for late backups. */
const LOOK_MS = 60_000

/**
 * Writes the cluster's state to a repository and reads it back. Rejects with the reason of a
 * failure.
 */
export type SaveState = (
  settings: VolumeBackup,
  environment: Readonly<Record<string, string>>,
) => Promise<Pick<VolumeBackup, 'snapshot' | 'totalBytes' | 'addedBytes'>>

type Result = Parameters<typeof afterRun>[1]

/**
 * Runs the backups of the cluster's state that users requested and those that are due by schedule.
 */
export function clusterBackups(deps: LoopDeps, save: SaveState): LeaderLoop {
  const { store, clock, random, registry, log } = deps
  const runs = new BackgroundRuns<Result>(log, NAME, () => loop.trigger())

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    await runs.storeResults((runId, result) => storeResult(writer, runId, result))
    const nowMs = clock.now()
    const id = store.view(tx => planned(tx, nowMs)?.id)
    if (id !== undefined)
      await writer.one({ kind: 'cluster', id }, tx => {
        const cluster = planned(tx, nowMs)
        if (!cluster?.backup) return
        const isDue = isDueAt(cluster.backup, nowMs)
        const run = isDue ? { runId: newId(random), askedAtMs: nowMs } : {}
        const late = isLate(cluster.backup, nowMs)
        tx.update('cluster', { ...cluster, backup: { ...cluster.backup, ...run, late } })
      })
    const backup = store.view(tx => tx.list('cluster')[0]?.backup)
    if (!backup) return undefined
    // A run continues when this manager stops leading. The next leader starts it again.
    if (backup.runId !== '' && runs.size === 0 && !runs.has(backup.runId))
      runs.start(backup.runId, run(backup))
    return Math.min(nowMs + LOOK_MS, (backup.runId === '' && nextBackupMs(backup)) || Infinity)
  }

  const run = async (backup: VolumeBackup): Promise<Result> => {
    let result: Result
    try {
      const environment = store.view(tx => environmentFrom(tx, backup.secret))
      result = await save(backup, environment)
    } catch (error) {
      result = { error: messageOf(error) }
    }
    const isGood = !('error' in result)
    outcome(registry, 'skein_cluster_backups_total', { result: isGood ? 'made' : 'failed' })
    if (!isGood) log.warn('the state of the cluster could not be backed up', { ...result })
    return result
  }

  const storeResult = async (
    writer: LoopWriter,
    runId: string,
    result: Result,
  ): Promise<boolean> => {
    const id = store.view(tx => tx.list('cluster')[0]?.id ?? '')
    const isStored = await writer.one({ kind: 'cluster', id }, tx => {
      const cluster = tx.get('cluster', id)
      if (cluster?.backup?.runId === runId)
        tx.update('cluster', { ...cluster, backup: afterRun(cluster.backup, result, clock.now()) })
      return true
    })
    return isStored === true
  }

  const loop = new Reconciler(deps, {
    name: NAME,
    notice: change => change.kind === 'cluster',
    reset: () => undefined,
    pass,
  })
  return loop
}

/** The cluster when a backup is due or its `late` flag is wrong. */
function planned(tx: ReadTx, nowMs: number): Cluster | undefined {
  const [cluster] = tx.list('cluster')
  const backup = cluster?.backup
  if (!backup) return undefined
  return isDueAt(backup, nowMs) || isLate(backup, nowMs) !== backup.late ? cluster : undefined
}

const isDueAt = (backup: VolumeBackup, nowMs: number): boolean =>
  backup.runId === '' && nowMs >= (nextBackupMs(backup) ?? Infinity)

/** Whether none has succeeded for two intervals. */
const isLate = ({ everyMs, succeededAtMs, scheduledAtMs }: VolumeBackup, nowMs: number): boolean =>
  everyMs > 0 && nowMs > Math.max(succeededAtMs, scheduledAtMs) + 2 * everyMs
