// Searches a directory for the files of the databases that services/data/databases.ts lists.
import type { HostPaths } from '../../runtime/host-paths.ts'
import type { PinDirectory, PinnedFile } from '../../runtime/pinned-file.ts'
import { DATABASE_ENTRIES, WHOLE_DATA } from '../../services/data/databases.ts'

export interface DatabaseSearchDeps {
  readonly hostPaths: Pick<HostPaths, 'locate'>
  readonly pinDirectory: PinDirectory
  readonly volumes: { inspect(name: string): Promise<{ readonly path: string } | undefined> }
}

/** Bounds what the managers store. */
const REPORTED_MAX = 8
/** PostgreSQL's images use `18/docker`, and Spilo uses `pgdata/pgroot/data`. */
const DEPTH_MAX = 3
/** A directory with more entries holds uploads or source code, and is not searched. */
const ENTRIES_MAX = 12

/**
 * Returns the relative paths of the database directories in a mount, with '' for the mount itself.
 * @param markers the entries that identify a database's directory
 */
export async function findDatabases(
  directory: PinnedFile,
  markers: readonly string[] = DATABASE_ENTRIES,
  depth = 0,
): Promise<readonly string[]> {
  if (directory.facts.kind !== 'directory') return []
  const names: string[] = []
  for await (const name of directory.names()) {
    if (markers.includes(name)) return ['']
    if (name.startsWith('.') || names.push(name) <= ENTRIES_MAX) continue
    const entries = await Promise.all(markers.map(entry => directory.factsOf(entry)))
    return entries.some(Boolean) ? [''] : []
  }
  const isOfRedis = (name: string): boolean => /\.(?:rdb|conf|acl|log)$|^lost\+found$/.test(name)
  // Further down, a Redis dump is more likely a backup.
  if (depth === 0 && names.includes('dump.rdb') && names.every(isOfRedis)) return ['']
  if (depth === DEPTH_MAX) return []
  const found: string[] = []
  for (const name of names.filter(each => /^[ -~]+$/.test(each))) {
    const paths = await directory.withChild(name, child => findDatabases(child, markers, depth + 1))
    found.push(...(paths ?? []).map(path => (path === '' ? name : `${name}/${path}`)))
  }
  return found
}

/**
 * Returns the value of DataMark.databases, or undefined if the data has no database.
 * @param source a volume name or an absolute host path
 */
export async function reportDatabases(
  { hostPaths, pinDirectory, volumes }: DatabaseSearchDeps,
  source: string,
): Promise<string | undefined> {
  const path = source.startsWith('/') ? source : (await volumes.inspect(source))?.path
  if (!path) return undefined
  await using root = await pinDirectory(await hostPaths.locate(path))
  const found = await findDatabases(root)
  if (await isOnlyDatabase(root, found)) return WHOLE_DATA
  return found.toSorted().slice(0, REPORTED_MAX).join('\n') || undefined
}

/** Whether a directory is a database or only its parent, as when PGDATA is below the mount point. */
export async function isOnlyDatabase(
  directory: PinnedFile,
  found: readonly string[],
): Promise<boolean> {
  if (found.length === 0 || found.includes('')) return found.length > 0
  let count = 0
  for await (const name of directory.names())
    if (!/^\.|^lost\+found$/.test(name) && ++count > 1) return false
  return count === 1
}
