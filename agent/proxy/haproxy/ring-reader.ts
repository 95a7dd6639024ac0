// Copies the requests in one worker's ring to the request log. HAProxy sends the whole ring on
// every connection, so the reader skips what it, or a previous agent, has already copied.
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { sleep } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { TimeSlicer } from '../../../runtime/pace.ts'
import { wholeLines } from '../../logs/segment.ts'
import type { RequestLog, RequestOrigin } from '../request-log.ts'
import {
  parseOrigin,
  parseRingLine,
  RING_BYTES,
  RING_NAME,
  type RingRequest,
} from './plan/access-log.ts'
import type { HaproxyConnectionDeps } from './socket/connection.ts'
import { askWorker } from './socket/master.ts'
import { RUNTIME_SOCKET } from './types.ts'

/** After a small read, the reader waits, so that HAProxy sends many lines with each system call. */
const BATCH_MS = 500
const SMALL_READ_BYTES = 8_192
/** HAProxy sends each line separately until the socket is full, so nothing drains it meanwhile. */
const READ_AHEAD_BYTES = 1
/** HAProxy closes an idle connection after this long. The reader then connects again. */
const IDLE_SECONDS = 86_400
/** HAProxy's threads read the clock separately, so lines can be out of order by up to this much. */
const DISORDER_US = 1_000_000
/** The ring's earlier contents arrive within this time after connecting. */
const REPLAY_MS = 10_000
const SHOW_EVENTS = `show events ${RING_NAME}`

export interface RingReaderDeps extends HaproxyConnectionDeps {
  readonly log: Log
  readonly requests: RequestLog
  readonly dir: string
  readonly taskOf: (server: string) => string
}

/** The progress of one connection. */
interface RingPass {
  readonly startedMs: number
  /** The time of the last line that an earlier connection has copied. */
  skipsUntilUs: number
  lastUs: number
  /** The requests that HAProxy has reported as dropped since the previous request. */
  dropped: number
  /** The size of the ring's earlier contents so far. Undefined once a gap is ruled out. */
  replayedBytes: number | undefined
}

export class RingReader {
  readonly #deps: RingReaderDeps
  readonly #pid: string
  #socket: Duplex | undefined
  #following: Promise<void> | undefined
  #copiedUs = 0
  #isFinishing = false
  /** Whether the ring was read to its end after the worker's last request. */
  isComplete = false

  constructor(deps: RingReaderDeps, pid: string) {
    this.#deps = deps
    this.#pid = pid
  }

  get isFollowing(): boolean {
    return this.#socket !== undefined
  }

  /** Starts to follow the current worker. The connection keeps it running after a reload. */
  follow(): void {
    if (this.#socket) return
    const { sockets, dir, log } = this.#deps
    const socket = (this.#socket = sockets.connect(join(dir, RUNTIME_SOCKET), READ_AHEAD_BYTES))
    socket.write(`set timeout cli ${IDLE_SECONDS}; show info; ${SHOW_EVENTS} -w\n`)
    this.#following = this.#copy(this.#batches(socket))
      .then(() => void (this.isComplete = this.#isFinishing))
      .catch((error: unknown) => log.debug('stopped reading requests', { error: messageOf(error) }))
      .finally(() => {
        socket.destroy()
        this.#socket = undefined
      })
  }

  /** Reads a replaced worker that is not being followed. */
  async readOnce(): Promise<void> {
    const text = await askWorker(this.#deps, this.#deps.dir, this.#pid, SHOW_EVENTS)
    await this.#copy([text])
  }

  /** Makes HAProxy send the remaining lines and disconnect. */
  finish(): void {
    this.#isFinishing = this.isFollowing
    this.#socket?.end()
  }

  async stop(): Promise<void> {
    this.#socket?.destroy()
    await this.#following
  }

  async *#batches(socket: Duplex): AsyncGenerator<string> {
    let waits = false
    for await (const block of wholeLines(socket)) {
      yield block.toString('latin1')
      // The first block after a wait was read ahead, and says nothing about what has arrived since.
      waits = !waits && block.length < SMALL_READ_BYTES
      if (waits) await sleep(this.#deps.clock, BATCH_MS)
    }
  }

  async #copy(batches: AsyncIterable<string> | Iterable<string>): Promise<void> {
    const { clock, requests } = this.#deps
    const pace = new TimeSlicer(clock)
    const pass: RingPass = {
      startedMs: clock.now(),
      skipsUntilUs: this.#copiedUs,
      lastUs: 0,
      dropped: 0,
      replayedBytes: 0,
    }
    for await (const batch of batches) {
      const origins = new Map<string, RequestOrigin>()
      for (const line of batch.split('\n')) {
        if (pace.isDue()) await pace.pause()
        const request = parseRingLine(line)
        if (request) {
          const timeUs = (pass.lastUs = nextTime(pass.lastUs, request.timeUs))
          const origin = origins.getOrInsertComputed(request.origin, () =>
            parseOrigin(request.origin),
          )
          const isCopied =
            timeUs <= pass.skipsUntilUs ||
            (requests.mayHave(timeUs) && (await requests.has(origin, timeUs)))
          if (isCopied) pass.replayedBytes = undefined
          else this.#store(request, origin, pass)
          pass.dropped = 0
        } else this.#readMessage(line, pass)
        this.#checkForGap(line, pass)
      }
    }
  }

  #store(request: RingRequest, origin: RequestOrigin, pass: RingPass): void {
    const { requests, taskOf } = this.#deps
    const { client, method, host, path, status, bytes, durationMs } = request
    const [taskId, routeId] = [taskOf(request.server), origin.routeId]
    const stored = { client, method, host, path, status, bytes, durationMs, taskId, routeId }
    requests.append(origin, pass.lastUs, stored)
    if (pass.dropped > 0) requests.lost(pass.dropped)
    this.#copiedUs = pass.lastUs
    // Once a line is new, so are all later ones, even if the clock is set back.
    pass.skipsUntilUs = 0
  }

  #readMessage(line: string, pass: RingPass): void {
    const [, pid = this.#pid] = /^Pid: (\d+)$/.exec(line) ?? []
    if (pid !== this.#pid) throw new Error('HAProxy was reloaded while connecting')
    // HAProxy 3.0 ends this message with a NUL byte.
    const [, dropped] = /\b(\d+) events? dropped/.exec(line) ?? []
    if (dropped) pass.dropped += Number(dropped)
  }

  /** A ring without a reader overwrites its oldest lines, and does not count them. */
  #checkForGap(line: string, pass: RingPass): void {
    if (pass.replayedBytes === undefined) return
    const { clock, requests } = this.#deps
    const isOver = pass.lastUs > pass.startedMs * 1_000 || clock.now() > pass.startedMs + REPLAY_MS
    pass.replayedBytes += line.length
    const wasFull = pass.replayedBytes > 0.9 * RING_BYTES
    if (wasFull) requests.lost()
    if (wasFull || isOver) pass.replayedBytes = undefined
  }
}

/** Gives each line a time of its own, which is the same whenever the ring is read. */
function nextTime(previousUs: number, timeUs: number): number {
  return timeUs > previousUs || previousUs - timeUs > DISORDER_US ? timeUs : previousUs + 1
}
