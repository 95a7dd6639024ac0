import type { Duplex } from '../runtime/duplex.ts'
import { type Clock, sleep } from '../runtime/clock.ts'
import { StatusError } from '../runtime/errors.ts'

const CHUNK_BYTES = 1024 * 1024
const MAX_BACKLOG = 8
const FULL_PAUSE_MS = 5

/**
 * The addresses of the host that will restore the backup file and become a manager. See
 * InitRequest.
 */
export interface UploadTarget {
  readonly advertiseAddress: string
  readonly dataPathAddress: string
  readonly localAddress?: string
  /**
   * The node in the backup that corresponds to this host. By default, the daemon detects which node
   * that is.
   */
  readonly node?: string
  /** True if the upload is the backup's content file instead of its state. */
  readonly content?: boolean
  readonly drill?: boolean
}

/** One chunk of an upload. `last` marks the final chunk. */
export interface UploadChunk extends UploadTarget {
  readonly data: Uint8Array
  readonly last: boolean
}

/**
 * Uploads a file in chunks, respecting backpressure, and waits for the response.
 * @throws the StatusError returned by the receiver, or Unavailable if the stream closes without a
 * response
 */
export async function upload<Answer>(
  stream: Duplex<Answer, UploadChunk>,
  file: Uint8Array | AsyncIterable<Uint8Array>,
  target: UploadTarget,
  clock: Clock,
): Promise<Answer> {
  let ended = false
  const response = new Promise<Answer>((resolve, reject) => {
    stream.onMessage(resolve)
    stream.onEnd(error => {
      ended = true
      reject(
        error ??
          new StatusError('Unavailable', 'the daemon closed the connection without a response'),
      )
    })
  })
  response.catch(() => undefined)
  // Each chunk is held back until it is known whether it is the last.
  let held: Uint8Array | undefined
  for await (const piece of file instanceof Uint8Array ? [file] : file) {
    for (let at = 0; at < piece.length; at += CHUNK_BYTES) {
      if (held) stream.send({ ...target, data: held, last: false })
      held = piece.subarray(at, at + CHUNK_BYTES)
      while (!ended && stream.backlog >= MAX_BACKLOG) await sleep(clock, FULL_PAUSE_MS)
      if (ended) return response
    }
  }
  stream.send({ ...target, data: held ?? new Uint8Array(), last: true })
  return response
}
