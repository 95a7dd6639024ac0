import { closeSync, openSync, readSync, readlinkSync } from 'node:fs'

/**
 * Reads kernel-generated files, such as those in /proc and /sys/fs/cgroup. Reads are synchronous
 * because no disk is involved, and using the thread pool would cost several times more.
 */
export interface KernelFiles {
  /**
   * Reads a file. Returns undefined if the file cannot be read, for example because the process
   * that it describes has exited.
   */
  read(path: string): string | undefined
  /** Returns the target of a symbolic link, or undefined if it cannot be read. */
  link(path: string): string | undefined
}

/** Maximum number of bytes read from a file. Longer files are truncated. */
export const KERNEL_FILE_MAX_BYTES = 64 * 1024
const buffer = Buffer.allocUnsafe(KERNEL_FILE_MAX_BYTES)

export const systemKernelFiles: KernelFiles = {
  read(path) {
    try {
      const file = openSync(path, 'r')
      try {
        let size = 0
        for (let part = -1; part !== 0 && size < KERNEL_FILE_MAX_BYTES; size += part)
          part = readSync(file, buffer, size, KERNEL_FILE_MAX_BYTES - size, null)
        return buffer.toString('latin1', 0, size)
      } finally {
        closeSync(file)
      }
    } catch {
      return undefined
    }
  },

  link(path) {
    try {
      return readlinkSync(path)
    } catch {
      return undefined
    }
  },
}
