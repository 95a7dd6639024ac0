import { createReadStream } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import { replaceFile } from './replace-file.ts'
import { flushDirectory, ignoreErrors } from './fs.ts'

/** Provides streaming access to files that may not fit into memory. */
export interface LargeFiles {
  /** @returns undefined if the file does not exist */
  size(path: string): Promise<number | undefined>
  /** Reads the bytes from `start` to `end`, inclusive. */
  read(path: string, start: number, end: number): Readable
  /**
   * Writes the content to `temporary`, syncs that file and renames it to `path`. Once this
   * resolves, the file and any directories created for it will survive a crash. If `content`
   * throws, no file is left behind.
   */
  write(path: string, temporary: string, content: AsyncIterable<Uint8Array>): Promise<void>
  /**
   * Returns the free and total space of the file system that contains `directory`. Creates the
   * directory if it is missing.
   */
  space(directory: string): Promise<{ readonly freeBytes: number; readonly totalBytes: number }>
}

export const systemLargeFiles: LargeFiles = {
  size: async path => (await fs.stat(path).catch(ignoreErrors('ENOENT')))?.size,

  read: (path, start, end) => createReadStream(path, { start, end, highWaterMark: 2 ** 18 }),

  async write(path, temporary, content) {
    await createDirectory(dirname(temporary))
    await createDirectory(dirname(path))
    await replaceFile(path, temporary, () =>
      fs.writeFile(temporary, content, { mode: 0o600, flush: true }),
    )
    await flushDirectory(dirname(path))
  },

  async space(directory) {
    await createDirectory(directory)
    const { bavail, blocks, bsize } = await fs.statfs(directory)
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize }
  },
}

async function createDirectory(path: string): Promise<void> {
  const first = await fs.mkdir(path, { recursive: true, mode: 0o700 })
  if (first === undefined) return
  for (let created = path; created.length >= first.length; created = dirname(created))
    await flushDirectory(dirname(created))
}
