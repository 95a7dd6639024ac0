import { write, writev } from 'node:fs'
import {
  constants,
  type FileHandle,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  statfs,
} from 'node:fs/promises'
import type { RaftFile, RaftFs } from './fs.ts'

const ZEROS = new Uint8Array(256 * 1024)

/** The local file system. This is the only module in the package that uses `node:fs`. */
export const nodeFs: RaftFs = {
  async mkdir(path) {
    await mkdir(path, { recursive: true, mode: 0o700 })
  },
  readdir: path => readdir(path),
  readFile: path => readFile(path),
  rename: (from, to) => rename(from, to),
  remove: path => rm(path, { force: true }),
  async syncDir(path) {
    const handle = await open(path, 'r')
    try {
      await handle.sync()
    } finally {
      await handle.close()
    }
  },
  async freeBytes(path) {
    const { bavail, bsize } = await statfs(path)
    return bavail * bsize
  },
  async open(path, mode) {
    const isLog = mode === 'update'
    const flags = isLog ? constants.O_RDWR | constants.O_DSYNC : 'w'
    const handle = handleOf(await open(path, flags, 0o600))
    const file = fileOf(handle)
    // A write to a log segment is durable as soon as it returns. See O_DSYNC in open(2).
    return isLog
      ? { ...file, writeDurably: (parts, position) => gather(handle, parts, position) }
      : file
  },
}

/**
 * The subset of file handle methods that this module uses. `write` and `writev` return the number
 * of bytes written.
 */
export interface Handle {
  write(data: Uint8Array, offset: number, length: number, position: number): Promise<number>
  writev(parts: readonly Uint8Array[], position: number): Promise<number>
  datasync(): Promise<void>
  close(): Promise<void>
}

/**
 * Writes through the file descriptor, which takes half as much CPU time per record as
 * `FileHandle.write`.
 */
function handleOf(handle: FileHandle): Handle {
  return {
    write: (data, offset, length, position) =>
      new Promise((resolve, reject) => {
        write(handle.fd, data, offset, length, position, (error, bytesWritten) =>
          error === null ? resolve(bytesWritten) : reject(error),
        )
      }),
    writev: (parts, position) =>
      new Promise((resolve, reject) => {
        writev(handle.fd, parts, position, (error, bytesWritten) =>
          error === null ? resolve(bytesWritten) : reject(error),
        )
      }),
    datasync: () => handle.datasync(),
    close: () => handle.close(),
  }
}

/** Writes all buffers consecutively. This takes one system call if the OS accepts all the bytes. */
export async function gather(
  handle: Handle,
  parts: readonly Uint8Array[],
  position: number,
): Promise<void> {
  let at = position + (await handle.writev(parts, position))
  const file = fileOf(handle)
  let end = position
  for (const part of parts) {
    end += part.length
    if (end <= at) continue
    const rest = part.subarray(part.length - (end - at))
    await file.write(rest, at)
    at = end
  }
}

/** Wraps an open handle as a `RaftFile`. Exported so that tests can simulate partial writes. */
export function fileOf(handle: Handle): RaftFile {
  return {
    async write(data, position) {
      for (let done = 0; done < data.length;) {
        const rest = data.length - done
        done += await handle.write(data, done, rest, position + done)
      }
    },
    async zero(from, to) {
      for (let at = from; at < to;) {
        const length = Math.min(ZEROS.length, to - at)
        at += await handle.write(ZEROS, 0, length, at)
      }
    },
    sync: () => handle.datasync(),
    close: () => handle.close(),
  }
}
