// Goal: a call made directly over HTTP/2 works like any gRPC call, and always ends with a reason.
// Method: use a grpc-js server on loopback, servers that refuse connections, hang or disconnect,
// and a simulated clock.
import assert from 'node:assert/strict'
import * as grpc from '@grpc/grpc-js'
import * as fc from 'fast-check'
import { type ServerHttp2Stream, createServer as createHttp2 } from 'node:http2'
import { type AddressInfo, createServer, type Server } from 'node:net'
import t, { type Test } from 'tap'
import { FrameReader, framed, MAX_FRAME_BYTES } from '../../proto/raw-frame.ts'
import { rawDuplex } from '../../proto/raw-stream.ts'
import type { Clock } from '../../runtime/clock.ts'
import { SimClock, systemClock } from '../../runtime/clock.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import type { StatusError } from '../../runtime/errors.ts'

type Raw = Duplex<Uint8Array, readonly Uint8Array[]>
type Call = grpc.ServerDuplexStream<Buffer, Buffer>

const same = (bytes: Buffer): Buffer => bytes
const definition: grpc.ServiceDefinition = {
  talk: {
    path: '/test.Raw/Talk',
    requestStream: true,
    responseStream: true,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  },
}

const dial = (port: number, clock: Clock = systemClock, path = '/test.Raw/Talk'): Raw =>
  rawDuplex({
    address: `127.0.0.1:${port}`,
    path,
    credentials: grpc.credentials.createInsecure(),
    clock,
  })

/** Starts a server that passes each call to `talk`. */
async function served(t: Test, talk: (call: Call) => void): Promise<number> {
  const server = new grpc.Server()
  server.addService(definition, { talk })
  t.teardown(() => server.forceShutdown())
  return new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (error, port) =>
      error ? reject(error) : resolve(port),
    )
  })
}

const ended = (raw: Raw): Promise<StatusError | undefined> =>
  new Promise(resolve => raw.onEnd(resolve))

t.test('messages of any size and number of parts are sent and returned', async t => {
  const port = await served(t, call => {
    call.on('data', (message: Buffer) => call.write(message))
    call.on('end', () => call.end())
  })
  const raw = dial(port)
  const sizes = [[0], [1, 2], [5000, 3, 70_000], [300_000, 300_000], [9, 4096, 4095]]
  const sent = sizes.map((parts, i) => parts.map(size => new Uint8Array(size).fill(i + 1)))
  const got: Uint8Array[] = []
  const all = new Promise<void>(resolve =>
    raw.onMessage(message => {
      got.push(message)
      if (got.length === sent.length) resolve()
    }),
  )
  for (const parts of sent) raw.send(parts)
  t.equal(raw.backlog, sent.length, 'nothing has been sent yet')
  await all
  t.equal(raw.backlog, 0)
  for (const [i, parts] of sent.entries())
    t.equal(Buffer.compare(Buffer.concat(parts), got[i] as Uint8Array), 0, `message ${i}`)
  const end = ended(raw)
  raw.end()
  t.equal(await end, undefined)
})

t.test('delivers the server’s error, even when no message was sent', async t => {
  const refusal = { code: grpc.status.FAILED_PRECONDITION, details: 'another cluster: 50 % "ü"' }
  const early = await served(t, call => call.emit('error', refusal))
  t.match(await ended(dial(early)), { code: 'FailedPrecondition', message: refusal.details })
  const late = await served(t, call => call.once('data', () => call.emit('error', refusal)))
  const raw = dial(late)
  raw.send([Uint8Array.of(1)])
  t.match(await ended(raw), { code: 'FailedPrecondition', message: refusal.details })
  t.match(await ended(dial(early, systemClock, '/test.Raw/Sing')), { code: 'Unimplemented' })
})

t.test('an error message with invalid escapes is kept as it is', async t => {
  const server = createHttp2()
  server.on('stream', (stream: ServerHttp2Stream) =>
    stream.respond(
      {
        ':status': 200,
        'content-type': 'application/grpc+proto',
        'grpc-status': '14',
        'grpc-message': '100% full',
      },
      { endStream: true },
    ),
  )
  t.teardown(() => server.close())
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  t.match(await ended(dial(port)), { code: 'Unavailable', message: '100% full' })
})

