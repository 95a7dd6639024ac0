// Handles requests that upgrade their connection to a raw container stream. The headers are
// followed by a body of the declared length, and then by raw bytes.
import { ServerResponse, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { closeSocket } from './socket-end.ts'
import { type Clock, sleep } from '../../../../runtime/clock.ts'
import { type HttpResponse, drained, send } from '../../http/response.ts'
import { protocolOf } from '../engines/forward.ts'

/**
 * The pause between the headers and the output of a container. docker-py reads the headers through
 * a buffer and then switches to the socket, so it loses output that arrives together with them. An
 * engine needs some time to produce output, but here it may already be waiting.
 */
const HEADERS_ALONE_MS = 50
const CONTAINER_STREAM = /^application\/vnd\.docker\.(?:raw|multiplexed)-stream/

export interface Upgrade {
  readonly socket: Socket
  readonly signal: AbortSignal
  readonly clock: Clock
  /** Headers included in every response. */
  readonly common: Readonly<Record<string, string>>
}

/** Reads the body of an upgrade request. The bytes after it stay in the socket. */
export function upgradeBody(request: IncomingMessage): AsyncIterable<Uint8Array> {
  return request.iterator({ destroyOnReturn: false })
}

/**
 * Sends a stream over the upgraded connection. Any other response is sent as plain HTTP, and the
 * connection is then closed.
 */
export async function sendUpgraded(
  request: IncomingMessage,
  result: HttpResponse,
  { socket, signal, clock, common }: Upgrade,
): Promise<void> {
  const input = 'stream' in result ? result.input : undefined
  if (!('stream' in result) || !input) {
    const response = new ServerResponse(request)
    response.shouldKeepAlive = false
    response.assignSocket(socket)
    for (const [name, value] of Object.entries(common)) response.setHeader(name, value)
    response.once('finish', () => closeSocket(socket, clock))
    await send(response, result, signal, clock)
    return
  }
  const headers = {
    ...common,
    ...result.headers,
    Connection: 'Upgrade',
    Upgrade: protocolOf(request),
  }
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  socket.write(`HTTP/1.1 101 UPGRADED\r\n${lines.join('')}\r\n`)
  input.on('error', error => {
    // Reading a duplex stream to its end aborts its input. Resetting the connection at that point
    // would discard the last output of a command that exits while the client is still sending.
    if (error.name !== 'AbortError') socket.destroy()
  })
  socket.on('error', () => input.destroy())
  // Each direction closes independently, because a client that has finished sending may still be
  // reading.
  socket.pipe(input)
  if (CONTAINER_STREAM.test(result.headers?.['content-type'] ?? ''))
    await sleep(clock, HEADERS_ALONE_MS)
  for await (const chunk of result.stream) {
    if (signal.aborted) break
    if (!socket.write(chunk)) await drained(socket, signal)
  }
  socket.unpipe(input)
  input.destroy()
  closeSocket(socket, clock)
}
