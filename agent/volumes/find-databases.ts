import type { PinnedFile } from '../../runtime/pinned-file.ts'
import { DATABASE_ENTRIES } from '../../services/model/databases.ts'

/** PostgreSQL's images use `18/docker`, and Spilo uses `pgdata/pgroot/data`. */
const DEPTH_MAX = 3
/** A directory with more entries holds uploads or source code, and is not searched. */
const ENTRIES_MAX = 12

/**
 * Returns the relative paths of the database directories in a mount, with '' for the mount itself.
 * @param countsDump whether a Redis dump in the mount's root indicates a server, and not a backup
 */
export async function findDatabases(
  directory: PinnedFile,
  countsDump: boolean,
  depth = 0,
): Promise<readonly string[]> {
  if (directory.facts.kind !== 'directory') return []
  const names: string[] = []
  for await (const name of directory.names()) {
    if (DATABASE_ENTRIES.includes(name)) return ['']
    if (name.startsWith('.') || names.push(name) <= ENTRIES_MAX) continue
    const entries = await Promise.all(DATABASE_ENTRIES.map(entry => directory.factsOf(entry)))
    return entries.some(Boolean) ? [''] : []
  }
  const isOfRedis = (name: string): boolean => /\.(?:rdb|conf|acl|log)$|^lost\+found$/.test(name)
  if (countsDump && names.includes('dump.rdb') && names.every(isOfRedis)) return ['']
  if (depth === DEPTH_MAX) return []
  const found: string[] = []
  for (const name of names.filter(each => /^[ -~]+$/.test(each))) {
    const paths = await directory.withChild(name, child => findDatabases(child, false, depth + 1))
    found.push(...(paths ?? []).map(path => (path === '' ? name : `${name}/${path}`)))
  }
  return found
}

/** Whether a directory is only the parent of another, as when PGDATA is below the mount point. */
export async function hasOneSubdirectory(directory: PinnedFile): Promise<boolean> {
  if (directory.facts.kind !== 'directory') return false
  let count = 0
  for await (const name of directory.names())
    if (!/^\.|^lost\+found$/.test(name) && ++count > 1) return false
  return count === 1
}
