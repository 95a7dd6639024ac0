// Checks a commit's files before any of them is written. This module performs no I/O.
import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import { StatusError } from '../../runtime/errors.ts'
import { type GitLimits, mebibytes } from './limits.ts'

const ENTRY = /^\d+ (\w+) \w+ +(\S+)\t(.*)$/s
const BLOCK_BYTES = 4096

export interface CommitTree {
  /** The approximate disk space that a checkout needs. */
  readonly diskBytes: number
  readonly submodules: readonly string[]
  /** Covers the content of the given paths. */
  readonly digest: string
  readonly missingPaths: readonly string[]
}

/**
 * @param listing the output of `git ls-tree -r -t -l -z`. A directory's ID covers its files.
 * @param paths if empty, the whole repository
 * @throws StatusError InvalidArgument if the commit exceeds a limit
 */
export function readTree(listing: string, paths: readonly string[], limits: GitLimits): CommitTree {
  const entries = listing.split('\0', limits.entries + 2).slice(0, -1)
  if (entries.length > limits.entries) throw tooManyFiles(limits)
  const watched = new Set(paths.map(path => posix.resolve('/', path).slice(1)))
  const missing = new Set(watched)
  const hash = createHash('sha256')
  const submodules: string[] = []
  let bytes = 0
  for (const entry of entries) {
    const [, type, size, path = ''] = ENTRY.exec(entry) ?? []
    if (type === 'blob') bytes += Number(size)
    if (type === 'commit') submodules.push(path)
    const isCovered =
      watched.size === 0 || watched.has('') ? !path.includes('/') : watched.has(path)
    missing.delete(path)
    if (isCovered) hash.update(`${entry}\0`)
  }
  // The size of an object that the server did not send is not a number.
  if (!(bytes <= limits.checkoutBytes))
    throw new StatusError(
      'InvalidArgument',
      `the commit's files are larger than ${mebibytes(limits.checkoutBytes)}, the limit for a Git link`,
    )
  const diskBytes = bytes + entries.length * BLOCK_BYTES
  return { diskBytes, submodules, digest: hash.digest('hex'), missingPaths: [...missing] }
}

export function tooManyFiles({ entries }: GitLimits): StatusError {
  return new StatusError(
    'InvalidArgument',
    `the commit has more than ${entries} files and directories, the limit for a Git link`,
  )
}
