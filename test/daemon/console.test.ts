// Goal: the console server handles API calls, change streams, logs and shells under the identity of
// the requesting user, and survives bad input.
// Method: send real requests to the server on a socket, backed by a control API with an in-memory
// store.
import { createServer, request as ask } from 'node:http'
import type { AddressInfo } from 'node:net'
import { PassThrough } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { WebSocket } from 'ws'
import { Registry } from 'prom-client'
import { consoleSite } from '../../daemon/api/console/site.ts'
import { created, ok } from '../../daemon/api/http/response.ts'
import type { DockerApiCall } from '../../daemon/api/docker/call.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { make } from '../../proto/codec.ts'
import type { ConsoleUpdate } from '../../proto/console.ts'
import { v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import type { Caller, ResponseStream } from '../../proto/service.ts'
import { systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { aSpec, aTask, bench } from '../manager/api/fixture.ts'
import { documents } from '../support/documents.ts'

const ANNA: Caller = { nodeId: 'm1', role: 'local', address: 'anna' }

async function site(t: Test, more: Partial<UserCalls> = {}) {
  const made = await bench()
  const control = made.control as unknown as Record<string, (...args: readonly unknown[]) => never>
  const asked: string[] = []
  const calls: UserCalls = {
    precheck: () => undefined,
    unary: async (service, method, request, caller) => {
      asked.push(`${caller.address} ${service}.${method}`)
      if (method === 'listSecrets')
        throw new StatusError('PermissionDenied', 'anna may not see secrets')
      return control[method]?.(request, caller)
    },
    stream: (_service, method, request, outlet, caller) => {
      try {
        control[method]?.(request, outlet, caller)
      } catch (error) {
        outlet.end(error as StatusError)
      }
    },
    docker: async () => ok({}),
    ...more,
  }
  const log = new MemoryLog()
  const made2 = consoleSite({ documents, registry: new Registry(), calls, clock: systemClock, log })
  const server = createServer((request, response) => made2.request(request, response, ANNA))
  server.on('upgrade', (request, socket, head) => made2.upgrade(request, socket, head, ANNA))
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    made2.close()
    server.close()
    server.closeAllConnections()
  })
  const { port } = server.address() as AddressInfo
  const base = `http://127.0.0.1:${port}`
  const post = async (path: string, body: string, type = 'application/json') => {
    const answer = await fetch(base + path, {
      method: 'POST',
      body,
      headers: { 'content-type': type },
    })
    return { status: answer.status, json: (await answer.json()) as Record<string, unknown> }
  }
  return { ...made, base, port, post, asked, log }
}

/** Reads updates from the stream until `done` returns true. */
async function updates(
  base: string,
  since: number,
  done: (update: ConsoleUpdate) => boolean,
): Promise<readonly ConsoleUpdate[]> {
  const leave = new AbortController()
  const response = await fetch(`${base}/api/stream?since=${since}`, { signal: leave.signal })
  const found: ConsoleUpdate[] = []
  let text = ''
  for await (const chunk of response.body as unknown as AsyncIterable<Uint8Array>) {
    text += Buffer.from(chunk).toString()
    const events = text.split('\n\n')
    text = events.pop() ?? ''
    for (const event of events)
      if (event.startsWith('data: ')) found.push(JSON.parse(event.slice(6)) as ConsoleUpdate)
    const last = found.at(-1)
    if (last && done(last)) break
  }
  leave.abort()
  return found
}

t.test('any control API method can be called with JSON, on behalf of the user', async t => {
  const { post, asked } = await site(t)
  const spec = { annotations: { name: 'motd' }, data: { $base64: 'aGVsbG8=' } }
  t.match(await post('/api/call/Control/createConfig', JSON.stringify({ spec })), { status: 200 })
  const { json } = await post('/api/call/Control/getConfig', '{"id":"motd"}')
  t.match(json, { config: { spec: { annotations: { name: 'motd' }, data: 'aGVsbG8=' } } })
  t.ok(asked.includes('anna Control.createConfig'))
})

