// Builds directories whose contents are stored in a service's spec. The spec describes each
// directory as a tmpfs mount with a list of entries. The agent builds the directory for the task
// and bind-mounts it instead of the tmpfs.
import { posix } from 'node:path'
import { type DirectoryEntry, type Mount, MountType } from '../../proto/index.ts'
import type { FileOwner, PrivateFiles } from '../../runtime/private-files.ts'
import { isBelow } from '../../services/project/carried-files.ts'
import type { TaskFile } from './task-file.ts'

const IMPLIED_DIRECTORY: FileOwner = { uid: 0, gid: 0, mode: 0o755 }
const MOUNT_POINT = { uid: 0, gid: 0, mode: 0o644, data: '' }

/** A directory to build for a task. All paths except `target` are relative to the directory. */
export interface TaskDirectory {
  readonly target: string
  readonly isWritable: boolean
  /** Subdirectories by path, with parents before their children. */
  readonly directories: Map<string, FileOwner>
  readonly files: Map<string, FileOwner & Pick<TaskFile, 'data'>>
  readonly links: readonly DirectoryEntry[]
}

export interface FileLayout {
  readonly directories: readonly TaskDirectory[]
  /** Files that are mounted individually rather than as part of a mounted directory. */
  readonly separate: ReadonlySet<TaskFile>
}

/**
 * Whether a file is stored on disk instead of on the tmpfs. The tmpfs is mounted noexec, and is too
 * small for data that a container may write.
 */
export function isOnDisk({ isPlainConfig, isWritable, mode }: TaskFile): boolean {
  return isPlainConfig === true && (isWritable === true || (mode & 0o111) !== 0)
}

/**
 * Assigns a task's files to its mounted directories, and adds a mount point for each nested mount.
 */
export function layOutFiles(files: readonly TaskFile[], mounts: readonly Mount[]): FileLayout {
  const byTarget = new Map(mounts.map(mount => [normalized(mount.target), directoryOf(mount)]))
  /**
   * Returns the task directory that contains `path`, or undefined if the closest enclosing mount is
   * not a task directory.
   */
  const parentOf = (path: string): TaskDirectory | undefined => {
    const [nearest = ''] = [...byTarget.keys()]
      .filter(target => isBelow(path, target))
      .toSorted((a, b) => b.length - a.length)
    return byTarget.get(nearest)
  }
  const separate = new Set<TaskFile>()
  for (const file of files) {
    const parent = parentOf(file.target)
    if (parent === undefined) {
      separate.add(file)
      continue
    }
    const path = posix.relative(parent.target, file.target)
    const isPart =
      file.isPlainConfig === true &&
      (file.isWritable === true) === parent.isWritable &&
      isOnDisk(file) === parent.isWritable
    if (!addParents(parent, path)) continue
    parent.files.set(path, isPart ? { ...file, mode: file.mode & 0o1777 } : MOUNT_POINT)
    if (!isPart) separate.add(file)
  }
  // Create the mount points in advance, because the engine cannot create them in a read-only
  // directory.
  for (const { type, target } of mounts) {
    const parent = parentOf(normalized(target))
    if (parent === undefined || (parent.isWritable && type === MountType.BIND)) continue
    const path = posix.relative(parent.target, target)
    if (addParents(parent, path) && !parent.files.has(path) && !parent.directories.has(path))
      parent.directories.set(path, IMPLIED_DIRECTORY)
  }
  return { directories: [...byTarget.values()].flatMap(each => each ?? []), separate }
}

/** Builds a directory at `root`, replacing anything left by an earlier attempt. */
export async function writeDirectory(
  disk: PrivateFiles,
  root: string,
  { directories, files, links }: TaskDirectory,
): Promise<void> {
  await disk.remove(root)
  for (const [path, owner] of directories) await disk.makeDirectory(posix.join(root, path), owner)
  for (const [path, file] of files) await disk.write(posix.join(root, path), file.data, file)
  // Create symbolic links last, so that no write can follow a link.
  for (const link of links) await disk.link(posix.join(root, link.path), link.linkTarget, link)
}

function directoryOf({ target, readOnly, entries }: Mount): TaskDirectory | undefined {
  if (entries.length === 0) return undefined
  const directories = entries.filter(({ isFile, linkTarget }) => !isFile && linkTarget === '')
  return {
    target: normalized(target),
    isWritable: !readOnly,
    directories: new Map(directories.map(({ path, uid, gid, mode }) => [path, { uid, gid, mode }])),
    files: new Map(entries.filter(({ isFile }) => isFile).map(({ path }) => [path, MOUNT_POINT])),
    links: entries.filter(({ linkTarget }) => linkTarget !== ''),
  }
}

/**
 * Adds the missing parent directories of a path.
 * @returns false if the path or one of its parents is a symbolic link
 */
function addParents({ directories, links }: TaskDirectory, path: string): boolean {
  if (links.some(link => path === link.path || isBelow(path, link.path))) return false
  const names = path.split('/')
  for (let count = 1; count < names.length; count++) {
    const parent = names.slice(0, count).join('/')
    if (!directories.has(parent)) directories.set(parent, IMPLIED_DIRECTORY)
  }
  return true
}

function normalized(target: string): string {
  return posix.resolve('/', target)
}
