// Copies a container's log into the archive before the container is removed.
import type { Clock } from '../../runtime/clock.ts'
import { abortAfter, withTimeout } from '../../runtime/deadline.ts'
import { hasCode, messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import type { LogArchive } from './archive.ts'
import { type ArchivedLine, MemberBuilder, type SegmentLabel } from './segment.ts'

const CONCURRENT_COPIES = 4
const ATTEMPT_MS = 10_000
/** The longest that a removal waits for its copy, including the wait for other copies. */
const TOTAL_MS = 60_000
/** A copy that had to wait for longer than ATTEMPT_MS is limited to this many lines. */
const HURRIED_LINES = 10_000
const MAX_MEMBER_BYTES = 1024 * 1024

export interface ContainerLog {
  readonly label: SegmentLabel
  /** Reads the last `tail` lines, or all lines if `tail` is -1. */
  lines(tail: number, signal: AbortSignal, sinceMs: number): AsyncGenerator<ArchivedLine>
}

export interface LogCopierDeps {
  readonly clock: Clock
  readonly log: Log
  readonly archive: LogArchive
}

export class LogCopier {
  readonly #deps: LogCopierDeps
  readonly #queues: Promise<unknown>[] = []
  #copies = 0

  constructor(deps: LogCopierDeps) {
    this.#deps = deps
  }

  /** Resolves when the container may be removed. Never rejects. */
  async copy(container: ContainerLog): Promise<void> {
    const { clock, log } = this.#deps
    const queuedMs = clock.monotonic()
    const at = this.#copies++ % CONCURRENT_COPIES
    const copied = Promise.resolve(this.#queues[at]).then(() =>
      this.#copy(container, clock.monotonic() - queuedMs > ATTEMPT_MS ? HURRIED_LINES : -1),
    )
    this.#queues[at] = copied.catch(() => undefined)
    await withTimeout(clock, TOTAL_MS, 'the copy', copied).catch((error: unknown) =>
      log.warn("failed to archive a task's log", {
        task_id: container.label.id,
        error: messageOf(error),
      }),
    )
  }

  async #copy(container: ContainerLog, tail: number): Promise<void> {
    const { archive, clock } = this.#deps
    const { label } = container
    // A copy exists if the agent stopped, or the removal failed, after it was made.
    const earlier = await archive.segment(label.id)
    if (archive.maxSegmentBytes === 0 || (earlier && !earlier.loss)) return
    try {
      const fitting = await this.#attempt(container, tail)
      // The newest lines matter most, and the engine can only send lines oldest first.
      if (fitting !== undefined && (await this.#attempt(container, fitting >> 1)) !== undefined)
        throw new Error('the log is too large or the engine is too slow')
    } catch (error) {
      // The container's log driver cannot be read.
      if (hasCode(error, 'Unimplemented')) return
      const [loss, nowMs] = [`was not archived: ${messageOf(error).slice(0, 300)}`, clock.now()]
      if (!earlier)
        await archive.write(label.id, [], () => ({ ...label, loss, firstMs: nowMs, lastMs: nowMs }))
      throw error
    }
  }

  /** @returns the number of lines read if a time or size limit was reached, and nothing was stored */
  #attempt(container: ContainerLog, tail: number): Promise<number | undefined> {
    const { archive, clock } = this.#deps
    const { label } = container
    const maxBytes = archive.maxSegmentBytes
    const builder = new MemberBuilder()
    let [count, bytes] = [0, 0]
    async function* members(lines: AsyncIterable<ArchivedLine>): AsyncGenerator<Buffer> {
      for await (const line of lines) {
        builder.add(line)
        count += 1
        if (builder.pendingBytes < Math.min(MAX_MEMBER_BYTES, maxBytes / 4)) continue
        const member = await builder.take()
        if ((bytes += member.length) > maxBytes) throw new Error('the log is too large')
        yield member
      }
      yield await builder.take()
    }
    return abortAfter(clock, ATTEMPT_MS, async limit => {
      const lines = container.lines(tail, limit, await archive.purgedMs(label.source.owner))
      try {
        const first = await lines.next()
        if (first.done) return tail === 0 ? 0 : undefined
        builder.add(first.value)
        count = 1
        await archive.write(label.id, members(lines), () => {
          // An aborted stream may have ended like a complete one.
          limit.throwIfAborted()
          const isCut = tail >= 0 && (count >= tail || tail !== HURRIED_LINES)
          const loss = isCut ? `was too large to archive; its last ${count} lines were kept` : ''
          return { ...label, loss, firstMs: builder.firstMs, lastMs: builder.lastMs }
        })
        return undefined
      } catch (error) {
        if (count > 0 && (limit.aborted || bytes > maxBytes)) return count
        throw error
      } finally {
        await lines.return(undefined)
      }
    })
  }
}