t.test('reports the round-trip time of a ping', async t => {
  const port = await served(t, call => call.on('data', message => call.write(message)))
  const clock = new SimClock()
  let answered: (seconds: number) => void = () => undefined
  const told = new Promise<number>(resolve => (answered = resolve))
  const raw = rawDuplex({
    address: `127.0.0.1:${port}`,
    path: '/test.Raw/Talk',
    credentials: grpc.credentials.createInsecure(),
    clock,
    onPong: seconds => answered(seconds),
  })
  const connected = new Promise(resolve => raw.onMessage(resolve))
  raw.send([Uint8Array.of(1)])
  await connected
  clock.advance(2_000)
  const seconds = await told
  t.ok(seconds > 0 && seconds < 60, `${seconds} s`)
  raw.end()
})

t.test('detects a server shutdown', async t => {
  const server = new grpc.Server()
  const called = new Promise<void>(resolve =>
    server.addService(definition, { talk: () => resolve() }),
  )
  const port = await new Promise<number>(resolve =>
    server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_, bound) =>
      resolve(bound),
    ),
  )
  const raw = dial(port)
  await called
  const end = ended(raw)
  server.forceShutdown()
  t.match(await end, { code: 'Unavailable' })
})

t.test('the connection is closed even if the peer keeps its side open', async t => {
  const gone = new Promise<void>(resolve => {
    const server = createServer({ allowHalfOpen: true }, socket => {
      const settings = '000000040000000000'
      const goaway = '0000080700000000000000000000000000'
      socket.write(Buffer.from(settings + goaway, 'hex'))
      socket.on('error', () => resolve())
      // A peer that has only half-closed still accepts data. A peer that has closed the socket
      // responds with a reset.
      socket.resume().on('end', () => {
        const again = setInterval(() => socket.write('?'), 20)
        socket.on('close', () => clearInterval(again))
      })
    })
    t.teardown(() => server.close())
    server.listen(0, '127.0.0.1', () => resolvePort((server.address() as AddressInfo).port))
  })
  let resolvePort: (port: number) => void = () => undefined
  const port = await new Promise<number>(resolve => (resolvePort = resolve))
  t.match(await ended(dial(port)), { code: 'Unavailable' })
  await gone
})

t.test(
  'returns Unavailable when a server refuses the connection, disconnects or hangs',
  async t => {
    const listen = async (server: Server): Promise<number> => {
      await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
      return (server.address() as { port: number }).port
    }
    const gone = createServer()
    const port = await listen(gone)
    await new Promise(resolve => gone.close(resolve))
    t.match(await ended(dial(port)), { code: 'Unavailable', message: /ECONNREFUSED/ })

    const rude = createServer(socket => socket.destroy())
    t.teardown(() => rude.close())
    t.match(await ended(dial(await listen(rude))), { code: 'Unavailable' })

    const clock = new SimClock()
    let isConnected = (): void => undefined
    const connected = new Promise<void>(resolve => {
      isConnected = resolve
    })
    const sockets: { destroy(): void }[] = []
    const mute = createServer(socket => {
      sockets.push(socket)
      socket.on('data', () => isConnected())
    })
    t.teardown(() => {
      for (const socket of sockets) socket.destroy()
      mute.close()
    })
    const raw = dial(await listen(mute), clock)
    const end = ended(raw)
    await connected
    clock.advance(2_000)
    clock.advance(2_000)
    t.match(await end, { code: 'Unavailable', message: /ping timed out after 2000 ms/ })
  },
)

t.test('messages are assembled from pieces of any size', async t => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 8 }),
      fc.integer({ min: 1, max: 40 }),
      (messages, piece) => {
        const wire = Buffer.concat(messages.flatMap(message => framed([message])))
        const reader = new FrameReader()
        const got: Uint8Array[] = []
        for (let at = 0; at < wire.length; at += piece)
          got.push(...reader.push(wire.subarray(at, at + piece)))
        assert.deepEqual(
          got.map(message => [...message]),
          messages.map(message => [...message]),
        )
      },
    ),
  )
  const head = Buffer.from([0, 0, 0, 0, 0])
  head.writeUInt32BE(MAX_FRAME_BYTES + 1, 1)
  t.throws(() => new FrameReader().push(head), { code: 'ResourceExhausted' })
  t.throws(() => new FrameReader().push(Buffer.from([1, 0, 0, 0, 0])), { code: 'Unimplemented' })
})
