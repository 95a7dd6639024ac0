// Reads a node's response to a log request as an iterable, which mergeByTime() can merge with those
// of other nodes. The node is paused while its lines wait, so memory use is bounded.
import type { LogEntry, StreamFrame, StreamRequest } from '../../../proto/index.ts'
import { frameError } from '../../../proto/status.ts'
import { onAbort } from '../../../runtime/abort.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { type AgentStreamDeps, openOn } from '../dispatcher/streams.ts'

const MAX_QUEUED_FRAMES = 256
const MAX_QUEUED_BYTES = 256 * 1024

export interface NodeLinesOptions {
  readonly signal: AbortSignal
  /** How long the node may send no frame while a line is awaited. */
  readonly idleMs: number
  /** Receives the frames that carry no line. */
  readonly onFrame?: (frame: StreamFrame) => void
}

/**
 * Yields the `log` field of each frame until the node has sent all of its lines.
 * @throws StatusError if the stream cannot be opened, breaks or is aborted, or if the node fails
 */
export async function* nodeLines(
  deps: AgentStreamDeps,
  nodeId: string,
  request: StreamRequest,
  { signal, idleMs, onFrame }: NodeLinesOptions,
): AsyncGenerator<LogEntry, void, undefined> {
  const stream = await openOn(deps, nodeId, request)
  const cancelled = new StatusError('Cancelled', 'the log reader disconnected')
  let queue: StreamFrame[] = []
  let bytes = 0
  let failure: StatusError | undefined
  let wake = (): void => undefined
  const stopListening = onAbort(signal, () => stream.end(cancelled))
  stream.onMessage(frame => {
    bytes += frame.log?.data.length ?? 0
    if (queue.push(frame) >= MAX_QUEUED_FRAMES || bytes >= MAX_QUEUED_BYTES) stream.pause?.()
    wake()
  })
  stream.onEnd(error => {
    failure = error ?? new StatusError('Unavailable', 'the log stream closed unexpectedly')
    wake()
  })
  try {
    for (;;) {
      if (queue.length === 0) {
        if (failure) throw failure
        const arrived = new Promise<void>(resolve => (wake = resolve))
        await withTimeout(deps.clock, idleMs, 'waiting for logs', arrived)
      }
      const frames = queue
      queue = []
      bytes = 0
      stream.resume?.()
      for (const frame of frames) {
        if (frame.log) yield { ...frame.log, nodeId }
        else onFrame?.(frame)
        if (frame.end && frame.error) throw frameError(frame)
        if (frame.end) return stream.end()
      }
    }
  } finally {
    stopListening()
    stream.end(cancelled)
  }
}