t.test('revisions show what changed and what a rollback would change', async t => {
  const { store, control, base } = await site(t)
  const { service } = await control.createService({ spec: aSpec('web') } as never, ANNA)
  const serviceId = service?.id ?? ''
  await store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT })
    tx.delete('revision', `${serviceId}.1`)
    for (const number of [1, 2]) {
      const spec = { task: { container: { image: `web:${number}` } } }
      const author = ['person:ann', 'm1'][number - 1] ?? ''
      const id = `${serviceId}.${number}`
      tx.create('revision', make(v1.Revision, { id, serviceId, number, spec, author }))
    }
  })
  const answer = await fetch(`${base}/api/history/service/web`)
  t.match(await answer.json(), [
    {
      number: 2,
      author: 'm1',
      changes: { masked: ['image: web:1 → web:2'] },
      back: { masked: { length: 0 } },
    },
    {
      number: 1,
      author: 'ann',
      changes: { masked: { length: 0 } },
      back: { masked: ['image: web:2 → web:1'] },
    },
  ])
  t.equal((await fetch(`${base}/api/history/nothing/web`)).status, 404)
  t.equal((await fetch(`${base}/api/history/service/none`)).status, 404)
})

t.test('rejects an invalid call with a reason', async t => {
  const { post, log } = await site(t)
  for (const path of [
    'Control/nothing',
    'Control/watch',
    'Control/constructor',
    'Node/create',
    '__proto__/x',
    'Control',
  ])
    t.match(
      await post(`/api/call/${path}`, '{}'),
      { status: 404, json: { code: 'NotFound' } },
      path,
    )
  for (const body of ['', '{', '[1', '{"spec":"text"}', '{"spec":{"annotations":{"name":{}}}}'])
    t.match(
      await post('/api/call/Control/createService', body),
      { status: 400, json: { code: 'InvalidArgument' } },
      body,
    )
  t.match(
    await post('/api/call/Control/listNodes', '{}', 'text/plain'),
    { status: 400 },
    'a cross-site form submission',
  )
  t.match(await post('/api/call/Control/getNode', '{"id":"nowhere"}'), { status: 404 })
  t.same(log.lines, [])
})

t.test('a page receives all objects, then changes, and resumes after reconnecting', async t => {
  const { base, store, control } = await site(t)
  const { service } = await control.createService({ spec: aSpec('web') }, ANNA)
  await store.update(tx =>
    tx.create('task', aTask('t1', { serviceId: service?.id ?? '', serviceName: 'web', slot: 1 })),
  )
  const first = await updates(base, 0, ({ version }) => version !== undefined)
  t.equal(first[0]?.reset, true)
  t.match(first[0]?.refused, { secret: 'anna may not see secrets' })
  const put = Object.assign({}, ...first.map(update => update.put ?? {})) as NonNullable<
    ConsoleUpdate['put']
  >
  t.match(put.task, [{ id: 't1', name: 'web.1' }])
  t.match(put.node, [{ id: 'm1' }])
  const version = first.at(-1)?.version ?? 0
  t.equal(version, store.version)
  await store.update(tx => tx.delete('task', 't1'))
  const later = await updates(base, version, ({ gone }) => gone !== undefined)
  t.notOk(
    later.some(({ reset }) => reset),
    'objects that the page already has are not sent again',
  )
  t.same(later.at(-1)?.gone, { task: ['t1'] })
  t.equal(
    (await updates(base, 999_999, ({ version }) => version !== undefined)).length,
    1,
    "the page's version is ahead of this manager",
  )
})

t.test('changes to one object within 100 ms are sent once', async t => {
  const { base, store } = await site(t)
  await store.update(tx => tx.create('task', aTask('t1')))
  const following = updates(
    base,
    store.version,
    ({ put }) => put?.task?.[0]?.crashes === 0 && put.task[0].slot === 50,
  )
  await new Promise(resolve => setTimeout(resolve, 300))
  for (let slot = 1; slot <= 50; slot++)
    await store.update(tx =>
      tx.update('task', { ...aTask('t1'), meta: tx.get('task', 't1')?.meta ?? null, slot }),
    )
  t.ok((await following).length < 10)
})

