// Sends and receives backups over the local socket.
import { Readable } from 'node:stream'
import type { RestoreChunk } from '../../../proto/index.ts'
import type { ResponseStream } from '../../../proto/service.ts'
import { sleep, type Clock } from '../../../runtime/clock.ts'
import type { Duplex } from '../../../runtime/duplex.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'

/** Number of chunks that may be pending in a stream. */
const MAX_BACKLOG = 8
const FULL_PAUSE_MS = 5
/** Maximum upload size: the Raft snapshot limit plus the overhead of the backup format. */
const MAX_UPLOAD_BYTES = 1024 * 1024 * 1024

/**
 * Sends the chunks of `source` as fast as the reader consumes them, then closes the stream. Stops
 * if the reader disconnects.
 */
export async function sendAll(
  source: AsyncIterable<Uint8Array>,
  outlet: ResponseStream<{ data: Uint8Array }>,
  clock: Clock,
): Promise<void> {
  let ended = false
  outlet.onEnd(() => {
    ended = true
  })
  try {
    for await (const data of source) {
      while (!ended && outlet.backlog >= MAX_BACKLOG) await sleep(clock, FULL_PAUSE_MS)
      if (ended) return
      outlet.send({ data })
    }
    outlet.end()
  } catch (error) {
    outlet.end(toStatusError(error))
  }
}

/**
 * Resolves with an uploaded file once its last chunk has arrived.
 * @throws StatusError Cancelled if the sender disconnects early, ResourceExhausted if the file
 * exceeds 1 GiB
 */
export function receiveAll(
  stream: Duplex<RestoreChunk, unknown>,
): Promise<{ bytes: Uint8Array; first: RestoreChunk }> {
  return new Promise((resolve, reject) => {
    const chunks: RestoreChunk[] = []
    let size = 0
    let isWhole = false
    stream.onMessage(chunk => {
      if (isWhole) return
      size += chunk.data.length
      if (size > MAX_UPLOAD_BYTES) {
        reject(
          new StatusError(
            'ResourceExhausted',
            `the backup is too large (limit ${MAX_UPLOAD_BYTES} bytes)`,
          ),
        )
        return
      }
      const [first = chunk] = chunks
      chunks.push(chunk)
      isWhole = chunk.last
      if (isWhole) resolve({ bytes: Buffer.concat(chunks.map(each => each.data)), first })
    })
    stream.onEnd(error => {
      reject(
        error ??
          new StatusError('Cancelled', 'the client disconnected before the upload was complete'),
      )
    })
  })
}

/** Returns an upload of any size as a stream, which pauses the sender while it is not read. */
export function receiveStream(stream: Duplex<RestoreChunk, unknown>): Readable {
  const upload = new Readable({ read: () => stream.resume?.() })
  upload.on('error', () => undefined)
  stream.onMessage(({ data, last }) => {
    if (!upload.push(data) && !last) stream.pause?.()
    if (last) upload.push(null)
  })
  stream.onEnd(error =>
    upload.destroy(error ?? new StatusError('Cancelled', 'the client disconnected')),
  )
  return upload
}
