// Goal: requests to another node's engine are relayed as raw bytes, including half-closes and
// upgrades, with backpressure. Closing either side closes the other.
// Method: use a server on a Unix socket as the engine, and connect the node, the leader's relay and
// the client in memory.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { Registry } from 'prom-client'
import { type EngineCalls, engineCalls } from '../../../daemon/engine/calls.ts'
import { forwardedHeaders } from '../../../daemon/engine/http.ts'
import { pathsRequest } from '../../../services/data/paths-request.ts'
import { serveEngineCall } from '../../../daemon/engine/serve.ts'
import { engineHandlers } from '../../../manager/nodes/engines/relay.ts'
import { make } from '../../../proto/codec.ts'
import { type StreamFrame, v1 } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { type HostPaths, systemHostPaths } from '../../../runtime/host-paths.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { until } from '../node-fixture.ts'

const clock = systemClock
const caller: Caller = { nodeId: 'm1', role: 'manager', address: '127.0.0.1:1' }
const hostPaths: HostPaths = {
  ...systemHostPaths(),
  kind: async path => (path === '/srv/data' ? 'directory' : path === '/etc/conf' ? 'file' : ''),
  facts: async () => ({ state: '', identity: '' }),
  create: async () => false,
}
const never = new AbortController().signal

interface Rig {
  readonly calls: EngineCalls
  readonly server: Server
}

async function rig(t: Test, engine: RequestListener): Promise<Rig> {
  const directory = mkdtempSync(join(tmpdir(), 'skein-engine-'))
  const socketPath = join(directory, 's')
  const server = createServer(engine)
  server.listen(socketPath)
  await once(server, 'listening')
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
    rmSync(directory, { recursive: true })
  })
  const { call } = engineHandlers({
    registry: new Registry(),
    clock,
    random: seededRandom(1),
    openStream: async (nodeId, request) => {
      if (nodeId !== 'n2') throw new StatusError('Unavailable', `node ${nodeId} is not connected`)
      const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
      if (request.kind === 'engine')
        void serveEngineCall(request.engine, node, { socketPath, clock, hostPaths })
      return manager
    },
  })
  const calls = engineCalls({
    clock,
    nodeId: () => 'n1',
    socketPath: '/nonexistent',
    hostPaths,
    open: async () => {
      const [near, far] = duplexPair<StreamFrame, StreamFrame>()
      call(far as Parameters<typeof call>[0], caller)
      return near
    },
  })
  return { calls, server }
}

const get = (path: string) => ({ method: 'GET', path, headers: {} })
const post = (path: string) => ({ method: 'POST', path, headers: {} })

t.test('relays the status, headers and body of a response', async t => {
  const { calls } = await rig(t, (request, response) => {
    response.writeHead(418, { 'content-type': 'text/plain', 'x-of-the-engine': 'yes' })
    response.end(`${request.method} ${request.url}`)
  })
  const answer = await calls.call('n2', get('/v1.41/containers/json?all=1'), never)
  t.equal(answer.status, 418)
  t.match(answer.headers, { 'x-of-the-engine': 'yes', 'content-type': 'text/plain' })
  t.notOk('transfer-encoding' in answer.headers, 'hop-by-hop headers are not forwarded')
  t.equal(await text(answer.output), 'GET /v1.41/containers/json?all=1')
})

t.test('the relay serves more sequential requests than its concurrency limit', async t => {
  const { call } = engineHandlers({
    registry: new Registry(),
    clock,
    random: seededRandom(1),
    openStream: async () => {
      const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
      setImmediate(() => node.end())
      return manager
    },
  })
  const order = { nodeId: 'n2', call: make(v1.EngineCall, get('/_ping')) }
  const errors = new Set<string | undefined>()
  for (let request = 0; request < 5_000; request++) {
    const [near, far] = duplexPair<StreamFrame, StreamFrame>()
    call(far as Parameters<typeof call>[0], caller)
    near.send(make(v1.StreamFrame, { order }))
    errors.add(await new Promise(resolve => near.onEnd(error => resolve(error?.message))))
  }
  t.same([...errors], [undefined])
})

t.test('a body is streamed', async t => {
  const { calls } = await rig(t, (request, response) => void request.pipe(response))
  const sent = Buffer.alloc(3_000_000, 'x')
  const body = Readable.from([sent.subarray(0, 1_000_000), sent.subarray(1_000_000)])
  const answer = await calls.call('n2', post('/images/load'), never, body)
  t.equal((await text(answer.output)).length, sent.length)
  const short = { ...post('/containers/x/exec'), body: Buffer.from('{}') }
  t.equal(await text((await calls.call('n2', short, never)).output), '{}')
})

t.test('an engine may respond before it has read the whole body', async t => {
  let answered = (): void => undefined
  const isAnswered = new Promise<void>(resolve => (answered = resolve))
  const { calls } = await rig(t, (request, response) => {
    t.equal(
      request.headers.connection,
      'keep-alive',
      'the engine must keep the connection open after responding',
    )
    response.on('finish', () => answered())
    request.once('data', () => response.writeHead(201).end('answered'))
  })
  async function* slow(): AsyncGenerator<Buffer> {
    yield Buffer.from('{}')
    await isAnswered
  }
  const asked = { ...post('/containers/x/exec'), headers: { 'content-length': '2' } }
  const { status, output } = await calls.call('n2', asked, never, Readable.from(slow()))
  t.same([status, await text(output)], [201, 'answered'])
})

