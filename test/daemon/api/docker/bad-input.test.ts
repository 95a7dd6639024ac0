// Goal: every bad request receives a suitable status code and a {"message"} body, and causes no
// crash, hang or leak.
// Method: send predefined and random malformed requests, as well as incomplete requests, to the
// real socket.
import { connect, type Socket } from 'node:net'
import t from 'tap'
import * as fc from 'fast-check'
import { SimClock } from '../../../../runtime/clock.ts'
import { until } from '../../node-fixture.ts'
import { dockerApi, type DockerApi, type Reply } from './fixture.ts'
import { MALFORMED, service, task } from './malformed-requests.ts'

t.test('rejects each malformed request with the expected status and a message', async t => {
  const { ask, log } = await dockerApi(t)
  t.ok(MALFORMED.length >= 150, `${MALFORMED.length} requests`)
  const wrong: string[] = []
  for (const [method, path, body, status = 400] of MALFORMED) {
    const reply = await ask(method, path, body)
    const message = (reply.json as { message?: unknown } | undefined)?.message
    const isRight =
      reply.status === status &&
      reply.headers['content-type'] === 'application/json' &&
      typeof message === 'string' &&
      message.length > 5 &&
      message.length < 2_000
    if (!isRight)
      wrong.push(
        `${method} ${path.slice(0, 80)} ${JSON.stringify(body)?.slice(0, 120)}: ${reply.status}, not ${status}: ${reply.text.slice(0, 200)}`,
      )
  }
  t.same(wrong, [])
  t.same(
    log.lines.filter(({ level }) => level === 'error'),
    [],
    'no unexpected error was logged',
  )
  t.equal((await ask('GET', '/services')).text.trim(), '[]', 'no service was created')
})

t.test('random JSON never causes an unexpected error', async t => {
  const api = await dockerApi(t)
  const paths = [
    '/services/create',
    '/networks/create',
    '/secrets/create',
    '/configs/create',
    '/swarm/unlock',
  ]
  const replies: Reply[] = []
  const value = fc.oneof({ maxDepth: 3 }, fc.jsonValue())
  const shaped = fc.record(
    {
      Name: fc.oneof(fc.constant('ok'), value),
      TaskTemplate: fc.oneof(fc.constant(task), value),
      Mode: value,
      EndpointSpec: value,
      IPAM: value,
      Data: value,
      Labels: value,
    },
    { requiredKeys: [] },
  )
  await fc.assert(
    fc.property(fc.constantFrom(...paths), fc.oneof(value, shaped), async (path, body) => {
      const reply = await api.ask('POST', path, JSON.stringify(body))
      replies.push(reply)
      return reply.status < 500 || [501, 503].includes(reply.status)
    }),
    { numRuns: 200 },
  )
  t.same(
    api.log.lines.filter(({ level }) => level === 'error'),
    [],
  )
  t.ok(replies.some(({ status }) => status === 400))
})

t.test('rejects non-HTTP data and closes the connection', async t => {
  const api = await dockerApi(t)
  for (const bytes of [
    'hello\r\n\r\n',
    '\u0016\u0003\u0001 a TLS hello',
    'GET / HTTP/9.9\r\n\r\n',
    'GET\r\n\r\n',
  ]) {
    const text = await raw(api, bytes)
    t.match(text, /^HTTP\/1\.1 400 /)
    t.match(text, /\{"message":"malformed HTTP request"\}/)
  }
  const overflow = await raw(
    api,
    `GET /nodes HTTP/1.1\r\nX: ${'x'.repeat(3 * 1024 * 1024)}\r\n\r\n`,
  )
  t.match(overflow, /^HTTP\/1\.1 431 [^]*request headers exceed the limit of/)
  const upgrade =
    'POST /containers/x/attach HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n'
  t.match(await raw(api, upgrade), /^HTTP\/1\.1 404 [^]*No such container: x/)
  const cut = upgrade.replace('\r\n\r\n', '\r\nContent-Length: 100\r\n\r\n{')
  t.match(await raw(api, cut), /^(?:HTTP\/1\.1 4|$)/, 'the request body never arrives')
  const huge = upgrade.replace('\r\n\r\n', '\r\nContent-Length: 999999999999\r\n\r\n{')
  t.match(await raw(api, huge), /^HTTP\/1\.1 4/)
})

t.test('a disconnect or a half-close terminates the stream', async t => {
  const api = await dockerApi(t)
  const follow = 'GET /events HTTP/1.1\r\nHost: x\r\n\r\n'
  const socket = await opened(api, follow)
  t.match(await firstOf(socket), /^HTTP\/1\.1 200 OK/, 'headers are sent before the first event')
  const closed = new Promise<void>(resolve => socket.once('close', () => resolve()))
  socket.end()
  await closed
  const other = await opened(api, follow)
  await firstOf(other)
  other.destroy()
  t.equal((await api.ask('GET', '/_ping')).status, 200)
})

t.test('disconnects a client that does not read, with a longer timeout for streams', async t => {
  const clock = new SimClock(0)
  const api = await dockerApi(t, {
    clock,
    logs: {
      subscribe(_request, outlet) {
        const entry = { taskId: 't', nodeId: 'n', timeMs: 0, timeSubNs: 0, stderr: false }
        for (let i = 0; i < 64; i++)
          outlet.send({ entries: [{ ...entry, data: Buffer.alloc(65_536) }] })
      },
    },
  })
  const Data = Buffer.alloc(1_000_000).toString('base64')
  t.equal((await api.ask('POST', '/configs/create', { Name: 'big', Data })).status, 201)
  t.equal((await api.ask('POST', '/services/create', service({}))).status, 201)
  for (const [path, limitMs] of [
    ['/configs/big', 60_000],
    ['/services/x/logs?stdout=1&follow=1', 3_600_000],
  ] as const) {
    const before = clock.nextDueMs()
    const socket = await opened(api, `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`)
    socket.pause()
    await until(() => clock.nextDueMs() !== before, `the write timeout of ${path} to start`)
    clock.advance(limitMs - 1)
    t.equal((await api.ask('GET', '/_ping')).status, 200)
    const closed = new Promise<void>(resolve => socket.once('close', () => resolve()))
    clock.advance(1)
    socket.resume()
    await closed
    t.notOk(socket.readable, path)
  }
})

async function opened({ path }: DockerApi, bytes: string): Promise<Socket> {
  const socket = connect(path)
  await new Promise<void>((resolve, reject) => {
    socket.once('connect', resolve)
    socket.once('error', reject)
  })
  socket.on('error', () => undefined)
  socket.write(bytes)
  return socket
}

function firstOf(socket: Socket): Promise<string> {
  return new Promise(resolve => socket.once('data', (chunk: Buffer) => resolve(chunk.toString())))
}

/** Sends the bytes and returns everything received until the server closes the connection. */
async function raw(api: DockerApi, bytes: string): Promise<string> {
  const socket = await opened(api, bytes)
  const chunks: Buffer[] = []
  socket.on('data', (chunk: Buffer) => chunks.push(chunk))
  await new Promise<void>(resolve => socket.once('close', () => resolve()))
  return Buffer.concat(chunks).toString()
}
