// Goal: the CLI's gRPC client works with any conforming server, bounds what it buffers, and reports
// each way in which a call can end.
// Method: call grpc-js, and node:http2 with unusual but valid settings, on a local socket.
import { once } from 'node:events'
import * as http2 from 'node:http2'
import { createServer } from 'node:net'
import { buffer } from 'node:stream/consumers'
import * as grpc from '@grpc/grpc-js'
import * as fc from 'fast-check'
import t, { type Test } from 'tap'
import { dialSocket } from '../../cli/local-socket.ts'
import { RpcChannel, type RpcTarget } from '../../cli/rpc/channel.ts'
import { decodeHeaders } from '../../cli/rpc/hpack.ts'
import { RECEIVE_WINDOW_BYTES } from '../../cli/rpc/http2.ts'
import { grpcStatus } from '../../daemon/api/rpc/status.ts'
import { methodOf } from '../../proto/grpc.ts'
import { v1 } from '../../proto/index.ts'
import { framed } from '../../proto/raw-frame.ts'
import { SimClock, systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { socketPath } from '../support/socket-path.ts'

const same = (bytes: unknown): Buffer => bytes as Buffer
/** A method whose messages are plain bytes. */
const RAW = {
  ...methodOf(v1.Control, 'getNode', v1),
  requestSerialize: same,
  responseDeserialize: same,
}
const OPTIONS = { signal: new AbortController().signal }
const HELLO = Buffer.from('hello')
const MIB = 2 ** 20

function channelTo(t: Test, path: string, more: Partial<RpcTarget> = {}): RpcChannel {
  const channel = new RpcChannel({ dial: () => dialSocket(path), ...more }, systemClock)
  t.teardown(() => channel.close())
  return channel
}

async function serveGrpc(
  t: Test,
  path: string,
  handle: grpc.handleUnaryCall<Buffer, Buffer>,
): Promise<grpc.Server> {
  const server = new grpc.Server({ 'grpc.max_receive_message_length': -1 })
  server.register(RAW.path, handle, same, same, 'unary')
  await new Promise(resolve =>
    server.bindAsync(`unix:${path}`, grpc.ServerCredentials.createInsecure(), resolve),
  )
  t.teardown(() => server.forceShutdown())
  return server
}

type Handler = (stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders) => unknown

async function serveHttp2(
  t: Test,
  handle: Handler,
  options: http2.ServerOptions = {},
  target: Partial<RpcTarget> = {},
): Promise<RpcChannel> {
  const path = socketPath(t)
  const server = http2.createServer(options).on('stream', (stream, headers) => {
    handle(stream.on('error', () => undefined) as http2.ServerHttp2Stream, headers)
  })
  await once(server.listen(path), 'listening')
  t.teardown(() => void server.close())
  return channelTo(t, path, target)
}

function respond(stream: http2.ServerHttp2Stream): http2.ServerHttp2Stream {
  stream.respond({ ':status': 200 }, { waitForTrailers: true })
  return stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }))
}

const echo: Handler = async stream => {
  const body = await buffer(stream)
  respond(stream).end(body)
}

t.test('messages of any size arrive intact, concurrently', async t => {
  const path = socketPath(t)
  await serveGrpc(t, path, (call, reply) => reply(null, call.request))
  const channel = channelTo(t, path)
  const sizes = [0, 1, 16_379, 16_380, 65_530, 65_536, 2 * RECEIVE_WINDOW_BYTES + 1]
  const sent = sizes.map(size => Buffer.alloc(size, `${size} bytes`))
  const received = await Promise.all(sent.map(each => channel.unary(RAW, each, OPTIONS)))
  t.ok(sent.every((each, n) => each.equals(received[n] as Buffer)))
})

t.test("follows the server's limits, and accepts padding and pings", async t => {
  let [open, most] = [0, 0]
  const handle: Handler = async (stream, headers) => {
    most = Math.max(most, ++open)
    await new Promise(resolve => stream.session?.ping(resolve))
    stream.once('end', () => open--)
    echo(stream, headers)
  }
  const channel = await serveHttp2(t, handle, {
    paddingStrategy: http2.constants.PADDING_STRATEGY_MAX,
    settings: { maxConcurrentStreams: 2, initialWindowSize: 100, headerTableSize: 0 },
  })
  await channel.unary(RAW, HELLO, OPTIONS)
  const body = Buffer.alloc(5_000, 'skein')
  const calls = Array.from({ length: 9 }, () => channel.unary(RAW, body, OPTIONS))
  t.strictSame(await Promise.all(calls), Array(9).fill(body))
  t.equal(most, 2)
})

t.test('headers keep every byte, even across frames', async t => {
  const bytes = Array.from({ length: 224 }, (_, n) => n + 32).filter(byte => byte !== 127)
  // The server uses the Huffman code only if that is shorter.
  const value = `a\t${String.fromCharCode(...bytes)}${'e'.repeat(40_000)}`
  const handle: Handler = (stream, { authorization }) =>
    stream.respond({ 'grpc-status': 5, 'grpc-message': authorization }, { endStream: true })
  const channel = await serveHttp2(t, handle, {}, { headers: { authorization: value } })
  const error = await channel.unary(RAW, HELLO, OPTIONS).catch((thrown: unknown) => thrown)
  t.equal((error as StatusError).message, value)
})

t.test('a malformed header block is an error or is ignored, and never hangs', async t => {
  const decodes = (bytes: Uint8Array): boolean => {
    try {
      return decodeHeaders(Buffer.from(bytes)).size <= bytes.length
    } catch (error) {
      return error instanceof Error
    }
  }
  fc.assert(fc.property(fc.uint8Array({ maxLength: 40 }), decodes))
  t.throws(() => decodeHeaders(Buffer.of(0xbe)), /dynamic table/)
  t.throws(() => decodeHeaders(Buffer.of(0, 5, 97)), /truncated/)
})

