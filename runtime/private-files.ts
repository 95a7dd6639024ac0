import { execFile } from 'node:child_process'
import * as fs from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { replaceFile } from './replace-file.ts'
import { systemFs, type Fs } from './fs.ts'

/** The file system type that statfs(2) reports for a tmpfs on Linux. */
export const TMPFS_MAGIC = 0x01021994
const MOUNT_TIMEOUT_MS = 10_000

export interface FileOwner {
  readonly uid: number
  readonly gid: number
  /** Permission bits. */
  readonly mode: number
}

/**
 * Writes files that containers use, each with a given owner and mode. Most of these files must
 * never be written to disk.
 */
export interface PrivateFiles extends Pick<Fs, 'list' | 'remove'> {
  /** Creates `dir` and mounts a tmpfs on it, unless the directory is already on a tmpfs. */
  mount(dir: string): Promise<void>
  /**
   * Writes a whole file, creating its directory if needed. If the file already exists, readers see
   * either the old or the new content.
   */
  write(path: string, data: Uint8Array | string, owner: FileOwner): Promise<void>
  /** Creates a directory that is readable and searchable by all users. */
  open(dir: string): Promise<void>
  /**
   * Creates a directory with the given owner and mode. Missing parent directories are created with
   * access for root only.
   */
  makeDirectory(dir: string, owner: FileOwner): Promise<void>
  /** Creates a symbolic link at `path`. The parent directory must exist. */
  link(path: string, target: string, owner: FileOwner): Promise<void>
}

const run = promisify(execFile)

export const systemPrivateFiles: PrivateFiles = {
  async mount(dir) {
    await fs.mkdir(dir, { recursive: true, mode: 0o700 })
    if ((await fs.statfs(dir)).type === TMPFS_MAGIC) return
    const options = 'mode=0700,nosuid,nodev,noexec'
    await run('mount', ['-t', 'tmpfs', '-o', options, 'skein', dir], { timeout: MOUNT_TIMEOUT_MS })
  },

  async write(path, data, { uid, gid, mode }) {
    await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 })
    // Create a new file each time, so that a file mounted in a container never changes.
    const next = join(dirname(path), `.${basename(path)}.new`)
    await fs.rm(next, { force: true })
    await replaceFile(path, next, async () => {
      // Sync the file, because some of these files are on disk and must survive a power failure.
      await fs.writeFile(next, data, { mode: 0o600, flag: 'wx', flush: true })
      await fs.chown(next, uid, gid)
      await fs.chmod(next, mode)
    })
  },

  async open(dir) {
    await fs.mkdir(dir, { recursive: true, mode: 0o700 })
    await fs.chmod(dir, 0o755)
  },

  async makeDirectory(dir, { uid, gid, mode }) {
    await fs.mkdir(dir, { recursive: true, mode: 0o700 })
    await fs.chown(dir, uid, gid)
    await fs.chmod(dir, mode)
  },

  async link(path, target, { uid, gid }) {
    await fs.symlink(target, path)
    await fs.lchown(path, uid, gid)
  },

  list: dir => systemFs.list(dir),
  remove: path => systemFs.remove(path),
}
