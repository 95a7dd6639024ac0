import { posix } from 'node:path'
import type { FileOwner, PrivateFiles } from '../../runtime/private-files.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import type { Mount, SecretReference } from '../../proto/index.ts'
import { isLiveFile } from '../../services/project/live-files.ts'
import { isOnDisk, layOutFiles, writeDirectory } from './directories.ts'
import type { TaskFile } from './task-file.ts'

/** Default file mode of secrets and configs. */
const DEFAULT_MODE = 0o444
const ROOT = { uid: 0, gid: 0, mode: 0o644 }
/**
 * The directory in the container for live files: secrets and configs that can be updated while the
 * container is running.
 */
const LIVE_DIR = '/run/skein-files'

/** A symbolic link in the container. */
export interface FileLink {
  readonly path: string
  readonly target: string
}

/** An agent-managed file or directory that is mounted into the container. */
export interface FileMount {
  readonly source: string
  readonly target: string
  /** Whether the mount is writable. Defaults to false. */
  readonly isWritable?: boolean
}

/** The host IDs of a container's root user. */
export type IdOffset = Pick<FileOwner, 'uid' | 'gid'>

/** What the engine's security options require of a file before a container can read it. */
export interface FileAccess {
  /** Returns undefined if the container's IDs are the same as the host's. */
  idOffset(usernsMode: string): Promise<IdOffset | undefined>
  /** Sets the container's SELinux label on the paths, if the engine uses SELinux. */
  label(containerId: string, paths: readonly string[]): Promise<void>
  /** Sets a label that lets any container that mounts the path use it, as `:z` does. */
  share(path: string): Promise<void>
}

const UNRESTRICTED: FileAccess = {
  idOffset: async () => undefined,
  label: async () => undefined,
  share: async () => undefined,
}

/**
 * Manages the files that the agent mounts into containers. Each task has a directory whose entries
 * are bind-mounted individually, so a container sees only its own files. Secrets and configs are
 * stored on a tmpfs and never written to disk, except for executable and writable configs
 * (`isOnDisk`).
 *
 * An individually mounted file stays bound to its inode, so the container never sees a replacement
 * at the same path. Files that are updated while the container is running (live files) are
 * therefore stored in a directory that is mounted as a whole, and the container has symbolic links
 * to them.
 */
export class TaskFiles {
  readonly #files: PrivateFiles
  readonly #dir: string
  readonly #diskDir: string
  readonly #access: FileAccess

  /**
   * @param dir a directory on a tmpfs
   * @param diskDir a directory on disk
   */
  constructor(files: PrivateFiles, dir: string, diskDir: string, access = UNRESTRICTED) {
    this.#access = access
    this.#files = files
    this.#dir = dir
    this.#diskDir = diskDir
  }

  /**
   * Writes the task's files and directories and returns their mounts.
   * @param mounts the mounts in the container's spec
   * @param usernsMode the user namespace mode in the container's spec
   * @throws StatusError if the tmpfs cannot be mounted
   */
  async write(
    taskId: string,
    files: readonly TaskFile[],
    mounts: readonly Mount[] = [],
    usernsMode = '',
  ): Promise<readonly FileMount[]> {
    const { directories, separate } = layOutFiles(files, mounts)
    if (files.length === 0 && directories.length === 0) return []
    await this.#mount()
    const writer = await this.#writerFor(usernsMode)
    const written = await this.#writeTo(writer, this.#dir, taskId, files, separate)
    for (const [index, directory] of directories.entries()) {
      const { target, isWritable } = directory
      const source = `${isWritable ? this.#diskDir : this.#dir}/${taskId}/directory-${index}`
      await writeDirectory(writer, source, directory)
      written.push({ source, target, ...(isWritable && { isWritable }) })
    }
    return written
  }

  /**
   * Updates the secrets and configs that can change in a running container. Each file is replaced
   * atomically.
   * @param files the same list as for write()
   */
  async refresh(taskId: string, files: readonly TaskFile[], usernsMode = ''): Promise<void> {
    await this.#writeLive(await this.#writerFor(usernsMode), taskId, files)
  }

