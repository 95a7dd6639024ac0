// Terminates the HTTP/2 connection of `POST /grpc` in this proxy, so that each BuildKit call can be
// checked before the engine receives it, and its result used before the client receives it.
import {
  type ClientHttp2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
  connect,
  constants,
  createServer,
} from 'node:http2'
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { onAbort } from '../../../../runtime/abort.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { StatusError, grpcCode, toStatusError } from '../../../../runtime/errors.ts'
import type { HttpResponse } from '../../http/response.ts'
import { socketPair } from '../wire/socket-pair.ts'

/**
 * Maximum number of bytes of partially received request messages that one connection may buffer.
 */
const BUFFERED_BYTES = 8 * 1024 * 1024
const REQUEST_LIMIT_MS = 60_000
const MAX_CALLS = 256
/** Size of the gRPC message prefix, which holds a compression flag and the message length. */
const PREFIX_BYTES = 5

/**
 * Checks a gRPC call and throws to reject it. Returns undefined if the call should be forwarded as
 * a stream. Otherwise returns a validator for the call's single request message, which either
 * throws or returns the message to forward.
 */
export type CheckCall = (path: string) => ((request: Buffer) => Buffer) | undefined

/** Runs before a successful call with a validator ends. If it rejects, the call fails. */
type FinishCall = (path: string, request: Buffer, response: Buffer) => Promise<void>

interface Connection {
  readonly finish: FinishCall
  readonly engine: ClientHttp2Session
  readonly check: CheckCall
  readonly clock: Clock
  bufferedBytes: number
}

/**
 * @param upgradeResponse the engine's response to the upgrade request. An error response is
 * returned unchanged
 */
export async function checkedGrpc(
  upgradeResponse: HttpResponse,
  check: CheckCall,
  clock: Clock,
  signal: AbortSignal,
  finish: FinishCall,
): Promise<HttpResponse> {
  if (!('stream' in upgradeResponse) || !upgradeResponse.input) return upgradeResponse
  // The pipeline below reports an error that occurs in the meantime.
  upgradeResponse.input.on('error', () => undefined)
  // On a stream that is not a socket, closing a session can fail an assertion inside Node.js
  // (JSStreamSocket.doWrite), which would end the daemon.
  const [toEngine, engineEnd] = await socketsUntil(signal)
  const [toClient, clientEnd] = await socketsUntil(signal)
  signal.throwIfAborted()
  const engine = connect('http://buildkit', { createConnection: () => toEngine })
  const close = (): void => engine.destroy()
  pipeline(upgradeResponse.stream, engineEnd, error => error && close())
  engineEnd.pipe(upgradeResponse.input).on('error', close)
  const connection = { engine, check, finish, clock, bufferedBytes: 0 }
  const server = createServer({ settings: { maxConcurrentStreams: MAX_CALLS } })
  server.on('session', session => {
    session.on('error', close).once('close', close)
    engine.once('close', () => session.destroy())
  })
  server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    stream.on('error', () => undefined)
    relay(connection, stream, headers).catch((error: unknown) => reject(stream, error))
  })
  engine.on('error', close)
  server.emit('connection', toClient)
  return { ...upgradeResponse, stream: clientEnd, input: clientEnd }
}

async function socketsUntil(signal: AbortSignal): Promise<readonly [Socket, Socket]> {
  const pair = await socketPair()
  for (const socket of pair) onAbort(signal, () => socket.destroy())
  return pair
}

async function relay(
  connection: Connection,
  client: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
): Promise<void> {
  const path = headers[':path'] ?? ''
  const checkRequest = connection.check(path)
  const request = checkRequest && framed(checkRequest(await onlyMessage(connection, client)))
  if (client.destroyed) return
  const { 'content-length': _length, ...passed } = headers
  const engine = connection.engine.request(passed, { endStream: false })
  let trailers: IncomingHttpHeaders | undefined
  engine.on('trailers', received => (trailers = received))
  const respond = (response: IncomingHttpHeaders, flags: number): void => {
    // A trailers-only gRPC response has its status in the headers.
    if (flags & constants.NGHTTP2_FLAG_END_STREAM) {
      client.respond(response, { endStream: true })
      engine.resume()
      return
    }
    client.respond(response, { waitForTrailers: true })
    const { finish } = connection
    const chunks: Buffer[] = []
    if (request) engine.on('data', (chunk: Buffer) => chunks.push(chunk))
    const sendTrailers = async (): Promise<void> => {
      if (request && trailers?.['grpc-status'] === '0')
        await finish(
          path,
          request.subarray(PREFIX_BYTES),
          Buffer.concat(chunks).subarray(PREFIX_BYTES),
        ).catch((error: unknown) => (trailers = statusOf(error)))
      client.sendTrailers(trailers ?? statusOf(lost()))
    }
    client.once('wantTrailers', () => void sendTrailers().catch(() => client.destroy()))
    engine.pipe(client)
  }
  engine.on('response', (response, flags) => {
    try {
      respond(response, flags)
    } catch {
      // The client has cancelled the call, or the headers are invalid.
      client.destroy()
    }
  })
  engine.on('error', () => undefined)
  engine.once('close', () => {
    if (!client.headersSent) reject(client, lost())
    else if (!trailers) client.end()
  })
  client.once('close', () => engine.close(constants.NGHTTP2_CANCEL))
  if (request) engine.end(request)
  else client.pipe(engine)
}

/**
 * @throws StatusError unless the client sends exactly one uncompressed message before the timeout
 */
async function onlyMessage(connection: Connection, client: ServerHttp2Stream): Promise<Buffer> {
  const chunks: Buffer[] = []
  let size = 0
  const cancel = connection.clock.after(REQUEST_LIMIT_MS, () => client.destroy())
  try {
    for await (const chunk of client.iterator({
      destroyOnReturn: false,
    }) as AsyncIterable<Buffer>) {
      size += chunk.length
      connection.bufferedBytes += chunk.length
      if (connection.bufferedBytes > BUFFERED_BYTES)
        throw new StatusError(
          'ResourceExhausted',
          `build requests exceed the buffer limit of ${BUFFERED_BYTES} bytes`,
        )
      chunks.push(chunk)
    }
  } finally {
    cancel()
    connection.bufferedBytes -= size
  }
  const body = Buffer.concat(chunks)
  if (size < PREFIX_BYTES || body[0] !== 0 || body.readUInt32BE(1) !== size - PREFIX_BYTES)
    throw new StatusError(
      'InvalidArgument',
      'a build request must consist of exactly one uncompressed message',
    )
  return body.subarray(PREFIX_BYTES)
}

function framed(message: Buffer): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt32BE(message.length, 1)
  return Buffer.concat([prefix, message])
}

function reject(client: ServerHttp2Stream, error: unknown): void {
  if (client.destroyed || client.closed || client.headersSent) return
  const headers = { ':status': 200, 'content-type': 'application/grpc', ...statusOf(error) }
  client.respond(headers, { endStream: true })
  client.resume()
}

const lost = (): StatusError =>
  new StatusError('Unavailable', 'the connection to the builder was lost')

function statusOf(thrown: unknown): Readonly<Record<string, string>> {
  const { code, message } = toStatusError(thrown)
  // Round-trip through a Buffer to replace lone surrogates. A truncated name may end with one, and
  // encodeURIComponent() rejects them.
  const text = encodeURIComponent(Buffer.from(message).toString())
  return { 'grpc-status': String(grpcCode(code)), 'grpc-message': text }
}
