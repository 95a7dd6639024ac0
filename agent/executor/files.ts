import { posix } from 'node:path'
import type { PrivateFiles } from '../../runtime/private-files.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import type { Mount, SecretReference } from '../../proto/index.ts'
import { isLiveFile } from '../../services/model/live-files.ts'
import { isOnDisk, layOutFiles, writeDirectory } from './directories.ts'
import type { TaskFile } from './task-file.ts'

/** Default mode of secrets and configs (Swarm row EX-14). */
const DEFAULT_MODE = 0o444
const ROOT = { uid: 0, gid: 0, mode: 0o644 }
/** Directory in the container with the files that change while it runs. */
const LIVE_DIR = '/run/skein-files'

/** A symbolic link in the container. */
export interface FileLink {
  readonly path: string
  readonly target: string
}

/** A file or directory of the agent that is mounted into the container. */
export interface FileMount {
  readonly source: string
  readonly target: string
  /** Default: read-only. */
  readonly isWritable?: boolean
}

/**
 * Files that the agent mounts into containers. Each task has a directory, and each file or
 * directory in it is bind-mounted by itself, so a container sees only its own. Secrets and configs
 * are on a tmpfs and never reach a disk, except executable and writable configs (`isOnDisk`).
 *
 * A file that is mounted by itself stays the same inode: a new file at its path never reaches the
 * container. Files that change while it runs are therefore in a directory that is mounted as a
 * whole, and the container has links to them.
 */
export class TaskFiles {
  readonly #files: PrivateFiles
  readonly #dir: string
  readonly #keptDir: string

  /**
   * @param dir directory on a tmpfs
   * @param keptDir directory on the disk
   */
  constructor(files: PrivateFiles, dir: string, keptDir: string) {
    this.#files = files
    this.#dir = dir
    this.#keptDir = keptDir
  }

  /**
   * Writes the task's files and directories and returns their mounts.
   * @param mounts the container's own mounts
   * @throws StatusError when there is no tmpfs
   */
  async write(
    taskId: string,
    files: readonly TaskFile[],
    mounts: readonly Mount[] = [],
  ): Promise<readonly FileMount[]> {
    const { directories, separate } = layOutFiles(files, mounts)
    if (files.length === 0 && directories.length === 0) return []
    await this.#mount()
    const written = await this.#writeTo(this.#dir, taskId, files, separate)
    for (const [index, directory] of directories.entries()) {
      const { target, isWritable } = directory
      const source = `${isWritable ? this.#keptDir : this.#dir}/${taskId}/directory-${index}`
      await writeDirectory(this.#files, source, directory)
      written.push({ source, target, ...(isWritable && { isWritable }) })
    }
    return written
  }

  /**
   * Replaces the live files of a running container, each as a whole.
   * @param files as for write()
   */
  async refresh(taskId: string, files: readonly TaskFile[]): Promise<void> {
    for (const [index, file] of files.entries())
      if (file.isLive) await this.#files.write(this.#liveSource(taskId, index), file.data, file)
  }

  /**
   * Writes files without secrets to the disk, for containers that the engine restarts itself: after
   * a reboot it does so before the agent runs, when a tmpfs is still empty.
   */
  keep(taskId: string, files: readonly TaskFile[]): Promise<readonly FileMount[]> {
    return this.#writeTo(this.#keptDir, taskId, files, new Set(files))
  }

  /** Whether a host path belongs to one of these directories. */
  has(path: string): boolean {
    return [this.#dir, this.#keptDir].some(dir => path.startsWith(`${dir}/`))
  }

  /** Whether a path belongs to one of these directories and its file is missing. */
  async isLost(path: string): Promise<boolean> {
    if (!this.has(path)) return false
    return !(await this.#files.list(posix.dirname(path))).includes(posix.basename(path))
  }

  /** Writes a missing file to the path that a container mounts. @throws as write() */
  async restore(path: string, file: TaskFile): Promise<void> {
    if (path.startsWith(`${this.#dir}/`)) await this.#mount()
    await this.#files.write(path, file.data, file)
  }

  async wipe(taskId: string): Promise<void> {
    for (const dir of [this.#dir, this.#keptDir]) await this.#files.remove(`${dir}/${taskId}`)
  }

  /** Deletes the files of all tasks that are not in `taskIds`. */
  async keepOnly(taskIds: ReadonlySet<string>): Promise<void> {
    for (const dir of [this.#dir, this.#keptDir])
      for (const name of await this.#files.list(dir)) if (!taskIds.has(name)) await this.wipe(name)
  }

  async #mount(): Promise<void> {
    try {
      await this.#files.mount(this.#dir)
    } catch (error) {
      const message = `secrets and configs need a tmpfs at ${this.#dir}: ${messageOf(error)}`
      throw new StatusError('FailedPrecondition', message, { cause: error })
    }
  }

  /** @param separate the files to write; the position in `files` is their name */
  async #writeTo(
    dir: string,
    taskId: string,
    files: readonly TaskFile[],
    separate: ReadonlySet<TaskFile>,
  ): Promise<FileMount[]> {
    const mounts: FileMount[] = []
    if (files.some(({ isLive }) => isLive)) {
      const source = posix.dirname(this.#liveSource(taskId, 0))
      await this.#files.open(source)
      await this.refresh(taskId, files)
      mounts.push({ source, target: LIVE_DIR })
    }
    for (const [index, file] of files.entries()) {
      if (file.isLive || !separate.has(file)) continue
      const { target, isWritable } = file
      const source = `${isOnDisk(file) ? this.#keptDir : dir}/${taskId}/${index}`
      // Unlike the tmpfs, the disk may honor setuid bits.
      const owner = isOnDisk(file) ? { ...file, mode: file.mode & 0o1777 } : file
      await this.#files.write(source, file.data, owner)
      mounts.push({ source, target, ...(isWritable && { isWritable }) })
    }
    return mounts
  }

  #liveSource(taskId: string, index: number): string {
    return `${this.#dir}/${taskId}/live/${index}`
  }
}

/** The links that lead a container's paths to its live files. @param files as for write() */
export function liveLinks(files: readonly TaskFile[]): readonly FileLink[] {
  return files.flatMap(({ isLive, target: path }, index) =>
    isLive ? [{ path, target: `${LIVE_DIR}/${index}` }] : [],
  )
}

/** A file owned by root and readable for all. */
export function plainFile(target: string, data: string): TaskFile {
  return { target, data, ...ROOT }
}

/**
 * Places a secret or config as its reference says. Relative names are below `base` and cannot leave
 * it.
 * @throws StatusError InvalidArgument when the owner is not a number
 */
export function referencedFile(
  file: SecretReference['file'],
  name: string,
  base: string,
  data: Uint8Array,
): TaskFile {
  const wanted = file?.name || name
  const target = wanted.startsWith('/')
    ? posix.normalize(wanted)
    : posix.join(base, posix.normalize(`/${wanted}`))
  return {
    target,
    data,
    uid: ownerNumber(file?.uid, name),
    gid: ownerNumber(file?.gid, name),
    mode: file?.mode || DEFAULT_MODE,
    ...(isLiveFile(file) && { isLive: true }),
    ...(file?.writable && { isWritable: true }),
  }
}

function ownerNumber(text: string | undefined, name: string): number {
  if (!text) return 0
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw new StatusError('InvalidArgument', `${name}: owner ${text} is not a numeric id`)
}
