// Checks a commit's files before any of them is written. This module performs no I/O.
import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import { StatusError } from '../../runtime/errors.ts'
import { isWithin } from '../../services/data/host-path.ts'
import type { GitLimits } from './limits.ts'

const ENTRY = /^(\d+) (\w+) (\w+) +(\S+)\t(.*)$/s
const SYMLINK_MODE = '120000'

export interface CommitTree {
  /** The size of all files. */
  readonly bytes: number
  /** The number of files and directories. */
  readonly entries: number
  /** The commit of each submodule, by path. */
  readonly submodules: ReadonlyMap<string, string>
  /** Whether there is a .gitattributes file, which Git LFS requires. */
  readonly hasAttributes: boolean
  /** Covers the content of the given paths. */
  readonly digest: string
  readonly missingPaths: readonly string[]
}

/**
 * @param listing the output of `git ls-tree -r -t -l -z`. A directory's ID covers its files.
 * @param paths if empty, the whole repository
 * @throws StatusError InvalidArgument if the commit has too many files, or is malformed
 */
export function readTree(listing: string, paths: readonly string[], limits: GitLimits): CommitTree {
  const entries = listing.split('\0', limits.entries + 2).slice(0, -1)
  if (entries.length > limits.entries) throw tooManyFiles(limits)
  const watched = new Set(paths.map(path => posix.resolve('/', path).slice(1)))
  const missing = new Set(watched)
  const hash = createHash('sha256')
  const submodules = new Map<string, string>()
  const links = new Set<string>()
  const directories = new Set(['.'])
  const others: string[] = []
  let bytes = 0
  for (const entry of entries) {
    const [, mode, type, id = '', size, path = ''] = ENTRY.exec(entry) ?? []
    if (type === 'blob') bytes += Number(size)
    if (type === 'commit') submodules.set(path, id)
    if (type === 'tree') directories.add(path)
    if (mode === SYMLINK_MODE) links.add(path)
    else others.push(path)
    // A submodule's commit covers every path in it.
    const covered = type === 'commit' ? [...watched].filter(each => isWithin(each, path)) : [path]
    const isCovered =
      watched.size === 0 || watched.has('')
        ? !path.includes('/')
        : covered.some(each => watched.has(each))
    for (const each of covered) missing.delete(each)
    if (isCovered) hash.update(`${entry}\0`)
  }
  // Otherwise a submodule or an LFS file could be written through a symbolic link, into `.git`.
  if (others.some(path => links.has(path) || !directories.has(posix.dirname(path))))
    throw new StatusError(
      'InvalidArgument',
      "the commit's tree is malformed; check it with git fsck",
    )
  return {
    bytes,
    entries: entries.length,
    submodules,
    hasAttributes: others.some(path => path.endsWith('.gitattributes')),
    digest: hash.digest('hex'),
    missingPaths: [...missing],
  }
}

export function tooManyFiles({ entries }: GitLimits): StatusError {
  return new StatusError(
    'InvalidArgument',
    `the commit has more than ${entries} files and directories, the limit for a Git link`,
  )
}
