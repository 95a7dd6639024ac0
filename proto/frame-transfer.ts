import { pipeline } from 'node:stream/promises'
import { onAbort } from '../runtime/abort.ts'
import type { Clock } from '../runtime/clock.ts'
import { StatusError, toStatusError } from '../runtime/errors.ts'
import { readBody } from '../runtime/read-body.ts'
import { type EngineFrames, FrameStream } from './frame-stream.ts'

/** An engine sends nothing while it prepares an export or unpacks a large image. */
const STALL_MS = 300_000
const MAX_ERROR_BYTES = 64 * 1024

export type TransferBody = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/**
 * Sends the body of an engine call and yields its response, without buffering either.
 * @throws StatusError if the status is not 200, or if the call stalls, fails or is cancelled
 */
export async function* transferFrames(
  frames: EngineFrames,
  clock: Clock,
  signal: AbortSignal,
  body?: TransferBody,
): AsyncGenerator<Uint8Array, void, undefined> {
  const stream = new FrameStream(frames, clock, 'asks')
  stream.on('error', () => undefined)
  const fail = (error: unknown): void => void stream.destroy(toStatusError(error))
  const stalled = (): void =>
    fail(new StatusError('DeadlineExceeded', `no data arrived for ${STALL_MS / 1_000} s`))
  let cancelTimer = clock.after(STALL_MS, stalled)
  async function* watched(source: TransferBody): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const piece of source) {
      cancelTimer()
      if (!stream.destroyed) cancelTimer = clock.after(STALL_MS, stalled)
      yield piece
    }
  }
  const unlisten = onAbort(signal, () =>
    fail(new StatusError('Cancelled', 'the transfer was cancelled')),
  )
  try {
    if (body) pipeline(watched(body), stream).catch(fail)
    const { status } = await stream.head
    if (status !== 200) {
      const text = String(await readBody(stream, MAX_ERROR_BYTES))
        .trim()
        .slice(0, 300)
      throw new StatusError('Unavailable', `the node responded with status ${status}: ${text}`)
    }
    yield* watched(stream)
  } finally {
    unlisten()
    cancelTimer()
    stream.destroy()
  }
}
