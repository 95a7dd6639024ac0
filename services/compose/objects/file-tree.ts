// Lists the contents of a local path, if they are within the limits for project files.
import type { FileOwner } from '../../../runtime/private-files.ts'
import { BUNDLE_LIMITS } from '../../project/bundle.ts'
import { isBelow } from '../../project/carried-files.ts'
import { normalPath } from '../../data/host-path.ts'
import type { ComposeOptions, FoundPath } from '../stack.ts'

export type FoundFile = Extract<FoundPath, { kind: 'file' }>

/** Size limit of a config. */
const INLINE_FILE_BYTES = 1000 * 1024
const INLINE_FILES = 100
/** Maximum number of directories and symlinks. They are stored in the service spec. */
const INLINE_ENTRIES = 200
const INLINE_DEPTH = 8
/** Also stops a walk that follows a symlink to one of its parent directories. */
const BUNDLE_DEPTH = 64
/** Paths such as /dev/stdout, which resolve differently for each process. */
const PER_PROCESS = /^\/(?:dev|proc)\//

export interface TreeEntry extends FileOwner {
  /** Absolute path on the client. */
  readonly path: string
  /** The symlink's target, or empty for a directory. */
  readonly linkTarget: string
}

export interface FileTree {
  /** Absolute path on the client. */
  readonly root: string
  /** The total size of the files. */
  readonly bytes: number
  /** Files by absolute path on the client. */
  readonly files: ReadonlyMap<string, FoundFile>
  /**
   * The directories and symlinks in the tree, with parents before their children. Empty if the path
   * is a single file.
   */
  readonly entries: readonly TreeEntry[]
}

export interface TreeObstacle {
  /** Completes the sentence "The path is data, because …". */
  readonly obstacle: string
}

export const NO_FILES: TreeObstacle = { obstacle: 'it contains no files' }

interface TreeSize {
  files: number
  /** The number of directories and symlinks. */
  others: number
  bytes: number
  largestBytes: number
  depth: number
}

interface WalkRules {
  readonly copyLinks: boolean
  readonly skipsGit: boolean
  /** Returns an obstacle if the entries found so far exceed a limit. */
  readonly excess: (size: TreeSize) => string | undefined
}

/**
 * Lists a path that is small enough to be sent as configs.
 * @param copyLinks whether `files` also includes the targets of symlinks, for agents that do not
 * create symlinks
 * @returns undefined if the path is missing, empty or too large, or contains a socket or device.
 * With `copyLinks`, a dangling symlink also yields undefined.
 */
export function smallTree(
  root: string,
  options: ComposeOptions,
  copyLinks: boolean,
  skipsGit: boolean,
): FileTree | undefined {
  const excess = ({ files, others, largestBytes, depth }: TreeSize): string | undefined =>
    files > INLINE_FILES ||
    others > INLINE_ENTRIES ||
    largestBytes > INLINE_FILE_BYTES ||
    depth > INLINE_DEPTH
      ? 'it is too large'
      : undefined
  const tree = walk(root, options, { copyLinks, skipsGit, excess })
  return 'obstacle' in tree || (copyLinks && tree.files.size === 0) ? undefined : tree
}

/** Lists a path for a bundle. `.git` is left out, because every Git command changes it. */
export function bundleTree(root: string, options: ComposeOptions): FileTree | TreeObstacle {
  const excess = ({ files, others, bytes, depth }: TreeSize): string | undefined => {
    if (bytes > BUNDLE_LIMITS.bytes)
      return `it is larger than ${BUNDLE_LIMITS.bytes / 2 ** 30} GiB, the limit for project files`
    if (files + others > BUNDLE_LIMITS.entries)
      return `it has more than ${BUNDLE_LIMITS.entries} entries, the limit for project files`
    return depth > BUNDLE_DEPTH ? `it has more than ${BUNDLE_DEPTH} directory levels` : undefined
  }
  return walk(root, options, { copyLinks: false, skipsGit: true, excess })
}

function walk(root: string, options: ComposeOptions, rules: WalkRules): FileTree | TreeObstacle {
  const files = new Map<string, FoundFile>()
  const entries: TreeEntry[] = []
  const size: TreeSize = { files: 0, others: 0, bytes: 0, largestBytes: 0, depth: 0 }
  const addLink = (link: TreeEntry, depth: number, isCopy: boolean): string | undefined => {
    if (isReplaced(link, root, options)) return add(link.path, depth, isCopy)
    size.others++
    if (!isCopy) entries.push(link)
    if (!rules.copyLinks) return rules.excess(size)
    return PER_PROCESS.test(link.linkTarget) ? unreadable(link.path) : add(link.path, depth, true)
  }
  const add = (path: string, depth: number, isCopy: boolean): string | undefined => {
    const found = options.findPath?.(path)
    if (found === undefined || found.kind === 'other') return unreadable(path)
    size.depth = Math.max(size.depth, depth)
    if (found.kind === 'file') {
      files.set(path, found)
      size.files++
      size.bytes += found.sizeBytes
      size.largestBytes = Math.max(size.largestBytes, found.sizeBytes)
      return rules.excess(size)
    }
    size.others++
    const { mode = 0o755, uid = 0, gid = 0 } = found
    if (!isCopy) entries.push({ path, uid, gid, mode: mode & 0o7777, linkTarget: '' })
    let obstacle = rules.excess(size)
    for (const name of found.names.filter(each => !rules.skipsGit || each !== '.git')) {
      const [child, linkTarget] = [`${path}/${name}`, found.links?.get(name)]
      obstacle ??=
        linkTarget === undefined
          ? add(child, depth + 1, isCopy)
          : addLink({ path: child, uid, gid, mode: 0, linkTarget }, depth + 1, isCopy)
    }
    return obstacle
  }
  const obstacle = add(root, 0, false)
  if (obstacle !== undefined) return { obstacle }
  const isEmpty = files.size === 0 && entries.every(({ linkTarget }) => linkTarget === '')
  return isEmpty ? NO_FILES : { root, bytes: size.bytes, files, entries }
}

/**
 * A symlink to other project files would be dangling on a node, so it is replaced with its target.
 * All other symlinks are resolved in the container, as with a bind mount.
 */
function isReplaced(
  { path, linkTarget }: TreeEntry,
  root: string,
  { findPath, directory = root }: ComposeOptions,
): boolean {
  const isAbsolute = linkTarget.startsWith('/')
  const destination = normalPath(isAbsolute ? linkTarget : `${path}/../${linkTarget}`)
  const leaves = isAbsolute ? isBelow(destination, directory) : !isBelow(`${destination}/`, root)
  return leaves && findPath?.(path) !== undefined
}

const unreadable = (path: string): string => `${path} is not a readable file or directory`
