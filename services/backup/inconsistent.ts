// Only `--snapshot` selects a backup that may be inconsistent, unless the mode `live` has declared
// that risk and there is no good one. `--force` must not, because every restore of a lost node's
// data needs that flag.
import type { VolumeSnapshot } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'

export const MAY_BE_INCONSISTENT = 'may be inconsistent, because files changed while it was read'
export const ACCEPTED_AS_LIVE = 'which is accepted because the backup mode is live'

type Listed = Pick<VolumeSnapshot, 'id' | 'atMs' | 'torn' | 'tornAccepted' | 'dataId'>

/** Marks the inconsistent backups that a restore may select by default under the mode `live`. */
export function withAcceptedRisks<Backup extends Listed>(
  backups: readonly Backup[],
): readonly Backup[] {
  const withGoodBackup = new Set(backups.filter(({ torn }) => !torn).map(({ dataId }) => dataId))
  return backups.map(each =>
    each.torn && !withGoodBackup.has(each.dataId) ? { ...each, tornAccepted: true } : each,
  )
}

/**
 * Describes a backup that may be inconsistent, and names the last good one if there is one.
 * @param backups newest first
 */
export function inconsistencyText(backup: Listed, backups: readonly Listed[]): string {
  const good = goodAlternative(backup, backups)
  const problem = `the backup ${MAY_BE_INCONSISTENT}${backup.tornAccepted ? `, ${ACCEPTED_AS_LIVE}` : ''}`
  return good ? `${problem}; the last backup without this warning is ${flagFor(good)}` : problem
}

/**
 * Checks a backup that the user has not selected by its ID.
 * @param backups newest first
 * @param commandFor returns the command that restores the backup with an ID
 * @throws StatusError FailedPrecondition if it may be inconsistent, and that risk is not accepted
 */
export function requireConsistent(
  backup: Listed,
  backups: readonly Listed[],
  commandFor: (id: string) => string,
): void {
  if (!backup.torn || backup.tornAccepted) return
  const message = `${inconsistencyText(backup, backups)}; to restore this one anyway, run: ${commandFor(backup.id)}`
  throw new StatusError('FailedPrecondition', message)
}

function goodAlternative(backup: Listed, backups: readonly Listed[]): Listed | undefined {
  const good = backups.filter(({ torn, dataId }) => !torn && dataId === backup.dataId)
  return good.find(({ atMs }) => atMs <= backup.atMs) ?? good.at(-1)
}

function flagFor({ id, atMs }: Listed): string {
  return `--snapshot ${id.slice(0, 8)} (${new Date(atMs).toISOString()})`
}
