// Only `--snapshot` selects a backup that may be inconsistent in place of a good one. `--force`
// must not, because every restore of a lost node's data needs that flag.
import type { VolumeSnapshot } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'

export const MAY_BE_INCONSISTENT = 'may be inconsistent, because files changed while it was read'

type Listed = Pick<VolumeSnapshot, 'id' | 'atMs' | 'torn' | 'dataId'>

/**
 * Describes a backup that may be inconsistent, and names the last good one if there is one.
 * @param backups newest first
 */
export function inconsistencyText(backup: Listed, backups: readonly Listed[]): string {
  const good = goodAlternative(backup, backups)
  const problem = `the backup ${MAY_BE_INCONSISTENT}`
  return good ? `${problem}; the last backup without this warning is ${flagFor(good)}` : problem
}

/**
 * Checks a backup that the user has not selected by its ID.
 * @param backups newest first
 * @throws StatusError FailedPrecondition if it may be inconsistent although another one is not
 */
export function requireConsistent(backup: Listed, backups: readonly Listed[]): void {
  if (!backup.torn || !goodAlternative(backup, backups)) return
  const message = `${inconsistencyText(backup, backups)}; this one is ${flagFor(backup)}`
  throw new StatusError('FailedPrecondition', message)
}

function goodAlternative(backup: Listed, backups: readonly Listed[]): Listed | undefined {
  const good = backups.filter(({ torn, dataId }) => !torn && dataId === backup.dataId)
  return good.find(({ atMs }) => atMs <= backup.atMs) ?? good.at(-1)
}

function flagFor({ id, atMs }: Listed): string {
  return `--snapshot ${id.slice(0, 8)} (${new Date(atMs).toISOString()})`
}
