// After an upgrade request, the HTTP server no longer manages the connection: nothing closes it,
// and nothing notices that its client is gone.
import type { Duplex } from 'node:stream'
import type { Clock } from '../../../runtime/clock.ts'

/** Time limit for the client to close its connection after the last byte was sent to it. */
const LINGER_MS = 5_000
const PROBE_MS = 10_000
const NO_BYTES = Buffer.alloc(0)

/**
 * Ends the connection after `last`. Input is discarded meanwhile, because unread bytes would hide
 * the client's close.
 */
export function closeSocket(socket: Duplex, clock: Clock, last = ''): void {
  if (socket.destroyed) return
  socket.on('error', () => undefined)
  socket.end(last)
  socket.resume()
  socket.once(
    'close',
    clock.after(LINGER_MS, () => socket.destroy()),
  )
}

/**
 * Makes the socket fail when its client is gone. To a reader, a client that has exited looks like
 * one that has only finished sending; an empty write tells them apart.
 */
export function probeClient(socket: Duplex, clock: Clock): void {
  const probe = (): void => {
    if (socket.writable && socket.writableLength === 0) socket.write(NO_BYTES)
    cancel = clock.after(PROBE_MS, probe)
  }
  let cancel = clock.after(PROBE_MS, probe)
  socket.once('close', () => cancel())
}
