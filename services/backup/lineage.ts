// A restored cluster has the backup settings of its original, which may still be running. It
// therefore writes to a repository of its own next to each configured one, and also reads those of
// its ancestors. Tags in a shared repository would not do, because the original may ignore them.
import type { RestoreRecord, VolumeSnapshot } from '../../proto/index.ts'
import { hasCode, messageOf } from '../../runtime/errors.ts'
import { CLUSTER_REPOSITORY } from './repository.ts'

/** No volume name contains "=". */
const INFIX = '.restored='
const RESTORED = /^(.+)\.restored=([\da-z]+)\/*$/s

export interface RepositoryListing {
  readonly backups: readonly VolumeSnapshot[]
  /** The restored clusters that have left a marker in the repository. */
  readonly restoreIds: readonly string[]
}

export type ListRepository = (repository: string) => Promise<RepositoryListing>

export function restoredRepository(original: string, restoreId: string): string {
  return `${original.replace(/\/+$/, '')}${INFIX}${restoreId}`
}

/** The inverse of restoredRepository(). Returns undefined for any other repository. */
export function parseRestoredRepository(
  repository: string,
): { readonly original: string; readonly restoreId: string } | undefined {
  const [, original, restoreId] = RESTORED.exec(repository) ?? []
  return original && restoreId ? { original, restoreId } : undefined
}

/** Returns the repository that a cluster writes to, followed by those of its ancestors. */
export function lineageOf(
  restores: readonly RestoreRecord[],
  configured: string,
): readonly { readonly repository: string; readonly sinceMs: number }[] {
  const original = { repository: configured, sinceMs: 0 }
  // A node that holds backups belongs to only one cluster.
  if (configured === CLUSTER_REPOSITORY || parseRestoredRepository(configured)) return [original]
  const restored = restores.map(({ id, atMs }) => ({
    repository: restoredRepository(configured, id),
    sinceMs: atMs,
  }))
  return [...restored.toReversed(), original]
}

/**
 * Lists a cluster's backups and then its ancestors', newest first. Once a restored cluster has a
 * backup, those that its ancestors made after the restore are no longer part of its history.
 * @throws the error of a repository that may have the latest backup
 */
export async function listLineage(
  restores: readonly RestoreRecord[],
  configured: string,
  list: ListRepository,
): Promise<{ backups: readonly VolumeSnapshot[]; warnings: readonly string[] }> {
  let backups: readonly VolumeSnapshot[] = []
  let untilMs = Infinity
  const warnings: string[] = []
  const read = new Set<string>()
  for (const { repository, sinceMs } of lineageOf(restores, configured)) {
    try {
      const listing = await list(repository)
      read.add(repository)
      const own = listing.backups.filter(({ atMs }) => atMs <= untilMs)
      backups = [...backups, ...own.toSorted((a, b) => b.atMs - a.atMs)]
      if (own.length > 0) untilMs = sinceMs
      const others = listing.restoreIds.map(id => restoredRepository(repository, id))
      warnings.push(...others.filter(each => !read.has(each)).map(omissionWarning))
    } catch (error) {
      if (hasCode(error, 'NotFound') && repository !== configured) continue
      if (backups.length === 0) throw error
      warnings.push(`backups from before the cluster's restore are omitted: ${messageOf(error)}`)
    }
  }
  return { backups, warnings }
}

/** Omits the location, which may contain credentials or belong to a backup target. */
function omissionWarning(repository: string): string {
  const name = repository.split('/').at(-1)
  return `a restored cluster has made backups that are not included and may be newer; to read them, use --from with the repository ${name} at the same destination`
}
