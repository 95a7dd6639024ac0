// Goal: every request is recorded exactly once, with its route and task, across reloads and agent
// restarts. A reader that is absent or stalled fails no request, and the loss is recorded.
// Method: real HAProxy 2.6 and 3.0 on loopback, and a log archive in a temporary directory.
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { Agent, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { WebSocketServer } from 'ws'
import { RELOAD_INTERVAL_MS } from '../../../../agent/proxy/haproxy/instance.ts'
import { workersFile } from '../../../../agent/proxy/haproxy/recorder.ts'
import { MASTER_SOCKET } from '../../../../agent/proxy/haproxy/types.ts'
import { LOSSES } from '../../../../agent/proxy/request-log.ts'
import { EndpointState } from '../../../../proto/index.ts'
import { HEALTH_PATH } from '../../../../services/routes/settings.ts'
import { isSlowRequest, parseRequestLine } from '../../../../services/routes/requests.ts'
import { certificateEntry, endpointEntry, type ProxyStateParts, routeEntry } from '../states.ts'
import { DrivenProxy } from './driven-proxy.ts'
import { testEachVersion } from './plan/fixture.ts'
import { openWebSocket, post, startTask, type TestTask } from './traffic.ts'

t.setTimeout(300_000)
const WEB = { ...routeEntry('web', { host: 'web.test', allowHttp: true }), stack: 'shop' }
const certificates = [await certificateEntry('secure.test')]

async function stored(proxy: DrivenProxy, isLoss = false, grep = '') {
  const { archive } = proxy
  const all = await archive.segments('requests')
  const segments = all.filter(({ source }) => (source.id === LOSSES.id) === isLoss)
  const { signal } = new AbortController()
  const query = { sinceMs: 0, untilMs: 0, tail: -1, signal, warn: (text: string) => t.fail(text) }
  const lines = []
  for await (const { data, segment } of archive.read(segments, { ...query, grep })) {
    const text = Buffer.from(data).toString()
    lines.push({ ...parseRequestLine(text), stack: segment.source.owner, text })
  }
  return lines
}

/** Sends a last request, and returns the stored ones once it is among them. */
async function storedUpTo(proxy: DrivenProxy, path: string) {
  await post(proxy, 'unknown.test', { path })
  // Parsing every line in each check would starve the reader, which shares this thread.
  await proxy.afterChecks(path, async () => (await stored(proxy, false, ` ${path} `)).length > 0)
  return (await stored(proxy)).filter(({ host }) => host !== 'unknown.test')
}

/** Returns the number of requests that had another result than `expected`. */
async function send(t: Test, proxy: DrivenProxy, count: number, path: string, expected: string) {
  const agent = new Agent({ keepAlive: true })
  t.teardown(() => agent.destroy())
  let [sent, failed] = [0, 0]
  const client = async (): Promise<void> => {
    while (sent++ < count)
      if ((await post(proxy, 'web.test', { agent, path })) !== expected) failed++
  }
  await Promise.all(Array.from({ length: 64 }, client))
  agent.destroy()
  return failed
}

testEachVersion(t, 'by default, failed requests are recorded', async (t, version) => {
  const proxy = await DrivenProxy.create(t, version)
  const task = await startTask(t, 'web', 'one')
  const routes = [
    WEB,
    routeEntry('web', { host: 'private.test', allowHttp: true, allow: ['10.0.0.0/8'] }),
    routeEntry('web', { host: 'secure.test' }),
    routeEntry('web', { host: 'old.test', allowHttp: true, redirectHost: 'web.test' }),
    routeEntry('web', { host: 'closed.test', allowHttp: true, closed: 'a reason' }),
  ]
  const state = { routes, certificates, endpoints: [task.endpoint] }
  await proxy.apply(state)
  for (const path of ['/', HEALTH_PATH, '/500', '/reset'])
    await post(proxy, 'WEB.test:80', { path })
  for (const name of ['private', 'secure', 'old', 'closed'])
    await post(proxy, `${name}.test`, { path: '/a?token=secret' })
  await post(proxy, 'a "b\té', { path: '/x' })
  const lines = await storedUpTo(proxy, '/end')
  t.strictSame(
    lines
      .map(it => [it.status, it.method, it.path, it.taskId, it.routeId, it.stack].join('|'))
      .slice(0, 4),
    [
      '500|POST|/500|one|web.test|shop',
      '502|POST|/reset|one|web.test|shop',
      '403|POST|/a||private.test|',
      '503|POST|/a||closed.test|',
    ],
  )
  t.match(lines[0], { host: /^web\.test$/, client: /^127\./ })
  t.match(lines.slice(4), { length: 1, 0: { status: 400, routeId: /^$/, text: /^[ -~]+$/ } })

  const moved = routeEntry('other', { host: 'web.test', allowHttp: true, closed: 'a reason' })
  await proxy.apply({ ...state, routes: [{ ...moved, stack: 'blog' }] })
  await post(proxy, 'web.test')
  t.match((await storedUpTo(proxy, '/moved')).at(-1), { routeId: 'web.test', stack: 'blog' })

  await proxy.apply({ ...state, frame: { accessLog: 'off' } })
  t.equal(await post(proxy, 'web.test', { path: '/500' }), '500')
  t.notMatch(await proxy.command('show events requests'), '/500')
  t.strictSame(proxy.warnings(), [])
})

testEachVersion(t, 'by default, slow requests are recorded, but no streams', async (t, version) => {
  const proxy = await DrivenProxy.create(t, version)
  const afterDelay = (respond: () => void): void => void setTimeout(respond, 1_200)
  const server = createServer(({ url }, response) => {
    if (url?.endsWith('events')) response.setHeader('content-type', 'text/event-stream')
    if (url?.startsWith('/open')) response.flushHeaders()
    if (url === '/prompt') response.end()
    else afterDelay(() => response.end())
  })
  const sockets = new WebSocketServer({ noServer: true })
  server.on('upgrade', (request, socket, head) =>
    afterDelay(() => sockets.handleUpgrade(request, socket, head, client => client.close())),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  await proxy.apply({ routes: [WEB], endpoints: [endpointEntry('web', port, { taskId: 'one' })] })
  const paths = ['/prompt', '/late', '/late-events', '/open-download', '/open-events']
  const [isOpen, ...results] = await Promise.all([
    openWebSocket(t, proxy, 'web.test'),
    ...paths.map(path => post(proxy, 'web.test', { path })),
  ])
  t.strictSame([await isOpen(), ...new Set(results)], [false, '200 '])
  const lines = await storedUpTo(proxy, '/end')
  t.strictSame(
    lines.map(line => [line.path, line.status, line.taskId, isSlowRequest(line)]),
    [['/late', 200, 'one', true]],
  )
  t.strictSame(proxy.warnings(), [])
})

testEachVersion(t, 'every request is recorded once', async (t, version) => {
  const proxy = await DrivenProxy.create(t, version)
  const task = await startTask(t, 'web', 'one')
  let state: ProxyStateParts = {
    routes: [WEB],
    endpoints: [task.endpoint],
    frame: { accessLog: 'all' },
  }
  const reload = (stamp: string): Promise<void> => {
    proxy.binaryStamp = stamp
    proxy.clock.skip(RELOAD_INTERVAL_MS)
    return proxy.apply(state)
  }
  const restart = async (meanwhile: () => Promise<unknown>): Promise<void> => {
    await proxy.proxy.stop()
    await proxy.archive.stop()
    await meanwhile()
    proxy.startAgent()
    await proxy.apply(state)
  }
  const untilOneWorker = (): Promise<void> =>
    proxy.afterChecks(
      'the old worker to exit',
      async () => !/# old workers\n\d/.test(await proxy.command('show proc', MASTER_SOCKET)),
    )
  const untilOldWorkersArchived = async (): Promise<void> => {
    const pid = String(await proxy.workerPid())
    const listed = (): Promise<string> => readFile(workersFile(proxy.dir), 'utf8').catch(() => '')
    await proxy.afterChecks('the old workers', async () => (await listed()) === pid)
  }
  const untilLosses = (count: number): Promise<void> =>
    proxy.afterChecks(`${count} losses`, async () => (await stored(proxy, true)).length === count)
  await proxy.apply(state)
  let load = send(t, proxy, 6_000, '/', '200 one')
  await reload('second')
  t.equal(await load, 0)
  await untilOldWorkersArchived()
  load = send(t, proxy, 3_000, '/', '200 one')
  await restart(async () => undefined)
  t.equal(await load, 0)
  await restart(async () => t.equal(await send(t, proxy, 1_000, '/', '200 one'), 0))

  await openWebSocket(t, proxy, 'web.test')
  await reload('third')
  await task.exit()
  await untilOldWorkersArchived()
  const lines = await storedUpTo(proxy, '/end')
  t.equal(lines.length, 10_001)
  t.strictSame([...new Set(lines.map(it => `${it.status} ${it.taskId}`))], ['200 one', '101 one'])
  t.strictSame(await stored(proxy, true), [])

  const replaceBusyWorker = async (name: string): Promise<TestTask> => {
    const busy = await startTask(t, 'web', name)
    state = { ...state, endpoints: [busy.endpoint] }
    await proxy.apply(state)
    await openWebSocket(t, proxy, 'web.test')
    await reload(name)
    return busy
  }
  // A replaced worker that exits while the agent is stopped takes its last requests with it.
  const two = await replaceBusyWorker('two')
  await restart(() => two.exit().then(untilOneWorker))
  await untilLosses(1)
  await untilOldWorkersArchived()
  // So does one that outlives the agent. This is reported at the restart, and again at its exit.
  const three = await replaceBusyWorker('three')
  await restart(async () => undefined)
  await untilLosses(2)
  await proxy.afterChecks('both workers', async () =>
    (await readFile(workersFile(proxy.dir), 'utf8')).startsWith(`${await proxy.workerPid()},`),
  )
  await three.exit()
  await untilLosses(3)
  t.strictSame(proxy.warnings(), [])
})

testEachVersion(t, 'a request held across a reload is recorded once', async (t, version) => {
  const proxy = await DrivenProxy.create(t, version)
  const { endpoint } = await startTask(t, 'web', 'one')
  const state = { routes: [WEB], frame: { accessLog: 'all' } }
  const starting = [endpointEntry('web', 1, { state: EndpointState.ENDPOINT_STARTING, weight: 1 })]
  await proxy.apply({ ...state, endpoints: starting })
  const held = post(proxy, 'web.test')
  await proxy.afterChecks(
    'a held request',
    async () => (await proxy.ask(['web'])).counters[0]?.total?.inFlight === 1,
  )
  proxy.binaryStamp = 'upgraded'
  proxy.clock.skip(RELOAD_INTERVAL_MS)
  await proxy.apply({ ...state, endpoints: [endpoint] })
  t.equal(await held, '200 one')
  await proxy.afterChecks(
    'the old worker to exit',
    async () => !/# old workers\n\d/.test(await proxy.command('show proc', MASTER_SOCKET)),
  )
  t.match(await storedUpTo(proxy, '/end'), { length: 1, 0: { status: 200, taskId: 'one' } })
})

testEachVersion(t, 'a reader that is absent or stalled loses only lines', async (t, version) => {
  const proxy = await DrivenProxy.create(t, version)
  // A long path in the route and in the requests fills the ring with about 1,000 requests.
  const path = `/${'a'.repeat(1_500)}`
  const state = {
    routes: [routeEntry('web', { host: 'web.test', path, allowHttp: true, closed: 'x' })],
  }
  await proxy.apply(state)
  const resume = proxy.stallReaders()
  await post(proxy, 'web.test')
  t.equal(await send(t, proxy, 1_500, path, '503'), 0)
  resume()
  await proxy.afterChecks('the loss', async () => {
    await post(proxy, 'unknown.test')
    return (await stored(proxy, true)).length > 0
  })
  const kept = (await storedUpTo(proxy, '/end')).filter(it => it.status === 503).length
  const lost = (await stored(proxy, true)).reduce((sum, { text }) => sum + Number(text), 0)
  t.ok(kept < 1_500 && kept + lost >= 1_500, `${kept} requests are kept and ${lost} are reported`)

  await proxy.proxy.stop()
  await proxy.archive.stop()
  t.equal(await send(t, proxy, 1_500, path, '503'), 0)
  proxy.startAgent()
  await proxy.apply(state)
  await storedUpTo(proxy, '/again')
  t.equal((await stored(proxy, true)).at(-1)?.text, '0', 'an unknown number was overwritten')
})