t.test("an error has the server's code, message and details", async t => {
  const faults = [{ object: 'service web', field: 'image', problem: 'is empty' }]
  const details = { reason: 'stale-plan', leader: 'm2:2377', faults } as const
  const path = socketPath(t)
  const error = new StatusError('Aborted', '100 % of "wéb"\nfailed', details)
  await serveGrpc(t, path, (_call, reply) => reply(grpcStatus(error)))
  const thrown = await channelTo(t, path)
    .unary(RAW, HELLO, OPTIONS)
    .catch((each: unknown) => each)
  t.match(thrown, { code: 'Aborted', message: error.message, ...details })
})

t.test('a slow reader stops its own stream, and no other', async t => {
  let written = 0
  const message = Buffer.concat(framed([Buffer.alloc(MIB / 4)]))
  const handle: Handler = (stream, headers) => {
    if (stream.id !== 1) return echo(stream, headers)
    const write = (): unknown =>
      written === 60 ? stream.end() : stream.write(message, () => (written++, write()))
    respond(stream.resume())
    return write()
  }
  const channel = await serveHttp2(t, handle)
  const responses = channel.stream(RAW, HELLO, OPTIONS)
  for (let n = 0; n < 300; n++) await channel.unary(RAW, HELLO, OPTIONS)
  t.equal(written, Math.floor(RECEIVE_WINDOW_BYTES / message.length))
  t.equal((await Array.fromAsync(responses)).length, 60)
})

t.test('the server learns of a cancellation, a timeout and an abandoned stream', async t => {
  const closed: Promise<unknown>[] = []
  const timeouts: unknown[] = []
  const channel = await serveHttp2(t, (stream, headers) => {
    timeouts.push(headers['grpc-timeout'])
    closed.push(once(stream.resume(), 'close').then(() => stream.rstCode))
    respond(stream).write(Buffer.concat(framed([HELLO])))
  })
  const abort = new AbortController()
  const responses = channel.stream(RAW, HELLO, abort)
  await responses.next()
  abort.abort()
  await t.rejects(responses.next(), { code: 'Cancelled' })
  await t.rejects(channel.unary(RAW, HELLO, { ...OPTIONS, timeoutMs: 50 }), {
    code: 'DeadlineExceeded',
  })
  for await (const _ of channel.stream(RAW, HELLO, OPTIONS)) break
  t.strictSame(await Promise.all(closed), Array(3).fill(http2.constants.NGHTTP2_CANCEL))
  t.strictSame(timeouts, [undefined, '50m', undefined])
})

t.test('a stopping server is Unavailable, and its successor gets the next call', async t => {
  const path = socketPath(t)
  const first = await serveGrpc(t, path, () => first.forceShutdown())
  const channel = channelTo(t, path)
  await t.rejects(channel.unary(RAW, HELLO, OPTIONS), { code: 'Unavailable' })
  const second = await serveGrpc(t, path, (call, reply) => {
    second.tryShutdown(() => undefined)
    setImmediate(() => reply(null, call.request))
  })
  t.strictSame(await channel.unary(RAW, HELLO, OPTIONS), HELLO, 'a graceful stop ends no call')
  await serveGrpc(t, path, (call, reply) => reply(null, call.request))
  t.strictSame(await channel.unary(RAW, HELLO, OPTIONS), HELLO)
})

const BAD_RESPONSES: Readonly<
  Record<string, readonly [Handler, { code: string; message?: RegExp }]>
> = {
  "a proxy's error page": [
    stream => (stream.respond({ ':status': 502 }), stream.end('Bad Gateway')),
    { code: 'Unavailable', message: /HTTP status 502/ },
  ],
  'a response without a status': [
    stream => (stream.respond(), stream.end(Buffer.concat(framed([HELLO])))),
    { code: 'Internal', message: /no gRPC status/ },
  ],
  'a truncated message': [
    stream => respond(stream).end(Buffer.of(0, 0, 0, 0, 9, 1)),
    { code: 'Internal', message: /truncated/ },
  ],
  'a refused stream': [
    stream => stream.close(http2.constants.NGHTTP2_REFUSED_STREAM),
    { code: 'Unavailable' },
  ],
}
for (const [name, [handle, expected]] of Object.entries(BAD_RESPONSES))
  t.test(`reports ${name}`, async t => {
    await t.rejects((await serveHttp2(t, handle)).unary(RAW, HELLO, OPTIONS), expected)
  })

t.test('reports a server that uses another protocol', async t => {
  const path = socketPath(t)
  const server = createServer(socket => socket.resume().end('HTTP/1.1 400 Bad Request\r\n\r\n'))
  await once(server.listen(path), 'listening')
  t.teardown(() => void server.close())
  await t.rejects(channelTo(t, path).unary(RAW, HELLO, OPTIONS), {
    code: 'Unavailable',
    message: /not valid HTTP\/2/,
  })
})

t.test('dials at most once a second while the daemon is unreachable', async t => {
  const clock = new SimClock()
  let dials = 0
  const dial = (): Promise<never> => Promise.reject(new Error(`attempt ${++dials}`))
  const channel = new RpcChannel({ dial }, clock)
  for (const attempt of [1, 1, 2]) {
    const message = `cannot connect to the daemon: attempt ${attempt}`
    await t.rejects(channel.unary(RAW, HELLO, OPTIONS), { code: 'Unavailable', message })
    clock.advance(500)
  }
})
