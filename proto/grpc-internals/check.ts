// Only the code in this directory uses grpc-js internals. The daemon checks each of these uses at
// startup, because a different library version could otherwise silently break a memory limit or
// certificate renewal.
import * as grpc from '@grpc/grpc-js'
import assert from 'node:assert'
import { EventEmitter, once } from 'node:events'
import { type ClientHttp2Session, connect } from 'node:http2'
import { Socket } from 'node:net'
import { type Duplex, PassThrough } from 'node:stream'
import { createSecureContext } from 'node:tls'
import type { Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { joinStreams } from '../../runtime/join-streams.ts'
import { LiveCredentials, handshake, tlsOptionsOf } from './client-credentials.ts'
import type { MessageWriter } from './pieces.ts'
import { type IncomingRequestStream, onRequestLength, streamOf } from './served-call.ts'
import { ReplaceableCredentials } from './server-credentials.ts'

/**
 * Timeout for the startup checks. They take milliseconds, but the limit allows for an overloaded
 * host.
 */
const LIMIT_MS = 30_000
const PATH = '/skein.Check/Call'

const ASSUMPTIONS: Readonly<Record<string, () => Promise<void>>> = {
  'client credentials secure each connection with a connector': checkConnector,
  'a TLS connector exposes its server name': checkServerName,
  'server credentials announce a new certificate': checkReplacement,
  'a served call exposes its HTTP/2 stream': checkServedCall,
}

/**
 * Verifies the assumptions that the code in this directory makes about grpc-js, without opening a
 * network connection.
 * @throws StatusError Internal, describing the assumption that failed
 */
export async function checkGrpcInternals(clock: Clock): Promise<void> {
  for (const [assumption, check] of Object.entries(ASSUMPTIONS)) {
    try {
      await withTimeout(clock, LIMIT_MS, 'the check', check())
    } catch (cause) {
      throw new StatusError(
        'Internal',
        `this build has an incompatible version of @grpc/grpc-js: expected that ${assumption} (${messageOf(cause)}); build it with the version in package-lock.json`,
        { cause },
      )
    }
  }
}

async function checkConnector(): Promise<void> {
  const socket = new Socket()
  const credentials = new LiveCredentials('check', () => grpc.credentials.createInsecure())
  const secured = await handshake(credentials, 'check:1', socket)
  assert(
    secured.socket === socket && !secured.secure,
    'the connector returned an unexpected result',
  )
}

async function checkServerName(): Promise<void> {
  // An empty list of CAs avoids loading the system's.
  const credentials = grpc.credentials.createFromSecureContext(createSecureContext({ ca: [] }))
  const connector = credentials._createSecureConnector({ scheme: 'dns', path: 'check:1' }, {})
  assert(tlsOptionsOf(connector).servername === 'check', 'the connector has no server name')
}

async function checkReplacement(): Promise<void> {
  const material = { keyPem: '', certificatePem: '', rootPems: [] }
  const credentials = new ReplaceableCredentials(material)
  assert(credentials._getConstructorOptions()?.requestCert, 'no client certificate is requested')
  let isAnnounced = false
  credentials._addWatcher(() => (isAnnounced = true))
  credentials.replace(material)
  assert(isAnnounced, 'the server was not notified')
}

/**
 * Sends a one-byte request to a test server, which pauses the request after reading its length
 * prefix and then echoes it.
 */
async function checkServedCall(): Promise<void> {
  const events = new EventEmitter()
  const announce: grpc.ServerInterceptor = (_method, call) => {
    process.nextTick(() => events.emit('call', call))
    return new grpc.ServerInterceptingCall(call)
  }
  const server = new grpc.Server({ interceptors: [announce] })
  const same = (bytes: Buffer): Buffer => bytes
  const handle = (call: object, reply: unknown): boolean => events.emit('request', call, reply)
  server.register(PATH, handle, same, same, 'unary')
  const session = connectInMemory(server)
  try {
    const headers = { ':method': 'POST', ':path': PATH, 'content-type': 'application/grpc' }
    const client = session.request(headers).on('error', () => undefined)
    const [call] = (await once(events, 'call')) as [object]
    onRequestLength(call, (bytes, request) => events.emit('length', bytes, request.pause()))
    client.write(Uint8Array.of(0, 0, 0, 0, 1))
    const [bytes, request] = (await once(events, 'length')) as [number, IncomingRequestStream]
    assert(bytes === 1, 'the stream does not begin with the length of the request')

    let isRead = false
    events.once('request', () => (isRead = true))
    await new Promise<void>(resolve => client.end(Uint8Array.of(0), resolve))
    await new Promise(resolve => session.ping(resolve))
    assert(!isRead, 'a paused request was read')
    request.resume()
    const [handled, reply] = (await once(events, 'request')) as [object, grpc.sendUnaryData<Buffer>]
    assert(streamOf(handled) === streamOf(call), 'the handler received a different stream')

    const writer: MessageWriter = streamOf(call)
    writer.write = (...written) => events.emit('write', ...written)
    const writing = once(events, 'write')
    reply(null, Buffer.of(0))
    const [response, done] = (await writing) as [Buffer, unknown]
    assert(
      response.length === 6 && typeof done === 'function',
      'a message was written in an unexpected format',
    )
  } finally {
    session.destroy()
    server.forceShutdown()
  }
}

function connectInMemory(server: grpc.Server): ClientHttp2Session {
  const [up, down] = [new PassThrough(), new PassThrough()]
  const end = (readable: PassThrough, writable: PassThrough): Duplex =>
    joinStreams(readable, writable).on('error', () => undefined)
  const injector = server.createConnectionInjector(grpc.ServerCredentials.createInsecure())
  injector.injectConnection(end(up, down))
  const session = connect('http://check', { createConnection: () => end(down, up) })
  return session.on('error', () => undefined)
}