t.test(
  'pages are compressed, cached indefinitely, and load scripts only from this manager',
  async t => {
    const { base } = await site(t)
    const page = await fetch(`${base}/`)
    const html = await page.text()
    const policy = page.headers.get('content-security-policy') ?? ''
    t.match(policy, /default-src 'none'; script-src 'self';/)
    const [, nonce = ''] = /'nonce-([^']+)'/.exec(policy) ?? []
    t.ok(nonce.length > 20 && html.includes(nonce))
    t.notMatch(html, /__[A-Z]+__|<script(?! type="module")/)
    const [script = ''] = /\/assets\/[\w.-]+\.js/.exec(html) ?? []
    const asset = await fetch(base + script)
    t.match(asset.headers.get('cache-control'), /immutable/)
    t.ok(['br', 'gzip'].includes(asset.headers.get('content-encoding') ?? ''))
    for (const path of [
      '/assets/../index.html',
      '/assets/..%2findex.html',
      '/assets/none.js',
      '/assets/',
      '/other',
    ]) {
      const status = await new Promise(resolve =>
        ask(base, { path }, response => resolve(response.resume().statusCode)).end(),
      )
      t.equal(status, 404, path)
    }
  },
)

t.test('plans a Compose file, and reports errors with their line number', async t => {
  const { post, store } = await site(t)
  const plan = (text: string, more = {}) => post('/api/stack', JSON.stringify({ text, ...more }))
  const file = 'name: shop\nservices:\n  web:\n    image: web:${TAG}\n'
  t.match(await plan(file, { variables: 'TAG=2' }), {
    json: { steps: [{ name: 'shop_default' }, { name: 'shop_web', kind: 'service' }] },
  })
  t.equal(store.view(tx => tx.list('service')).length, 0, 'a plan changes nothing')
  t.match(await plan(`${file}    port: 1\n`), {
    status: 400,
    json: { message: /^compose\.yaml:5:\d+: .*port/ },
  })
  t.match(await plan('name: x\nservices: { a: { build: https://example.com/a.git } }'), {
    status: 400,
    json: { message: /cannot build images/ },
  })
  t.match(
    await plan(
      `${file}configs: { c: { file: /etc/passwd } }\n`.replace(
        'image:',
        'configs: [c]\n    image:',
      ),
    ),
    {
      status: 400,
      json: { message: /cannot read other files/ },
    },
  )
  t.match(await plan(file, { variables: 'TAG=2', dryRun: false }), { status: 200 })
  t.equal(store.view(tx => tx.byName('service', 'shop_web')).length, 1)
})

t.test('logs are searched on the nodes, and include removed tasks', async t => {
  const lines = ['ERROR <b>', 'error \u001b[31mred']
  const requests: unknown[] = []
  const stream = (
    _service: string,
    _method: string,
    request: unknown,
    outlet: ResponseStream<unknown>,
  ): void => {
    requests.push(request)
    const entries = lines.map((text, at) => ({
      taskId: 't1',
      nodeId: 'm1',
      timeMs: at + 1,
      timeSubNs: 0,
      stderr: false,
      data: Buffer.from(text),
      taskName: at === 0 ? 'web.2' : '',
    }))
    outlet.send({ entries, warning: '', filtered: true })
    outlet.send({ entries: [], warning: 'node w3 is down' })
    outlet.end()
  }
  const { base, port } = await site(t, { stream })
  const socket = new WebSocket(`ws://127.0.0.1:${port}/api/logs?of=web&stack=shop&find=error`)
  const messages: unknown[] = []
  await new Promise(resolve => {
    socket.on('message', data => messages.push(JSON.parse((data as Buffer).toString())))
    socket.on('close', resolve)
  })
  t.same(messages, [
    {
      lines: [
        [1, 0, 't1', false, 'ERROR <b>', 'web.2'],
        [2, 0, 't1', false, 'error \u001b[31mred'],
      ],
    },
    { warning: 'node w3 is down' },
    { end: '' },
  ])
  t.has(requests, [{ targets: ['web'], stacks: ['shop'], history: true, query: { grep: 'error' } }])
  const file = await fetch(`${base}/api/logs?of=web`)
  t.match(file.headers.get('content-disposition'), /attachment/)
  t.match(await file.text(), /^1970-01-01T00:00:00.001Z web.2 ERROR <b>\n/)
})