t.test('relays raw bytes after an upgrade, and each direction closes independently', async t => {
  const { calls, server } = await rig(t, () => undefined)
  server.on('upgrade', (request, socket: Socket, head: Buffer) => {
    socket.write('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nhello ')
    const got: Buffer[] = [head]
    request.on('data', (chunk: Buffer) => got.push(chunk))
    socket.on('data', (chunk: Buffer) => got.push(chunk))
    // The client has finished sending, but the engine can still send data.
    socket.on('end', () => socket.end(`heard ${Buffer.concat(got).toString()}`))
  })
  const asked = { ...post('/exec/abc/start'), upgrade: true, body: Buffer.from('{"Tty":false}') }
  const { status, output, input } = await calls.call('n2', asked, never)
  t.equal(status, 101)
  input?.end('typed')
  t.equal(await text(output), 'hello heard {"Tty":false}typed')
})

// Ending the stream with an error would cancel the gRPC call and discard any output that has not
// been sent yet.
t.test('a stream ends without an error when the engine closes it before the client', async t => {
  const { server } = await rig(t, () => undefined)
  server.on('upgrade', (_request, socket: Socket) =>
    socket.end('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nlast words'),
  )
  const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
  const output: Uint8Array[] = []
  manager.onMessage(({ data }) => output.push(data))
  const ended = new Promise(resolve => manager.onEnd(resolve))
  const call = make(v1.EngineCall, { ...post('/exec/abc/start'), upgrade: true })
  await serveEngineCall(call, node, { socketPath: server.address() as string, clock, hostPaths })
  t.equal(await ended, undefined)
  t.equal(Buffer.concat(output).toString(), 'last words')
})

t.test('a build session sends one header per method, even to another node’s engine', async t => {
  const { calls, server } = await rig(t, () => undefined)
  const name = 'x-docker-expose-session-grpc-method'
  let headers: readonly string[] = []
  server.on('upgrade', (request, socket: Socket) => {
    const methods = request.headersDistinct[name] ?? []
    headers = [request.headers.upgrade ?? '', ...methods]
    socket.end('HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n')
  })
  const given = forwardedHeaders({ [name]: ['/a.B/C', '/d.E/F'] })
  const asked = { ...post('/session'), headers: { ...given, upgrade: 'h2c' }, upgrade: true }
  const { status, output } = await calls.call('n2', asked, never)
  t.same([status, await text(output)], [101, ''])
  t.same(headers, ['h2c', '/a.B/C', '/d.E/F'])
})

t.test('a slow reader slows the engine down', async t => {
  let written = 0
  const { calls } = await rig(t, (_request, response) => {
    const chunk = Buffer.alloc(64 * 1024)
    const more = (): void => {
      while (written < 256 * 1024 * 1024) {
        written += chunk.length
        if (!response.write(chunk)) {
          response.once('drain', more)
          return
        }
      }
      response.end()
    }
    more()
  })
  const { output } = await calls.call('n2', get('/containers/x/export'), never)
  await once(output, 'readable')
  let before = -1
  // Wait until the engine stops writing, meaning that it wrote nothing between two consecutive
  // checks.
  await until(() => {
    const isStill = before === written
    before = written
    return isStill
  }, 'the engine to block')
  t.ok(written < 32 * 1024 * 1024, `${written} bytes were written while the reader was paused`)
  output.destroy()
})

t.test('closing one side closes the other', async t => {
  const closed: string[] = []
  const { calls, server } = await rig(t, (request, response) => {
    request.socket.on('close', () => closed.push(request.url ?? ''))
    response.writeHead(200)
    response.write('first')
    if (request.url?.startsWith('/containers/dies')) request.socket.destroy()
  })
  const gone = new AbortController()
  const left = await calls.call('n2', get('/containers/left/logs'), gone.signal)
  gone.abort()
  await t.rejects(text(left.output))
  await until(
    () => closed.includes('/containers/left/logs'),
    'the engine to see the connection close',
  )
  const dies = calls.call('n2', get('/containers/dies/logs'), never)
  await t.rejects(dies.then(({ output }) => text(output)))
  server.close()
  server.closeAllConnections()
})

t.test('rejects forbidden requests', async t => {
  const { calls } = await rig(t, (_request, response) => void response.end('never'))
  for (const path of ['/networks', '/swarm', '/v1.41/services', '/plugins/x', '/containersx'])
    await t.rejects(calls.call('n2', get(path), never), { code: 'PermissionDenied' }, path)
  await t.rejects(calls.call('n9', get('/info'), never), {
    code: 'Unavailable',
    message: 'node n9 is not connected',
  })
  await t.rejects(
    calls.call('n1', get('/info'), never),
    { code: 'Unavailable' },
    'this node has no engine',
  )
})

t.test('a node reports the file type of paths on its host', async t => {
  const { calls } = await rig(t, (_request, response) => void response.end())
  const asked = get(pathsRequest(['/srv/data', '/etc/conf', '/nowhere', 'relative']))
  for (const node of ['n1', 'n2']) {
    const { output } = await calls.call(node, asked, never)
    t.same(JSON.parse(await text(output)), { '/srv/data': 'directory', '/etc/conf': 'file' }, node)
  }
})
