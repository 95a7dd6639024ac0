// Goal: API calls, image pulls and the event stream cope with an engine that is slow, faulty,
// stalled or stopped.
// Method: run the real Engine, Puller and event reader with dockerode against an HTTP server on a
// local socket.
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import Dockerode from 'dockerode'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { aPool } from '../../support/resources.ts'
import { EngineAdapter } from '../../../agent/executor/docker/adapter.ts'
import { Engine } from '../../../agent/executor/docker/engine.ts'
import { NetworkStamp } from '../../../agent/executor/docker/network-stamp.ts'
import { followEvents } from '../../../agent/executor/docker/events.ts'
import { ExitWitness } from '../../../agent/executor/docker/exit-witness.ts'
import { ConcurrencyLimiter } from '../../../agent/executor/docker/concurrency-limiter.ts'
import { Puller } from '../../../agent/executor/docker/pull.ts'
import { AgentMetrics } from '../../../agent/metrics.ts'
import { make } from '../../../proto/codec.ts'
import { type ContainerSpec, v1 } from '../../../proto/index.ts'
import { TaskImages } from '../../../agent/executor/docker/task-images.ts'
import { contentOf } from '../../../services/docker/images/content.ts'
import { RegistryRateLimits } from '../../../services/docker/images/rate-limits.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'

type Answer = (request: IncomingMessage, response: ServerResponse) => void

async function engineAt(t: Test, answers: Record<string, Answer>) {
  const asked: string[] = []
  const headers: IncomingMessage['headers'][] = []
  // Socket paths are limited to 108 characters.
  const dir = mkdtempSync(join(tmpdir(), 'engine-'))
  const socketPath = join(dir, 's')
  const server = createServer((request, response) => {
    const [path = ''] = (request.url ?? '').split('?')
    asked.push(`${request.method} ${request.url}`)
    headers.push(request.headers)
    const answer = answers[path]
    if (answer) return answer(request, response)
    response
      .writeHead(404, { 'content-type': 'application/json' })
      .end('{"message":"no such thing"}')
  })
  await new Promise<void>(resolve => server.listen(socketPath, resolve))
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
    rmSync(dir, { recursive: true, force: true })
  })
  const registry = new Registry()
  const metrics = new AgentMetrics(registry)
  const log = new MemoryLog()
  const engine = new Engine(new Dockerode({ socketPath }), systemClock, metrics)
  const rateLimits = new RegistryRateLimits({ clock: systemClock, random: seededRandom(1) })
  const puller = new Puller({ engine, clock: systemClock, log, metrics, rateLimits })
  const images = new TaskImages({ puller, metrics })
  const provide = async (wanted: ContainerSpec): Promise<string> =>
    (await images.provide('t1', wanted, never)).reference
  return { engine, puller, provide, asked, headers, registry, metrics, log }
}

const json =
  (status: number, body: object): Answer =>
  (_, response) =>
    void response
      .writeHead(status, { 'content-type': 'application/json' })
      .end(JSON.stringify(body))
const spec = (init: Parameters<typeof make<typeof v1.ContainerSpec>>[1] = {}) =>
  make(v1.ContainerSpec, { image: 'app:1', ...init })
const never = new AbortController().signal

t.test('a call times out even in the middle of a response', async t => {
  const { engine } = await engineAt(t, {
    '/silent': () => {},
    '/half': (_, response) => void response.write('{"a":'),
  })
  for (const path of ['/silent', '/half']) {
    const call = engine.call({ operation: 'test', method: 'GET', path, timeoutMs: 50 })
    await t.rejects(call, { code: 'DeadlineExceeded', message: /test timed out after 50 ms/ })
  }
})

t.test("a link's target is read from the engine's header", async t => {
  const stat = { 'X-Docker-Container-Path-Stat': btoa('{"linkTarget":"/data"}') }
  const { engine } = await engineAt(t, {
    '/containers/c1/archive': (_, response) => void response.writeHead(200, stat).end(),
  })
  const adapter = new EngineAdapter(engine, systemClock)
  t.same(
    [await adapter.linkTarget('c1', '/a'), await adapter.linkTarget('c2', '/a')],
    ['/data', ''],
  )
})

t.test('queries and bodies reach the engine', async t => {
  let body = ''
  const { engine, asked } = await engineAt(t, {
    '/containers/create': (request, response) => {
      request
        .on('data', chunk => (body += String(chunk)))
        .on('end', () => json(201, { Id: 'c1' })(request, response))
    },
  })
  const created = await new EngineAdapter(engine, systemClock).create(
    'web.1.x',
    { Image: 'a', Labels: {}, HostConfig: { RestartPolicy: { Name: 'no' } } },
    '',
  )
  t.strictSame(created, { Id: 'c1' })
  t.strictSame(asked, ['POST /containers/create?name=web.1.x'])
  t.match(JSON.parse(body), { Image: 'a' })
})

