// Safe access to untrusted directories, such as volumes. Every operation starts at an open
// descriptor and resolves a single name without following symbolic links, so replacing a directory
// with a link cannot redirect it. Node has no openat(2), but /proc/self/fd provides the same on
// Linux.
import { type BigIntStats, constants, readlinkSync, watch } from 'node:fs'
import { ignoreErrors } from './fs.ts'
import type { FileOwner } from './private-files.ts'
import * as fs from 'node:fs/promises'

/**
 * Gets a handle to the inode without opening the file itself, which could block (for a FIFO) or
 * have side effects (for a device).
 */
export const O_PATH = 0o10_000_000
const READ_BYTES = 256 * 1024
const COMPARE_BYTES = 2 * 2 ** 20
const BLOCK_BYTES = 64 * 1024

export interface FileFacts extends FileOwner {
  readonly kind: 'file' | 'directory' | 'symlink' | 'other'
  readonly size: number
  /** The modification time in microseconds. */
  readonly modifiedUs: number
  /** When the inode last changed, in microseconds. Programs cannot set this time. */
  readonly changedUs: number
  /** A version string that changes whenever the file's inode, content, mode or owner changes. */
  readonly version: string
}

export interface FileAttributes extends FileOwner {
  /** The modification time in microseconds. If omitted, it is left unchanged. */
  readonly mtimeUs?: number
}

/** Opens a trusted path, following any symbolic links in it. */
export type PinDirectory = (path: string) => Promise<PinnedFile>

export const systemPinDirectory: PinDirectory = path =>
  PinnedFile.open(Buffer.from(path), constants.O_DIRECTORY)

/**
 * A handle to an inode that stays valid if the file is moved. Names are strings with one character
 * per byte (latin1). Methods reject with Node's system errors.
 */
export class PinnedFile {
  readonly #handle: fs.FileHandle
  /** The file's metadata at the time it was opened. */
  readonly facts: FileFacts

  private constructor(handle: fs.FileHandle, facts: FileFacts) {
    this.#handle = handle
    this.facts = facts
  }

  static async open(path: Buffer, flags: number): Promise<PinnedFile> {
    const handle = await fs.open(path, O_PATH | flags)
    try {
      return new PinnedFile(handle, factsOf(await handle.stat({ bigint: true })))
    } catch (error) {
      await handle.close()
      throw error
    }
  }

  /** A path to this inode that other processes can also use. Valid until close(). */
  get path(): string {
    return `/proc/${readlinkSync('/proc/self')}/fd/${this.#handle.fd}`
  }

