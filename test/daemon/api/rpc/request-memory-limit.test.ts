// Goal: the total memory of gRPC requests is bounded, and the limit never delays small requests or
// streams between managers.
// Method: run a server on a Unix socket whose handlers respond when the test tells them to, with a
// virtual clock for timeouts.
import t, { type Test } from 'tap'
import * as grpc from '@grpc/grpc-js'
import * as http2 from 'node:http2'
import { connect as dial } from 'node:net'
import { Registry } from 'prom-client'
import { limitRequestMemory } from '../../../../daemon/api/rpc/request-memory.ts'
import { addService, createRpcServer } from '../../../../daemon/api/rpc/server.ts'
import { unary } from '../../../../proto/call.ts'
import { clientDuplex } from '../../../../proto/duplex.ts'
import { clientFor } from '../../../../proto/grpc.ts'
import { v1 } from '../../../../proto/index.ts'
import type { HandlersOf } from '../../../../proto/service.ts'
import { SimClock, systemClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { aPool } from '../../../support/resources.ts'
import { socketPath } from '../../../support/socket-path.ts'

const MIB = 1024 * 1024

interface Envelope {
  readonly clusterId: string
  readonly messages: readonly Uint8Array[]
}

/**
 * Starts a server whose `getNode` blocks. `working` holds one callback per received call, which
 * sends its response.
 */
async function served(t: Test, server: grpc.Server) {
  const working: (() => void)[] = []
  const control = {
    getNode: () => new Promise<object>(resolve => working.push(() => resolve({}))),
  } as unknown as HandlersOf<'Control'>
  const raft = {
    messages: stream => stream.onMessage(message => stream.send(message)),
  } as Partial<HandlersOf<'Raft'>> as HandlersOf<'Raft'>
  const options = {
    identify: () => ({ nodeId: 'here', role: 'manager', address: 'local' }) as const,
    log: silentLog,
    registry: new Registry(),
    clock: systemClock,
  }
  addService(server, 'Control', control, options)
  addService(server, 'Raft', raft, options)
  const path = socketPath(t)
  await new Promise<void>((resolve, reject) => {
    server.bindAsync(`unix:${path}`, grpc.ServerCredentials.createInsecure(), error =>
      error ? reject(error) : resolve(),
    )
  })
  const client = clientFor(v1.Control, v1, `unix:${path}`, grpc.credentials.createInsecure())
  const managers = clientFor(v1.Raft, v1, `unix:${path}`, grpc.credentials.createInsecure())
  t.teardown(() => {
    client.close()
    managers.close()
    server.forceShutdown()
  })
  const ask = (bytes: number, signal?: AbortSignal): Promise<object> =>
    unary(
      client,
      client.getNode,
      { id: 'x'.repeat(bytes) },
      {
        timeoutMs: 300_000,
        ...(signal && { signal }),
      },
    )
  return { working, ask, managers, path }
}

async function until(isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await new Promise(resolve => setTimeout(resolve, 5))
}

/** Returns a server with a 2 MiB request buffer, and the clock for its timeouts. */
function small(): { readonly server: grpc.Server; readonly clock: SimClock } {
  const clock = new SimClock()
  const room = limitRequestMemory({
    pool: aPool('grpc_request_bytes', 2 * MIB),
    maxBytes: MIB,
    waitMs: 5_000,
    arrivalMs: 30_000,
    clock,
  })
  const server = new grpc.Server({ 'grpc.max_receive_message_length': MIB, interceptors: [room] })
  return { server, clock }
}

t.test('reads only four of eight requests of almost 4 MiB concurrently', async t => {
  const { working, ask } = await served(t, createRpcServer(new SimClock()))
  const asked = Array.from({ length: 8 }, () => ask(4 * MIB - 100))
  await until(() => working.length >= 4)
  let most = 0
  for (let answered = 0; answered < 8; answered++) {
    await until(() => working.length > 0)
    // Give another request time to arrive. None should, because the limit blocks it.
    if (answered === 0) await new Promise(resolve => setTimeout(resolve, 200))
    most = Math.max(most, working.length)
    working.shift()?.()
  }
  await Promise.all(asked)
  t.equal(most, 4)
})

t.test(
  'rejects a request with a clear error when the buffer stays full, without delaying others',
  async t => {
    const { server, clock } = small()
    const { working, ask, managers } = await served(t, server)
    const first = [ask(MIB - 100), ask(MIB - 100)]
    await until(() => working.length === 2)
    const late = t.rejects(ask(MIB - 100), {
      code: 'Unavailable',
      reason: 'busy',
      message:
        /other large requests have occupied the 2 MiB .* for 5 s; nothing was changed, try again/,
    })
    const tiny = ask(10)
    await until(() => working.length === 3)

    const stream = clientDuplex<Envelope, Envelope>(
      managers.messages() as unknown as grpc.ClientDuplexStream<Envelope, Envelope>,
    )
    const heard = new Promise<Envelope>(resolve => stream.onMessage(resolve))
    stream.send({ clusterId: 'c', messages: [Buffer.alloc(MIB / 2)] })
    t.equal((await heard).messages[0]?.length, MIB / 2, 'streams between managers are not blocked')
    stream.end()

    await until(() => clock.nextDueMs() !== undefined)
    clock.advance(5_000)
    await late
    t.equal(working.length, 3, 'the rejected request reached no handler')
    for (const answer of working.splice(0)) answer()
    await Promise.all([...first, tiny])
    const next = ask(MIB - 100)
    await until(() => working.length === 1)
    working[0]?.()
    await next
  },
)

t.test(
  "releases a disconnected client's buffer space once no handler holds its request",
  async t => {
    const { server, clock } = small()
    const { working, ask, path } = await served(t, server)
    const gone = new AbortController()
    const left = [ask(MIB - 100, gone.signal), ask(MIB - 100, gone.signal)]
    await until(() => working.length === 2)
    gone.abort()
    for (const each of left) await t.rejects(each, { code: 'Cancelled' })
    const waiting = begin(t, path)
    await until(() => clock.nextDueMs() !== undefined)
    const next = ask(MIB - 100)
    waiting.connection.destroy()
    await new Promise(resolve => setTimeout(resolve, 100))
    t.equal(working.length, 2, 'the handlers still hold both requests')
    working[0]?.()
    await until(() => working.length === 3)
    working[2]?.()
    await next
  },
)

t.test('releases the buffer space of a request that is never completed', async t => {
  const { server, clock } = small()
  const { working, ask, path } = await served(t, server)
  const stalled = begin(t, path)
  await until(() => clock.nextDueMs() === 30_000)
  const first = ask(MIB - 100)
  await until(() => working.length === 1)
  clock.advance(26_000)
  const next = ask(MIB - 100)
  await until(() => clock.nextDueMs() === 30_000)
  clock.advance(4_000)
  const headers = await stalled.answer
  t.equal(headers['grpc-status'], '4')
  t.match(decodeURI(String(headers['grpc-message'])), /was not received in full within 30 s/)
  await until(() => working.length === 2)
  for (const answer of working) answer()
  await Promise.all([first, next])
})

/** Sends the first bytes of a 1 MiB request. */
function begin(t: Test, path: string) {
  const connection = http2.connect('http://local', { createConnection: () => dial(path) })
  t.teardown(() => connection.destroy())
  const stream = connection.request({
    ':method': 'POST',
    ':path': '/skein.v1.Control/GetNode',
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(MIB, 1)
  stream.write(prefix)
  const answer = new Promise<http2.IncomingHttpHeaders>(resolve => stream.once('response', resolve))
  return { connection, answer }
}
