// A restored cluster state is older than the backup repositories. The repositories may contain
// snapshots that the state does not list, and retention may have removed snapshots that the state
// does list.
import type { Cluster, RestoreRecord, Volume } from '../../../proto/index.ts'
import { mapBackups } from '../../../services/backup/destinations.ts'

/** Special snapshot ID that selects the newest verified snapshot in a repository. */
/** Stands for the newest snapshot in the repository. */
export const LATEST = 'latest'

/**
 * Delays the next cluster backup by one interval after a restore. An immediate backup would become
 * the latest backup and cause an older one to expire before the user could check that the correct
 * backup was restored. Also clears the record of the backup run that produced the restored backup.
 */
export function withDelayedBackup(cluster: Cluster, nowMs: number): Cluster {
  if (!cluster.backup) return cluster
  const restarted = { runId: '', error: '', late: false, askedAtMs: nowMs, scheduledAtMs: nowMs }
  return { ...cluster, backup: { ...cluster.backup, ...restarted, requests: [] } }
}

/** Gives the cluster its own repositories. A drill needs none, because it makes no backups. */
export function withRestoreRecord(cluster: Cluster, record: RestoreRecord): Cluster {
  return cluster.drill ? cluster : { ...cluster, restores: [...cluster.restores, record] }
}

/**
 * Replaces the recorded snapshot IDs with `latest`, so that a restore or failover does not use an
 * outdated snapshot. The recorded backup times are kept as lower bounds. A record without a backup
 * set has no snapshot, or already refers to the latest one.
 */
export function withLatestSnapshots(volume: Volume): Volume {
  return mapBackups(volume, backup => {
    if (backup.setId === '') return backup
    const holders = backup.holders.map(holder => ({ ...holder, snapshot: LATEST }))
    return { ...backup, snapshot: LATEST, holders }
  })
}