t.test(
  'does not pull a local image, and rejects a missing image if the policy forbids pulling',
  async t => {
    const { puller, asked } = await engineAt(t, {
      '/images/app%3A1/json': json(200, { Id: 'sha256:1' }),
    })
    await Promise.all([1, 2, 3].map(() => puller.ensure(spec(), never)))
    t.equal(asked.length, 1, 'tasks with the same image share one request')
    await puller.ensure(spec(), never)
    t.equal(asked.length, 2, 'a later task sends a new request')
    await t.rejects(puller.ensure(spec({ image: 'other:1', pull: { policy: 'never' } }), never), {
      code: 'NotFound',
    })
    t.notOk(asked.some(line => line.startsWith('POST')))
  },
)

t.test('selects an image that has no registry by the image ID in the service spec', async t => {
  const names = { '/images/app%3A1/json': 'sha256:new', '/images/sha256%3Aold/json': 'sha256:old' }
  const { provide } = await engineAt(
    t,
    Object.fromEntries(Object.entries(names).map(([path, Id]) => [path, json(200, { Id })])),
  )
  t.equal(await provide(spec({ imageId: 'sha256:new' })), 'app:1')
  t.equal(await provide(spec({ imageId: 'sha256:old' })), 'sha256:old')
  await t.rejects(provide(spec({ imageId: 'sha256:gone' })), {
    code: 'NotFound',
    message:
      /no other node has image app:1 \(this revision requires version sha256:gone\).*deploy to build/,
  })
})

t.test('finds an image by its content if this engine stores it under a different ID', async t => {
  const image = (Id: string, layer: string) => ({
    Id,
    Created: '2026-12-21T00:55:15.1Z',
    RootFS: { Layers: [layer] },
  })
  const [wanted, other] = [image('sha256:here', 'one'), image('sha256:other', 'two')]
  const { provide, asked } = await engineAt(t, {
    '/images/app%3A1/json': json(200, wanted),
    '/images/app%3A2/json': json(200, other),
    '/images/json': json(200, [
      { Id: 'sha256:old', Created: 1 },
      { Id: other.Id, Created: 1_797_814_515 },
      { Id: wanted.Id, Created: 1_797_814_515 },
    ]),
    '/images/sha256%3Ahere/json': json(200, wanted),
    '/images/sha256%3Aother/json': json(200, other),
  })
  const pinned = { imageId: 'sha256:there', imageContent: contentOf(wanted) }
  t.equal(await provide(spec(pinned)), 'app:1', 'the image is found by name')
  t.equal(await provide(spec({ ...pinned, image: 'app:2' })), 'sha256:here')
  t.notOk(asked.some(line => line.includes('old') || line.startsWith('POST')))
})

t.test('tasks that need the same image share one authenticated pull', async t => {
  const pulls: ServerResponse[] = []
  const { puller, headers, asked } = await engineAt(t, {
    '/images/create': (_, response) => {
      pulls.push(response)
      response.write(
        '{"status":"Downloading","id":"l1","progressDetail":{"current":10,"total":20}}\n',
      )
    },
  })
  const wanted = spec({ image: 'r:5000/app', pull: { registryAuth: 'c2VjcmV0' } })
  const leaves = new AbortController()
  const waiting = [puller.ensure(wanted, never), puller.ensure(wanted, never)]
  const left = puller.ensure(wanted, leaves.signal)
  while (pulls.length === 0) await new Promise(resolve => setTimeout(resolve, 5))
  leaves.abort()
  await t.rejects(left, { code: 'Cancelled' })
  pulls[0]?.end('{"status":"Download complete"}\n')
  await Promise.all(waiting)
  t.equal(pulls.length, 1)
  t.ok(asked.includes('POST /images/create?fromImage=r%3A5000%2Fapp%3Alatest'))
  t.ok(headers.some(sent => sent['x-registry-auth'] === 'c2VjcmV0'))
})

t.test('does not send credentials that belong to a different registry', async t => {
  const cases = [
    ['r.example/app', 'https://R.example:443/v2/', true],
    ['app', 'https://index.docker.io/v1/', true],
    ['docker.io/team/app', 'registry.hub.docker.com', true],
    ['r.example/app', '', true],
    ['other.example/app', 'r.example', false],
    ['r.example/app', 'https://index.docker.io/v1/', false],
    ['r.example:5000/app', 'r.example', false],
    ['app', 'r.example', false],
  ] as const
  const { puller, headers } = await engineAt(t, { '/images/create': json(200, {}) })
  for (const [image, serveraddress, isSent] of cases) {
    headers.length = 0
    const registryAuth = btoa(JSON.stringify({ password: 'p', serveraddress }))
    const wanted = spec({ image, pull: { registryAuth } })
    await Promise.all([puller.pull(wanted), puller.digestOf(wanted)])
    const sent = headers.filter(each => each['x-registry-auth'] === registryAuth)
    t.equal(sent.length, isSent ? 2 : 0, `${image} with credentials for ${serveraddress}`)
  }
})