t.test('a shell streams bytes in both directions and reports its exit', async t => {
  const paths: string[] = []
  const docker = async (call: DockerApiCall) => {
    paths.push(
      `${call.method} ${call.path}${call.query.size > 0 ? `?${call.query.toString()}` : ''}`,
    )
    if (call.path.endsWith('/exec')) return created({ Id: 'e1' })
    if (call.path.endsWith('/json')) return ok({ ExitCode: 3 })
    if (!call.path.endsWith('/start')) return ok({})
    const echo = new PassThrough()
    return { status: 101, stream: echo, input: echo }
  }
  const { port } = await site(t, { docker })
  const socket = new WebSocket(`ws://127.0.0.1:${port}/api/shell?container=c1&rows=30&columns=100`)
  const told: string[] = []
  await new Promise(resolve => {
    socket.on('open', () => {
      socket.send('[40,120]')
      socket.send(Buffer.from('echo hi\n'))
    })
    socket.on('message', data => {
      told.push((data as Buffer).toString())
      if (told.length === 1) socket.close()
    })
    socket.on('close', resolve)
  })
  t.equal(told[0], 'echo hi\n')
  t.same(paths.slice(0, 2), ['POST /containers/c1/exec', 'POST /exec/e1/start'])
  t.ok(paths.includes('POST /exec/e1/resize?h=30&w=100'))
})

t.test('a shell reports its exit code when its output ends while its input is open', async t => {
  const docker = async (call: DockerApiCall) => {
    if (call.path.endsWith('/exec')) return created({ Id: 'e1' })
    if (call.path.endsWith('/json')) return delay(20, ok({ ExitCode: 3 }))
    if (!call.path.endsWith('/start')) return ok({})
    // Use one duplex stream for both input and output, as is done for a container on another node.
    const both = new PassThrough()
    both.push(null)
    return { status: 101, stream: both, input: both }
  }
  const { port } = await site(t, { docker })
  const socket = new WebSocket(`ws://127.0.0.1:${port}/api/shell?container=c1`)
  const messages: string[] = []
  socket.on('message', data => messages.push((data as Buffer).toString()))
  await new Promise(resolve => socket.on('close', resolve))
  t.strictSame(messages, ['{"exit":3}'])
})

t.test('a shell passes its user and command to the Docker API, which authorizes them', async t => {
  const bodies: unknown[] = []
  const docker = async (call: DockerApiCall) => {
    bodies.push(await call.json())
    throw new StatusError('PermissionDenied', 'denied')
  }
  const { port } = await site(t, { docker })
  const socket = new WebSocket(
    `ws://127.0.0.1:${port}/api/shell?container=c1&user=www&arg=ls&arg=a+b`,
  )
  await new Promise(resolve => socket.on('close', resolve))
  t.match(bodies, [{ User: 'www', Cmd: ['ls', 'a b'] }])
})

t.test('a shell that cannot start reports the reason', async t => {
  const docker = async () => {
    throw new StatusError('PermissionDenied', 'anna may not open shells')
  }
  const { port } = await site(t, { docker })
  const socket = new WebSocket(`ws://127.0.0.1:${port}/api/shell?container=c1`)
  const message = await new Promise(resolve =>
    socket.on('message', data => resolve((data as Buffer).toString())),
  )
  t.equal(message, '{"error":"anna may not open shells"}')
  const other = new WebSocket(`ws://127.0.0.1:${port}/api/other`)
  t.match(await new Promise(resolve => other.on('error', resolve)), { message: /404/ })
})
