import type { Socket } from 'node:net'
import type { Clock } from '../../../runtime/clock.ts'

const PEEK_TIMEOUT_MS = 10_000

/**
 * Calls `accept` once a new connection's first bytes can be parsed, and leaves them unread on the
 * socket, which is then paused. Closes a connection that does not send them in time.
 * @param parse returns undefined if it needs more bytes
 */
export function peek<T>(
  socket: Socket,
  clock: Clock,
  parse: (bytes: Buffer) => T | undefined,
  accept: (parsed: T) => void,
): void {
  const destroy = (): void => void socket.destroy()
  const cancelTimeout = clock.after(PEEK_TIMEOUT_MS, destroy)
  let received = Buffer.alloc(0)
  const onData = (chunk: Buffer): void => {
    received = Buffer.concat([received, chunk])
    const parsed = parse(received)
    if (parsed === undefined) return
    cancelTimeout()
    socket.off('data', onData).off('end', destroy).pause().unshift(received)
    accept(parsed)
  }
  socket.on('data', onData).on('end', destroy).on('error', destroy).on('close', cancelTimeout)
}