t.test('an error in the pull stream is fatal only if there is no local image', async t => {
  const failing: Answer = (_, response) =>
    void response.end('{"status":"x"}\n{"error":"dial tcp: i/o timeout"}\n')
  const without = await engineAt(t, { '/images/create': failing })
  await t.rejects(without.puller.ensure(spec(), never), {
    code: 'Unavailable',
    message: 'image app:1 could not be pulled: dial tcp: i/o timeout',
  })
  t.match(await without.registry.metrics(), /image_pulls_total\{result="error"\} 1/)
  const withOne = await engineAt(t, {
    '/images/create': failing,
    '/images/app%3A1/json': json(200, { Id: 'sha256:1' }),
  })
  await withOne.puller.ensure(spec({ pull: { policy: 'always' } }), never)
  t.match(withOne.log.lines[0]?.message, /using the local image/)
})

t.test(
  'resubscribes to events after an interruption and inspects all containers again',
  async t => {
    let opened = 0
    const on = await engineAt(t, {
      '/events': (_, response) => {
        opened += 1
        const timeNano = 5e15 + 500_000
        const event = (Action: string, id?: string, Type = 'container') =>
          `${JSON.stringify({ Type, Action, timeNano: id === 'c' ? Date.now() * 1e6 : timeNano, Actor: { ID: id, Attributes: { 'io.skein.task.id': Type === 'container' ? id : undefined } } })}\n`
        response.write(event('start') + event('start', 'a') + event('oom', 'b'))
        response.write(event('create', opened === 1 ? 'old' : 'c', 'network') + event('oom', 'c'))
        response.write(event('connect', undefined, 'network'))
        if (opened === 1) setTimeout(() => response.destroy(), 20)
      },
    })
    const seen: (string | undefined)[] = []
    const times: (number | undefined)[] = []
    const oom: string[] = []
    const stamp = new NetworkStamp(systemClock)
    const stamps: (number | undefined)[] = []
    const networks: (string | undefined)[] = []
    const stop = new AbortController()
    const adapter = new EngineAdapter(on.engine, systemClock)
    const following = followEvents(
      {
        open: signal => adapter.events(signal),
        stamp,
        witness: new ExitWitness(systemClock),
        clock: systemClock,
        random: seededRandom(1),
        log: on.log,
        metrics: on.metrics,
      },
      {
        onChange: (id, atMs) => {
          seen.push(id)
          times.push(atMs)
          stamps.push(stamp.value)
        },
        onOutOfMemory: id => oom.push(id),
        onNetwork: id => networks.push(id),
      },
      stop.signal,
    )
    while (seen.length < 8) await new Promise(resolve => setTimeout(resolve, 10))
    stop.abort()
    await following
    t.strictSame(seen, [undefined, 'a', 'b', 'c', undefined, 'a', 'b', 'c'])
    t.strictSame(oom, ['c', 'c'], 'without the event from before the connection')
    t.strictSame(networks, [undefined, 'c'], 'only a network that was just created has its ID')
    t.strictSame([...stamps, stamp.value], [1, 1, 1, 2, 4, 4, 4, 5, undefined])
    // Only start events forward their timestamp. Other events always require inspecting the
    // container.
    t.strictSame(times.slice(0, 4), [undefined, 5e9 + 0.5, undefined, undefined])
  },
)

t.test('the concurrency limiter preserves its limit and order when operations fail', async t => {
  const gate = new ConcurrencyLimiter(aPool('container_starts', 2), 60_000, systemClock)
  let running = 0
  let most = 0
  const order: number[] = []
  const work = Array.from({ length: 10 }, (_, at) =>
    gate
      .run(async () => {
        running += 1
        most = Math.max(most, running)
        order.push(at)
        await new Promise(resolve => setImmediate(resolve))
        running -= 1
        if (at % 3 === 0) throw new Error('x')
      })
      .catch(() => undefined),
  )
  await Promise.all(work)
  t.equal(most, 2)
  t.strictSame(order, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
})

t.test('urgent work goes ahead of other waiting work', async t => {
  const gate = new ConcurrencyLimiter(aPool('container_starts', 1), 60_000, systemClock)
  const order: string[] = []
  const run = (name: string, isUrgent = false): Promise<void> =>
    gate.run(async () => void order.push(name), { isUrgent })
  await Promise.all([run('a'), run('b'), run('c', true), run('d'), run('e', true)])
  t.strictSame(order, ['a', 'c', 'e', 'b', 'd'])
})

t.test('each check of the engine needs a new connection', async t => {
  const sockets = new Set<unknown>()
  const on = await engineAt(t, {
    '/containers/json': (request, response) => {
      sockets.add(request.socket)
      response.end('[]')
    },
  })
  const adapter = new EngineAdapter(on.engine, systemClock)
  for (let check = 0; check < 3; check++) {
    await adapter.checkResponsive()
    await new Promise(setImmediate)
  }
  t.equal(sockets.size, 3)
})