  close(): Promise<void> {
    return this.#handle.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async currentFacts(): Promise<FileFacts> {
    return factsOf(await this.#handle.stat({ bigint: true }))
  }

  /**
   * Opens an entry of this directory without following symlinks. Returns undefined if the entry
   * does not exist.
   */
  child(name: string): Promise<PinnedFile | undefined> {
    return PinnedFile.open(this.#at(name), constants.O_NOFOLLOW).catch(ignoreErrors('ENOENT'))
  }

  /**
   * Opens an entry of this directory and passes it to `work`. Returns undefined if the entry does
   * not exist.
   */
  async withChild<T>(name: string, work: (file: PinnedFile) => Promise<T>): Promise<T | undefined> {
    await using file = await this.child(name)
    return file && (await work(file))
  }

  factsOf(name: string): Promise<FileFacts | undefined> {
    return fs.lstat(this.#at(name), { bigint: true }).then(factsOf, ignoreErrors('ENOENT'))
  }

  async *names(): AsyncGenerator<string> {
    for await (const { name } of await fs.opendir(this.#self('directory'), { encoding: 'latin1' }))
      yield name
  }

  /**
   * Reports changes to this directory's entries until the signal aborts, even after close().
   * @returns false if the host has no inotify watches left
   */
  watch(signal: AbortSignal, onChange: () => void): boolean {
    try {
      watch(this.#self('directory'), { signal, persistent: false }, onChange).on('error', onChange)
      return true
    } catch {
      return false
    }
  }

  readLink(name: string): Promise<Buffer> {
    return fs.readlink(this.#at(name), 'buffer')
  }

  /** Streams the content of this regular file, beginning at the offset `start`. */
  async *read(start = 0): AsyncGenerator<Buffer> {
    await using file = await fs.open(this.#self('file'), 'r')
    for (let position = start; ;) {
      const buffer = Buffer.allocUnsafe(Math.min(READ_BYTES, this.facts.size + 1_024))
      const { bytesRead } = await file.read(buffer, 0, buffer.length, position)
      if (bytesRead === 0) return
      position += bytesRead
      yield buffer.subarray(0, bytesRead)
    }
  }

  /**
   * Overwrites this regular file with the content of `source`, keeping its inode. The file is
   * extended first, so that it stays unchanged if the disk is full.
   */
  async overwriteWith(source: PinnedFile): Promise<void> {
    await using file = await fs.open(this.#self('file'), 'r+')
    const copy = async (start: number, end: number): Promise<void> => {
      let position = start
      for await (const chunk of source.read(start)) {
        for (let at = 0; at < chunk.length;)
          at += (await file.write(chunk, at, chunk.length - at, position + at)).bytesWritten
        position += chunk.length
        if (position >= end) return
      }
    }
    await copy(this.facts.size, Infinity).catch(async (error: unknown) => {
      await file.truncate(this.facts.size)
      throw error
    })
    await copy(0, this.facts.size)
    await file.truncate(source.facts.size)
  }

  /**
   * Gives this regular file the content of `source` by writing only the blocks that differ. Unlike
   * a full copy, this does not have to wait for the disk if both files are cached.
   */
  async patchFrom(source: PinnedFile): Promise<void> {
    const [wanted, found] = [Buffer.allocUnsafe(COMPARE_BYTES), Buffer.allocUnsafe(COMPARE_BYTES)]
    const from = await fs.open(source.#self('file'), 'r')
    let to: fs.FileHandle | undefined
    try {
      to = await fs.open(this.#self('file'), 'r+')
      await to.truncate(source.facts.size)
      for (let position = 0; ;) {
        const { bytesRead: length } = await from.read(wanted, 0, COMPARE_BYTES, position)
        if (length === 0) return
        const { bytesRead } = await to.read(found, 0, length, position)
        const ranges = differences(wanted.subarray(0, length), found.subarray(0, bytesRead))
        for (const { start, end } of ranges)
          for (let at = start; at < end;)
            at += (await to.write(wanted, at, end - at, position + at)).bytesWritten
        position += length
      }
    } finally {
      await Promise.all([from.close(), to?.close()])
    }
  }

  /** Sets the mode, owner and modification time of this regular file or directory. */
  async setAttributes({ mode, uid, gid, mtimeUs }: FileAttributes): Promise<void> {
    const self = this.#self(this.facts.kind === 'file' ? 'file' : 'directory')
    const isChowned = uid !== this.facts.uid || gid !== this.facts.gid
    if (isChowned) await fs.chown(self, uid, gid)
    // Set the mode again after changing the owner, because chown clears the set-user-ID bit.
    if (isChowned || mode !== this.facts.mode) await fs.chmod(self, mode)
    if (mtimeUs !== undefined) await fs.utimes(self, seconds(mtimeUs), seconds(mtimeUs))
  }

  async setLinkAttributes(name: string, { uid, gid, mtimeUs }: FileAttributes): Promise<void> {
    await fs.lchown(this.#at(name), uid, gid)
    if (mtimeUs !== undefined) await fs.lutimes(this.#at(name), seconds(mtimeUs), seconds(mtimeUs))
  }

  /** Appends to a file in this directory. A missing file is created with mode 0600. */
  append(name: string, data: Uint8Array): Promise<void> {
    const { O_WRONLY, O_CREAT, O_APPEND, O_NOFOLLOW, O_NONBLOCK } = constants
    const flag = O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_NONBLOCK
    return fs.writeFile(this.#at(name), data, { flag, mode: 0o600 })
  }

  /**
   * Creates a new file. An existing entry is unlinked rather than overwritten, because it may have
   * other hard links.
   */
  async create(
    name: string,
    data: Uint8Array,
    attributes: Required<FileAttributes>,
  ): Promise<void> {
    const { mode, uid, gid, mtimeUs } = attributes
    const open = (): Promise<fs.FileHandle> => fs.open(this.#at(name), 'wx', 0o600)
    let file = await open().catch(ignoreErrors('EEXIST'))
    if (!file) {
      await this.unlink(name)
      file = await open()
    }
    try {
      await file.writeFile(data)
      await file.chown(uid, gid)
      await file.chmod(mode)
      await file.utimes(seconds(mtimeUs), seconds(mtimeUs))
    } finally {
      await file.close()
    }
  }

  /** @returns false if an entry with this name already exists */
  async makeDirectory(name: string, mode: number): Promise<boolean> {
    return succeeds(fs.mkdir(this.#at(name), mode), 'EEXIST')
  }

  makeLink(name: string, target: Uint8Array): Promise<void> {
    return fs.symlink(Buffer.from(target), this.#at(name))
  }

  /** Moves an entry of this directory, replacing any existing entry at the destination. */
  rename(name: string, to: PinnedFile, toName: string): Promise<void> {
    return fs.rename(this.#at(name), to.#at(toName))
  }

  /** Creates a hard link to an entry of this directory. */
  link(name: string, to: PinnedFile, toName: string): Promise<void> {
    return fs.link(this.#at(name), to.#at(toName))
  }

  /**
   * Moves a file or symbolic link from this directory to `toName` in the directory `to`.
   * @returns false if the new name already exists
   */
  async renameNew(name: string, to: PinnedFile, toName: string): Promise<boolean> {
    const isLinked = await succeeds(this.link(name, to, toName), 'EEXIST')
    if (isLinked) await fs.unlink(this.#at(name))
    return isLinked
  }

  /**
   * Removes an entry that is not a directory.
   * @returns false if nothing was removed
   */
  unlink(name: string): Promise<boolean> {
    return succeeds(fs.unlink(this.#at(name)), 'ENOENT', 'EISDIR')
  }

  /** @returns false if the entry is not an empty directory */
  removeDirectory(name: string): Promise<boolean> {
    return succeeds(fs.rmdir(this.#at(name)), 'ENOENT', 'ENOTEMPTY', 'ENOTDIR', 'EBUSY')
  }

  #self(kind: FileFacts['kind']): string {
    if (this.facts.kind !== kind) throw new Error(`expected a ${kind}, found: ${this.facts.kind}`)
    return `/proc/self/fd/${this.#handle.fd}`
  }

  #at(name: string): Buffer {
    return entryPath(this.#self('directory'), name)
  }
}

/** Appends one name to the path of an open directory. @throws Error if it could lead elsewhere */
export function entryPath(directory: string, name: string): Buffer {
  // Characters above U+00FF would be truncated to one byte, which could turn them into a slash.
  if (['', '.', '..'].includes(name) || /[/\u0100-\uffff]/.test(name))
    throw new Error(`invalid file name ${JSON.stringify(name)}`)
  return Buffer.from(`${directory}/${name}`, 'latin1')
}

/** Returns the runs of blocks in which `found` differs from `wanted`. */
function differences(wanted: Buffer, found: Buffer): readonly { start: number; end: number }[] {
  const ranges: { start: number; end: number }[] = []
  for (let start = 0; start < wanted.length; start += BLOCK_BYTES) {
    const end = Math.min(start + BLOCK_BYTES, wanted.length)
    if (wanted.subarray(start, end).equals(found.subarray(start, end))) continue
    const last = ranges.at(-1)
    if (last?.end === start) last.end = end
    else ranges.push({ start, end })
  }
  return ranges
}

function factsOf(stat: BigIntStats): FileFacts {
  const other = stat.isSymbolicLink() ? 'symlink' : 'other'
  return {
    kind: stat.isFile() ? 'file' : stat.isDirectory() ? 'directory' : other,
    mode: Number(stat.mode) & 0o7777,
    uid: Number(stat.uid),
    gid: Number(stat.gid),
    size: Number(stat.size),
    modifiedUs: Number(stat.mtimeNs / 1_000n),
    changedUs: Number(stat.ctimeNs / 1_000n),
    version: `${stat.ino}:${stat.size}:${stat.mtimeNs}:${stat.ctimeNs}`,
  }
}

/**
 * Converts microseconds to seconds for utimes(). Returns a string, because Node treats a negative
 * number as the current time. Adds half a microsecond, because libuv truncates.
 */
function seconds(us: number): string {
  return String((us + (us < 0 ? -0.5 : 0.5)) / 1e6)
}

async function succeeds(work: Promise<unknown>, ...expected: readonly string[]): Promise<boolean> {
  return (await work.then(() => true, ignoreErrors(...expected))) ?? false
}
