import type { BackupRunSummary } from './schedule.ts'

/**
 * Returns the part of a backup report to store. A report without known repositories must not erase
 * the stored list.
 */
export function storableSummary(report: BackupRunSummary): BackupRunSummary {
  const { snapshot, totalBytes, addedBytes, knownRepositories = [] } = report
  const known = knownRepositories.length > 0 && { knownRepositories }
  return { snapshot, totalBytes, addedBytes, ...known }
}
