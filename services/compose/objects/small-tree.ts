// Lists a file or directory beside the compose file, if it is small enough to be carried.
import { isBelow } from '../../model/carried-files.ts'
import { normalPath } from '../../model/host-path.ts'
import type { ComposeOptions, FoundPath } from '../stack.ts'

export type FoundFile = Extract<FoundPath, { kind: 'file' }>

/** Size limit of a config. */
const FILE_MAX = 1000 * 1024
const FILES_MAX = 100
/** Limit of directories and links, which are stored in the service's spec. */
const ENTRIES_MAX = 200
const DEPTH_MAX = 8
/** What a link to these means depends on the process that follows it: /dev/stdout. */
const PER_PROCESS = /^\/(?:dev|proc)\//

export interface TreeEntry {
  /** Absolute path on the client. */
  readonly path: string
  readonly uid: number
  readonly gid: number
  readonly mode: number
  /** Empty for a directory. */
  readonly linkTarget: string
}

export interface SmallTree {
  /** By absolute path on the client. */
  readonly files: ReadonlyMap<string, FoundFile>
  /** Directories and links, parents first. Empty for a single file. */
  readonly entries: readonly TreeEntry[]
}

/**
 * @param copyLinks whether `files` also has what links lead to, for agents that do not create links
 * @returns undefined when the path is missing or too large, or has a socket or device; with
 * `copyLinks`, a dangling link has the same result
 */
export function smallTree(
  root: string,
  { findPath, directory = root }: ComposeOptions,
  copyLinks: boolean,
): SmallTree | undefined {
  const files = new Map<string, FoundFile>()
  const entries: TreeEntry[] = []
  let visited = 0
  /**
   * A link to other files of the project would lead nowhere on a node, so it is replaced by them.
   * All other links are resolved in the container, as with a bind mount.
   */
  const isReplaced = (link: string, target: string): boolean => {
    const isAbsolute = target.startsWith('/')
    const destination = normalPath(isAbsolute ? target : `${link}/../${target}`)
    const leaves = isAbsolute ? isBelow(destination, directory) : !isBelow(`${destination}/`, root)
    return leaves && findPath?.(link) !== undefined
  }
  const add = (path: string, depth: number, isCopy: boolean): boolean => {
    const found = findPath?.(path)
    if (found === undefined || found.kind === 'other' || depth > DEPTH_MAX) return false
    if (found.kind === 'file') {
      files.set(path, found)
      return found.sizeBytes <= FILE_MAX && files.size <= FILES_MAX
    }
    if (++visited > ENTRIES_MAX) return false
    const { mode = 0o755, uid = 0, gid = 0 } = found
    if (!isCopy) entries.push({ path, uid, gid, mode: mode & 0o7777, linkTarget: '' })
    return found.names.every(name => {
      const child = `${path}/${name}`
      const linkTarget = found.links?.get(name)
      if (linkTarget === undefined || isReplaced(child, linkTarget))
        return add(child, depth + 1, isCopy)
      if (++visited > ENTRIES_MAX) return false
      if (!isCopy) entries.push({ path: child, uid, gid, mode: 0, linkTarget })
      return !copyLinks || (!PER_PROCESS.test(linkTarget) && add(child, depth + 1, true))
    })
  }
  return add(root, 0, false) ? { files, entries } : undefined
}
