// The format of a file in the log archive. A segment is a series of gzip members, so zcat and zgrep
// can read it. Each line is `<Unix time in ns> <o or e> <text>`. The last member is empty, and its
// comment describes the segment.
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { LogEntry } from '../../proto/index.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import type { LineSearch } from '../../services/logs/search.ts'

export type ArchivedLine = Pick<LogEntry, 'timeMs' | 'timeSubNs' | 'stderr' | 'data'>

/** What wrote a log: the tasks of a service, or the proxy on behalf of a route. */
export interface LogSource {
  readonly kind: 'task' | 'requests'
  /** The service's ID. For requests, the time at which their stack was created, if it is known. */
  readonly id: string
  readonly name: string
  /** The stack whose `logs` permission is required to read the lines. */
  readonly owner: string
}

export interface SegmentLabel {
  /** The file's name. For a task's log, this is the task's ID. */
  readonly id: string
  readonly source: LogSource
  /** The task's name, which includes its slot, such as `web.2`. */
  readonly taskName?: string
  /** When the task was created, if that is known. */
  readonly createdMs?: number
  /** True if the task failed and its predecessor had not. */
  readonly isFirstFailure?: boolean
  /** Why some or all of the task's lines are missing. */
  readonly loss?: string
}

export interface SegmentInfo extends SegmentLabel {
  readonly firstMs: number
  readonly lastMs: number
}

export interface Segment extends SegmentInfo {
  /** The size of the file. */
  readonly bytes: number
}

/** The description is within this many bytes of the end of the file. */
export const TRAILER_BYTES = 8_192
/** A gzip header with the FCOMMENT flag (RFC 1952). */
const TRAILER_START = Buffer.from('1f8b08100000000000ff', 'hex')
/** The end of the comment, an empty block, and the checksum and length of no data. */
const TRAILER_END = Buffer.from('0003000000000000000000', 'hex')
const [MS_DIGITS, TIME_DIGITS, PREFIX_BYTES] = [13, 19, 22]
const NEWLINE = 10
const STDERR = 'e'.charCodeAt(0)

export function encodeTrailer(info: SegmentInfo): Buffer {
  return Buffer.concat([TRAILER_START, Buffer.from(JSON.stringify(info)), TRAILER_END])
}

/** @returns undefined if `end` is not the end of a segment */
export function decodeTrailer(end: Buffer): SegmentInfo | undefined {
  const at = end.lastIndexOf(TRAILER_START)
  const comment = end.subarray(at + TRAILER_START.length, -TRAILER_END.length)
  const info = asObject(at < 0 ? undefined : tryParseJson(comment.toString()))
  const isValid = typeof asObject(info['source'])['owner'] === 'string' && 'lastMs' in info
  return isValid ? (info as unknown as SegmentInfo) : undefined
}

/** Collects lines and compresses them into gzip members, and tracks their time range. */
export class MemberBuilder {
  firstMs = Infinity
  lastMs = 0
  #text = ''

  /** The size of the lines that have not been compressed yet. */
  get pendingBytes(): number {
    return this.#text.length
  }

  add({ timeMs, timeSubNs, stderr, data }: ArchivedLine): void {
    const time = `${timeMs}${String(timeSubNs).padStart(6, '0')}`.padStart(TIME_DIGITS, '0')
    const text = Buffer.from(data.buffer, data.byteOffset, data.length).toString('latin1')
    this.#text += `${time} ${stderr ? 'e' : 'o'} ${text.replaceAll('\n', ' ')}\n`
    this.firstMs = Math.min(this.firstMs, timeMs)
    this.lastMs = Math.max(this.lastMs, timeMs)
  }

  take(): Promise<Buffer> {
    const text = Buffer.from(this.#text, 'latin1')
    this.#text = ''
    return promisify(gzip)(text, { level: 3 })
  }
}

/**
 * Returns the matching lines of a block of whole lines. The block is searched as a whole, and only
 * matching lines are parsed.
 */
export function findLines(block: Buffer, { needle, fold }: LineSearch): ArchivedLine[] {
  const text = needle === '' ? block.toString('latin1') : fold(block)
  const lines: ArchivedLine[] = []
  // Folding can change a line's length, so each line has a position in the block and in the text.
  let [start, textStart] = [0, 0]
  let found = text.indexOf(needle, PREFIX_BYTES)
  while (found >= 0 && start < block.length) {
    const [end, textEnd] = [block.indexOf(NEWLINE, start), text.indexOf('\n', textStart)]
    if (found < textStart + PREFIX_BYTES) found = text.indexOf(needle, textStart + PREFIX_BYTES)
    if (found >= 0 && found + needle.length <= textEnd) lines.push(parseLine(block, start, end))
    start = end + 1
    textStart = textEnd + 1
  }
  return lines
}

function parseLine(block: Buffer, start: number, end: number): ArchivedLine {
  const time = block.toString('latin1', start, start + TIME_DIGITS)
  return {
    timeMs: Number(time.slice(0, MS_DIGITS)),
    timeSubNs: Number(time.slice(MS_DIGITS)),
    stderr: block[start + TIME_DIGITS + 1] === STDERR,
    data: block.subarray(start + PREFIX_BYTES, end),
  }
}

/** Regroups chunks into blocks that end with a newline. */
export async function* wholeLines(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest: Buffer = Buffer.alloc(0)
  for await (const chunk of chunks) {
    const data = Buffer.concat([rest, chunk])
    const end = data.lastIndexOf(NEWLINE) + 1
    rest = data.subarray(end)
    if (end > 0) yield data.subarray(0, end)
  }
}
