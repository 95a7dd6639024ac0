import type { Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { ignoreErrors } from './fs.ts'

/** File type of a host path, or `''` if the path does not exist. */
export type PathKind = '' | 'file' | 'directory' | 'other'

/** Provides access to host files that containers use as bind mount sources. */
export interface HostFiles {
  /** Returns the file type of `path`, following symbolic links. */
  kind(path: string): Promise<PathKind>
  /**
   * Reads the content and permissions of a regular file. Returns undefined if the path is not a
   * regular file or the file is larger than `maxBytes`.
   */
  read(
    path: string,
    maxBytes: number,
  ): Promise<{ readonly data: Uint8Array; readonly mode: number } | undefined>
  /**
   * Replaces the content of an existing file. The inode stays the same, so containers that mounted
   * the file see the change.
   */
  overwrite(path: string, data: Uint8Array | string): Promise<void>
}

export const systemHostFiles: HostFiles = {
  async kind(path) {
    const stat = await statOf(path)
    if (!stat) return ''
    return stat.isFile() ? 'file' : stat.isDirectory() ? 'directory' : 'other'
  },

  async read(path, maxBytes) {
    const stat = await statOf(path)
    if (!stat?.isFile() || stat.size > maxBytes) return undefined
    return { data: await fs.readFile(path), mode: stat.mode & 0o777 }
  },

  async overwrite(path, data) {
    await using file = await fs.open(path, 'r+')
    await file.truncate()
    await file.writeFile(data)
  },
}

function statOf(path: string): Promise<Stats | undefined> {
  return fs.stat(path).catch(ignoreErrors('ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES', 'ENAMETOOLONG'))
}
