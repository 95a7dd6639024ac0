// Goal: no matter how a gRPC stream ends, its HTTP/2 stream closes and both sides are notified,
// even when data is still unread.
// Method: run a real server and client on the loopback interface, with an interceptor that exposes
// the transport.
import t, { type Test } from 'tap'
import type { Http2Stream } from 'node:http2'
import * as grpc from '@grpc/grpc-js'
import { Registry } from 'prom-client'
import { addService } from '../../../../daemon/api/rpc/server.ts'
import { make } from '../../../../proto/codec.ts'
import { clientDuplex } from '../../../../proto/duplex.ts'
import { clientFor } from '../../../../proto/grpc.ts'
import { type StreamFrame, v1 } from '../../../../proto/index.ts'
import { SimClock, sleep, systemClock } from '../../../../runtime/clock.ts'
import { withTimeout } from '../../../../runtime/deadline.ts'
import type { Duplex } from '../../../../runtime/duplex.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { silentLog } from '../../../../runtime/log.ts'

type Frames = Duplex<StreamFrame, StreamFrame>

interface Connected {
  readonly server: Frames
  readonly client: Frames
  /** The server's clock. */
  readonly clock: SimClock
  /** Resolves when the transport has closed and both sides have been notified. */
  readonly released: () => Promise<unknown>
}

async function connected(t: Test): Promise<Connected> {
  const clock = new SimClock()
  let closed: Promise<unknown> | undefined
  const expose: grpc.ServerInterceptor = (_method, call) => {
    const { stream } = call as unknown as { stream: Http2Stream }
    closed = new Promise(resolve => stream.once('close', resolve))
    return new grpc.ServerInterceptingCall(call)
  }
  const rpc = new grpc.Server({ interceptors: [expose] })
  const served = new Promise<Frames>(resolve =>
    addService(
      rpc,
      'Engines',
      { call: stream => resolve(stream as Frames) },
      {
        identify: () => ({ nodeId: 'm1', role: 'manager', address: 'local' }),
        log: silentLog,
        registry: new Registry(),
        clock,
      },
    ),
  )
  const port = await new Promise<number>(resolve =>
    rpc.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_, port) =>
      resolve(port),
    ),
  )
  const channel = clientFor(v1.Engines, v1, `127.0.0.1:${port}`, grpc.credentials.createInsecure())
  t.teardown(() => {
    channel.close()
    rpc.forceShutdown()
  })
  const call = channel.call()
  const status = new Promise(resolve => call.on('status', resolve))
  const client: Frames = clientDuplex(call as never)
  const server = await served
  const ends = [client, server].map(side => {
    side.onMessage(() => undefined)
    return new Promise(resolve => side.onEnd(resolve))
  })
  const released = (): Promise<unknown> =>
    withTimeout(
      systemClock,
      8_000,
      'the stream to be released',
      Promise.all([closed, status, ...ends]),
    )
  return { server, client, clock, released }
}

/** Sends more data than a paused reader's buffers can hold. */
async function flood(from: Frames, to: Frames): Promise<void> {
  to.pause?.()
  const frame = make(v1.StreamFrame, { data: new Uint8Array(64 * 1024) })
  for (let count = 0; count < 64; count++) from.send(frame)
  await sleep(systemClock, 100)
}

const ERRORS = { cleanly: undefined, 'with an error': new StatusError('Cancelled', 'stopped') }

for (const [side, other] of [
  ['server', 'client'],
  ['client', 'server'],
] as const)
  for (const [how, error] of Object.entries(ERRORS)) {
    t.test(`the ${side} ends an idle stream ${how}`, async t => {
      const stream = await connected(t)
      stream[side].end(error)
      await t.resolves(stream.released())
    })

    t.test(`the ${side} ends a stream ${how} while it is paused`, async t => {
      const stream = await connected(t)
      await flood(stream[other], stream[side])
      stream[side].end(error)
      await t.resolves(stream.released())
    })

    t.test(`the ${side} ends a stream ${how} while the ${other} is paused`, async t => {
      const stream = await connected(t)
      await flood(stream[side], stream[other])
      stream[side].end(error)
      // After a clean close, the end of the stream arrives only after the buffered data, so the
      // reader must resume reading.
      if (!error) stream[other].resume?.()
      else stream.clock.advance(10_000)
      await t.resolves(stream.released())
    })
  }
