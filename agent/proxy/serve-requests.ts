// Responds to the leader's query for the requests in this node's log archive.
import { make } from '../../proto/codec.ts'
import { type AccessLogQuery, type StreamRequest, v1 } from '../../proto/index.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { memoized } from '../../runtime/collections.ts'
import { cutoffMs } from '../../services/logs/cutoffs.ts'
import { ALL_STACKS, matches } from '../../services/permissions/permissions.ts'
import { requestFilter } from '../../services/routes/request-filter.ts'
import { parseRequestLine, timeUsOf } from '../../services/routes/requests.ts'
import type { LogArchive } from '../logs/archive.ts'
import type { SegmentLine } from '../logs/read.ts'
import type { LogSource } from '../logs/segment.ts'
import { type AgentFrameStream, reply, type SendFrame } from '../reply.ts'
import { LOSSES } from './request-log.ts'

const MAX_BACKLOG = 256
const PAUSE_MS = 5
/** A search that finds nothing sends empty frames, which show the leader that it is running. */
const KEEP_ALIVE_MS = 5_000
/** Requests reach the archive within this time, so a follower does not pass them by. */
const SETTLE_MS = 1_500

export function serveRequests(
  streamRequest: StreamRequest,
  { request: given, owners, cutoffs, afterUs }: AccessLogQuery,
  stream: AgentFrameStream,
  { clock, archive }: { readonly clock: Clock; readonly archive: LogArchive },
): Promise<void> {
  return reply(streamRequest, stream, async (send, { signal }) => {
    keepAlive(clock, send, signal).catch(() => undefined)
    const request = given ?? make(v1.ReadAccessLogRequest, {})
    const filter = requestFilter(request)
    const settledMs = clock.now() - SETTLE_MS
    const all = await archive.segments('requests')
    const newestMs = all.reduce((newest, { lastMs }) => Math.max(newest, lastMs), 1)
    const atMs = Math.min(
      newestMs,
      request.untilMs || Infinity,
      request.follow ? settledMs : Infinity,
    )
    const warnings: string[] = []
    const range = {
      sinceMs: Math.max(request.sinceMs, Math.floor((afterUs + 1) / 1_000)),
      untilMs: atMs,
      signal,
      warn: (message: string): void => void warnings.push(message),
    }
    const segments = all.filter(
      ({ source: { id, name, owner } }) =>
        id !== LOSSES.id && owners.some(each => matches(each, owner)) && filter.mayHave(name),
    )
    const startOf = memoized(({ owner }: LogSource) => cutoffMs(cutoffs, owner))
    const accepts = (line: SegmentLine): boolean =>
      timeUsOf(line) > afterUs &&
      // A proxy that was cut off still receives requests for a removed stack.
      (Number(line.segment.source.id) || line.timeMs) >= startOf(line.segment.source) &&
      filter.accepts(parseRequestLine(textOf(line)))
    const query = { ...range, tail: request.tail ?? -1, grep: request.grep, accepts }
    let firstMs: number | undefined
    for await (const { timeMs, timeSubNs, data, segment } of archive.read(segments, query)) {
      while (stream.backlog > MAX_BACKLOG) await sleep(clock, PAUSE_MS, signal)
      firstMs ??= timeMs
      const isAfterCutoff = Number(segment.source.id) > 0
      send({ log: make(v1.LogEntry, { timeMs, timeSubNs, data, isAfterCutoff }) })
    }
    // A tail says nothing about the time before its first line.
    const sinceMs = query.tail < 0 ? range.sinceMs : (firstMs ?? range.sinceMs)
    const losses = all.filter(({ source }) => source.id === LOSSES.id)
    const lost = archive.read(losses, { ...range, sinceMs, tail: -1 })
    warnings.push(...(await lossWarnings(lost, owners.includes(ALL_STACKS))))
    const evictedMs = segments.reduce((ms, each) => Math.max(ms, archive.evictedMs(each.source)), 0)
    const notices =
      evictedMs > sinceMs
        ? [`requests before ${timeText(evictedMs)} were deleted to stay within log-archive-size`]
        : []
    return { accessLogReport: make(v1.AccessLogReport, { atMs, warnings, notices }) }
  })
}

/** @param isCounted whether the reader may know the number, which includes other stacks' requests */
async function lossWarnings(
  lines: AsyncIterable<SegmentLine>,
  isCounted: boolean,
): Promise<readonly string[]> {
  let [count, lastMs] = [0, 0]
  for await (const line of lines) {
    count += Number(textOf(line)) || Number.NaN
    lastMs = line.timeMs
  }
  if (lastMs === 0) return []
  const amount = isCounted && count > 0 ? count : 'some'
  const verb = count > 0 ? 'were not' : 'may not have been'
  return [
    `${amount} requests before ${timeText(lastMs)} ${verb} recorded, because the daemon or the proxy was stopped, or the daemon could not keep up`,
  ]
}

/** Rejects when the stream closes. */
async function keepAlive(clock: Clock, send: SendFrame, signal: AbortSignal): Promise<never> {
  for (;;) {
    await sleep(clock, KEEP_ALIVE_MS, signal)
    send({})
  }
}

const textOf = ({ data }: SegmentLine): string => Buffer.from(data).toString()
const timeText = (ms: number): string => new Date(ms).toISOString()