  /** Lets a container that has been created, but not started, read the files that it mounts. */
  grant(containerId: string, mounts: readonly Pick<FileMount, 'source'>[]): Promise<void> {
    return this.#access.label(
      containerId,
      mounts.map(({ source }) => source),
    )
  }

  /** Like grant(), for files that several containers mount. A file can have only one label. */
  share(path: string): Promise<void> {
    return this.#access.share(path)
  }

  /**
   * Writes non-secret files to disk, for containers that the engine restarts automatically. After a
   * reboot, the engine restarts these containers before the agent is running, so a tmpfs would
   * still be empty.
   */
  writeToDisk(taskId: string, files: readonly TaskFile[]): Promise<readonly FileMount[]> {
    return this.#writeTo(this.#files, this.#diskDir, taskId, files, new Set(files))
  }

  /** Writes one file to the tmpfs, under a name by which other processes can find it. */
  async writeNamed(taskId: string, name: string, file: TaskFile): Promise<FileMount> {
    const source = `${this.#dir}/${taskId}/${name}`
    await this.restore(source, file)
    return { source, target: file.target }
  }

  /** Whether a host path is inside one of the directories that this class manages. */
  has(path: string): boolean {
    return [this.#dir, this.#diskDir].some(dir => path.startsWith(`${dir}/`))
  }

  /**
   * Whether a path is inside one of the managed directories and refers to a file that no longer
   * exists.
   */
  async isLost(path: string): Promise<boolean> {
    if (!this.has(path)) return false
    return !(await this.#files.list(posix.dirname(path))).includes(posix.basename(path))
  }

  /**
   * Recreates a missing file at the path that a container mounts.
   * @throws StatusError if the tmpfs cannot be mounted
   */
  async restore(path: string, file: TaskFile): Promise<void> {
    if (path.startsWith(`${this.#dir}/`)) await this.#mount()
    await this.#files.write(path, file.data, file)
  }

  async wipe(taskId: string): Promise<void> {
    for (const dir of [this.#dir, this.#diskDir]) await this.#files.remove(`${dir}/${taskId}`)
  }

  /** Deletes the files of all tasks that are not in `taskIds`. */
  async keepOnly(taskIds: ReadonlySet<string>): Promise<void> {
    for (const dir of [this.#dir, this.#diskDir])
      for (const name of await this.#files.list(dir)) if (!taskIds.has(name)) await this.wipe(name)
  }

  async #mount(): Promise<void> {
    try {
      await this.#files.mount(this.#dir)
    } catch (error) {
      const message = `failed to mount a tmpfs for secrets and configs at ${this.#dir}: ${messageOf(error)}`
      throw new StatusError('FailedPrecondition', message, { cause: error })
    }
  }

  /** Returns a writer that takes owners as they appear inside the container. */
  async #writerFor(usernsMode: string): Promise<PrivateFiles> {
    const offset = await this.#access.idOffset(usernsMode)
    return offset === undefined ? this.#files : withIdOffset(this.#files, offset)
  }

  async #writeLive(
    writer: PrivateFiles,
    taskId: string,
    files: readonly TaskFile[],
  ): Promise<void> {
    for (const [index, file] of files.entries())
      if (file.isLive) await writer.write(this.#liveSource(taskId, index), file.data, file)
  }

  /** @param separate the files to write; each file is named after its index in `files` */
  async #writeTo(
    writer: PrivateFiles,
    dir: string,
    taskId: string,
    files: readonly TaskFile[],
    separate: ReadonlySet<TaskFile>,
  ): Promise<FileMount[]> {
    const mounts: FileMount[] = []
    if (files.some(({ isLive }) => isLive)) {
      const source = posix.dirname(this.#liveSource(taskId, 0))
      await this.#files.open(source)
      await this.#writeLive(writer, taskId, files)
      mounts.push({ source, target: LIVE_DIR })
    }
    for (const [index, file] of files.entries()) {
      if (file.isLive || !separate.has(file)) continue
      const { target, isWritable } = file
      const source = `${isOnDisk(file) ? this.#diskDir : dir}/${taskId}/${index}`
      // Clear the setuid and setgid bits. The tmpfs ignores them, but the disk's file system may
      // not.
      const owner = isOnDisk(file) ? { ...file, mode: file.mode & 0o1777 } : file
      await writer.write(source, file.data, owner)
      mounts.push({ source, target, ...(isWritable && { isWritable }) })
    }
    return mounts
  }

  #liveSource(taskId: string, index: number): string {
    return `${this.#dir}/${taskId}/live/${index}`
  }
}

function withIdOffset(files: PrivateFiles, offset: IdOffset): PrivateFiles {
  const onHost = ({ uid, gid, mode }: FileOwner): FileOwner => ({
    uid: uid + offset.uid,
    gid: gid + offset.gid,
    mode,
  })
  return {
    mount: dir => files.mount(dir),
    open: dir => files.open(dir),
    list: dir => files.list(dir),
    remove: path => files.remove(path),
    write: (path, data, owner) => files.write(path, data, onHost(owner)),
    makeDirectory: (dir, owner) => files.makeDirectory(dir, onHost(owner)),
    link: (path, target, owner) => files.link(path, target, onHost(owner)),
  }
}

/**
 * Returns a symbolic link for each file that can be updated at runtime, pointing from its target
 * path to its location in LIVE_DIR.
 * @param files the same list as for write()
 */
export function liveLinks(files: readonly TaskFile[]): readonly FileLink[] {
  return files.flatMap(({ isLive, target: path }, index) =>
    isLive ? [{ path, target: `${LIVE_DIR}/${index}` }] : [],
  )
}

/** Returns a world-readable file owned by root. */
export function plainFile(target: string, data: string): TaskFile {
  return { target, data, ...ROOT }
}

/**
 * Builds the file for a secret or config from its reference. Relative names are resolved under
 * `base` and cannot escape it.
 * @throws StatusError InvalidArgument if the owner is not numeric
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
  throw new StatusError('InvalidArgument', `${name}: owner ${text} is not a numeric ID`)
}
