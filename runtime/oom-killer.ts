import { closeSync, constants, openSync, readSync, writeFileSync } from 'node:fs'

/** The highest oom_score_adj. The unit is a thousandth of the host's memory. */
export const OOM_SCORE_MAX = 1_000
/** The kernel rejects a read whose buffer is smaller than the record. */
const RECORD_MAX_BYTES = 8_192

/** Access to the kernel's OOM killer. Calls are synchronous, because no disk is involved. */
export interface OomKiller {
  setScore(pid: number, score: number): void
  /**
   * Returns the kernel's log records since the last call, in the format of /dev/kmsg. The first
   * call returns all that the kernel still has. Undefined if the log is not readable, as in LXC.
   */
  readLog(): readonly string[] | undefined
  close(): void
}

export function setOomScore(pid: number, score: number): void {
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, String(score))
  } catch {
    // The process has exited, or lowering its score requires CAP_SYS_RESOURCE.
  }
}

export function systemOomKiller(): OomKiller {
  const buffer = Buffer.allocUnsafe(RECORD_MAX_BYTES)
  let file: number | undefined
  let isClosed = false
  return {
    setScore: setOomScore,
    readLog() {
      const records: string[] = []
      while (!isClosed) {
        try {
          file ??= openSync(
            '/dev/kmsg',
            constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW,
          )
          const size = readSync(file, buffer)
          // Some containers replace the device with /dev/null.
          if (size === 0) break
          records.push(buffer.toString('latin1', 0, size))
        } catch (error) {
          const { code } = error as NodeJS.ErrnoException
          if (code === 'EAGAIN') return records
          // EPIPE means that unread records were overwritten. The next read continues after them.
          if (code !== 'EPIPE') break
        }
      }
      return undefined
    },
    close() {
      if (file !== undefined && !isClosed) closeSync(file)
      isClosed = true
    },
  }
}
