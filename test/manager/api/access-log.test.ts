// Goal: ReadAccessLog merges the nodes' requests in time order, filters them, shows a limited role
// only its own stacks' requests, follows without gaps or repeats, and reports what is missing.
// Method: the real handler and the agents' real query code, with an archive on disk for each node.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { LogArchive } from '../../../agent/logs/archive.ts'
import { originOf, parseOrigin } from '../../../agent/proxy/haproxy/plan/access-log.ts'
import { RequestLog } from '../../../agent/proxy/request-log.ts'
import { serveRequests } from '../../../agent/proxy/serve-requests.ts'
import { OutletQueue } from '../../../daemon/api/docker/swarm/outlet-queue.ts'
import { admitProxySettings } from '../../../manager/api/cluster/proxy-settings.ts'
import { readAccessLog } from '../../../manager/api/route/access-log.ts'
import type { OpenStream } from '../../../manager/nodes/dispatcher/streams.ts'
import { resolveRoutes } from '../../../manager/routes/entries.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { type AccessLogMessage, NodeState, type StreamFrame, v1 } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemLargeFiles } from '../../../runtime/large-files.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { aService, aWorld } from '../world.ts'
import { aTask, caller } from './fixture.ts'

type Request = InitOf<typeof v1.ReadAccessLogRequest>
const SHOP = { stack: 'shop', routeId: 'site.test' }
const BLOG = { stack: 'blog', routeId: 'site.test/blog' }
const UNMATCHED = { stack: '', routeId: '' }
/** Shortens the pause between the rounds of a follower. */
const clock: Clock = {
  now: () => systemClock.now(),
  monotonic: () => systemClock.monotonic(),
  after: (ms, fire) => systemClock.after(ms === 1_000 ? 10 : ms, fire),
}

async function aCluster(t: Test) {
  const w = await aWorld(t, ['n1', 'n2'])
  await w.create({
    ...aService('web', { routes: [{ host: 'site.test', path: '/' }] }),
    owner: 'shop',
  })
  const root = mkdtempSync(join(tmpdir(), 'skein-requests-'))
  const context = { clock, random: systemRandom, log: new MemoryLog() }
  const [first, second] = ['n1', 'n2'].map(
    id =>
      new LogArchive({
        ...context,
        fs: systemFs,
        largeFiles: systemLargeFiles,
        directory: join(root, id),
        retentionMs: 3_600_000,
        maxBytes: 2 ** 26,
        isUnderPressure: () => false,
      }),
  ) as [LogArchive, LogArchive]
  t.teardown(async () => {
    await Promise.all([first.stop(), second.stop()])
    rmSync(root, { recursive: true })
  })
  const archiveOf = (nodeId: string): LogArchive => (nodeId === 'n1' ? first : second)
  const openStream: OpenStream = async (nodeId, request) => {
    const [agent, leader] = duplexPair<StreamFrame, StreamFrame>()
    if (request.kind === 'accessLog')
      void serveRequests(request, request.accessLog, agent, { clock, archive: archiveOf(nodeId) })
    return leader
  }
  let timeUs = (clock.now() - 60_000) * 1_000
  const record = (
    nodeId: string,
    origin: typeof SHOP & { taskId?: string; stackCreatedAtMs?: number },
    url: string,
    status = 500,
    durationMs = 7,
  ): void => {
    const [host = '', path = ''] = url.split(/(?=\/)(.*)/)
    const request = { client: '192.0.2.1', method: 'GET', bytes: 5, durationMs, taskId: '' }
    const log = new RequestLog(archiveOf(nodeId), clock)
    log.append(origin, (timeUs += 1_500), { ...request, ...origin, host, path, status })
  }
  const open = (request: Request, who: Caller = caller): OutletQueue<AccessLogMessage> => {
    const queue = new OutletQueue<AccessLogMessage>()
    const deps = { ...w.deps, clock, nodeId: () => 'n1', openStream }
    readAccessLog(deps, make(v1.ReadAccessLogRequest, request), queue, who)
    return queue
  }
  const read = async (request: Request, who?: Caller) => {
    const messages: AccessLogMessage[] = []
    for await (const message of open(request, who)) messages.push(message)
    const entries = messages.flatMap(message => message.entries)
    const notes = messages.flatMap(({ warning, notice }) => warning || notice || [])
    return { entries, paths: entries.map(({ path }) => path), notes }
  }
  const setNode = (id: string, state: NodeState): Promise<unknown> =>
    w.store.update(tx => {
      const node = tx.resolve('node', id)
      tx.update('node', make(v1.Node, { ...node, status: { ...node.status, state } }))
    })
  for (const id of ['n1', 'n2']) await setNode(id, NodeState.NODE_READY)
  return { w, record, open, read, setNode, second }
}

t.test('merges the nodes in time order, and filters before the tail', async t => {
  const { record, read } = await aCluster(t)
  record('n2', SHOP, 'site.test/1', 503)
  record('n1', BLOG, 'site.test/blog/2', 404)
  record('n2', { stack: 'shop', routeId: '*.site.test' }, 'a.site.test/3')
  record('n1', SHOP, 'site.test/blogger')
  record('n2', UNMATCHED, 'other.test/5 \u001b', 404)
  const all = await read({})
  t.same(all.paths, ['/1', '/blog/2', '/3', '/blogger', '/5%20%1B'])
  t.has(all.entries[0], { node: 'n2', client: '192.0.2.1', status: 503, bytes: 5, durationMs: 7 })
  t.match(all.notes, { length: 1, 0: /successful requests are not being recorded/ })
  const paths = async (request: Request): Promise<string[]> => (await read(request)).paths
  t.same(await paths({ address: ' https://SITE.test \n' }), ['/1', '/blog/2', '/blogger'])
  t.same(await paths({ address: 'site.test/blog' }), ['/blog/2'])
  t.same(await paths({ address: 'a.site.test' }), ['/3'])
  t.same(await paths({ address: '*.site.test' }), ['/3'])
  t.same(await paths({ routeId: 'site.test' }), ['/1', '/blogger'])
  t.same(await paths({ statuses: ['5XX'], tail: 2 }), ['/3', '/blogger'])
  t.same(await paths({ statuses: ['503', '404'], address: 'site.test' }), ['/1', '/blog/2'])
  t.same(await paths({ grep: 'get /BLOG', tail: 1 }), ['/blogger'])
  t.same(await paths({ tail: 0 }), [])
  const [sinceMs = 0, untilMs = 0] = [all.entries[1]?.timeMs, all.entries[2]?.timeMs]
  t.same(await paths({ sinceMs, untilMs }), ['/blog/2', '/3'])
  t.match((await read({ address: 'typo.test' })).notes[0], 'no route currently matches typo.test')
  await t.rejects(read({ statuses: ['fail'] }), { code: 'InvalidArgument', message: /5xx/ })
  await t.rejects(read({ tail: 10_001 }), { code: 'InvalidArgument' })
})

t.test('lists the slow requests, once every node can select them', async t => {
  const { w, record, read } = await aCluster(t)
  record('n1', SHOP, 'site.test/slow', 200, 1_400)
  record('n2', SHOP, 'site.test/timeout', 504, 60_000)
  record('n1', SHOP, 'site.test/socket', 101, 90_000)
  record('n2', SHOP, 'site.test/failed', 500, 999)
  const { paths, notes } = await read({ slow: true })
  t.same([paths, notes], [['/slow', '/timeout'], []])
  t.same((await read({ slow: true, statuses: ['2xx'], tail: 1 })).paths, ['/slow'])
  await w.store.update(tx => {
    const node = tx.resolve('node', 'n2')
    const description = { ...node.description, skeinVersion: '0.6.0' }
    tx.update('node', make(v1.Node, { ...node, description }))
  })
  await t.rejects(read({ slow: true }), { code: 'FailedPrecondition', message: /skein upgrade/ })
})

t.test("a limited role reads only the requests that its stacks' routes received", async t => {
  const { w, record, read, second } = await aCluster(t)
  const [earlierMs, recreatedAtMs] = [clock.now() - 90_000, clock.now() - 80_000]
  record('n1', { ...SHOP, stack: 'blog', stackCreatedAtMs: earlierMs }, 'site.test/before-the-move')
  record('n1', SHOP, 'site.test/cart')
  record('n1', { ...BLOG, stackCreatedAtMs: recreatedAtMs }, 'site.test/blog')
  record('n1', UNMATCHED, 'site.test/unmatched', 400)
  new RequestLog(second, clock).lost(42)
  await w.store.update(tx => {
    const annotations = { name: 'blogger' }
    const role = (id: string, rights: string[], stacks: string[]): void =>
      tx.create('role', make(v1.Role, { id, spec: { annotations: { name: id }, rights, stacks } }))
    role('reader', ['logs'], ['bl*'])
    role('watcher', ['view'], ['*'])
    const spec = { annotations, roles: ['reader', 'watcher'] }
    tx.create('credential', make(v1.Credential, { id: 'c1', spec }))
  })
  const person = { credentialId: 'c1', name: 'blogger', via: 'cli' } as const
  const limited = await read({}, { ...caller, role: 'person', person })
  t.same(limited.paths, ['/before-the-move', '/blog'])
  t.match(limited.notes.at(-1), /^node n2: some requests before \S+ were not recorded/)
  const all = await read({})
  t.equal(all.paths.length, 4)
  t.match(all.notes.at(-1), /^node n2: 42 requests before/)
  const stack = {
    id: 's',
    spec: { annotations: { name: 'blog' } },
    recreatedAtMs,
  }
  w.clock.wrongMs = clock.now() - w.clock.now()
  await w.store.update(tx => {
    tx.create('stack', make(v1.Stack, stack))
    const spec = { annotations: { name: 'next' }, roles: ['reader', 'watcher'] }
    tx.create('credential', make(v1.Credential, { id: 'c2', spec }))
  })
  const newcomer = { ...person, credentialId: 'c2' }
  const reused = await read({}, { ...caller, role: 'person', person: newcomer })
  t.same(reused.paths, ['/blog'], 'a new token gets none of an earlier stack with the name')
})

t.test('reports a node that is down', async t => {
  const { record, read, setNode } = await aCluster(t)
  record('n1', SHOP, 'site.test/1')
  await setNode('n2', NodeState.DOWN)
  t.match(await read({}), {
    paths: ['/1'],
    notes: { 1: /to n2 are not included: the node is down/ },
  })
})

t.test('a follower gets each request once, also after resuming', async t => {
  const { record, open, setNode } = await aCluster(t)
  const paths: string[] = []
  /** Follows until the steps have run, each after the line that it is listed under. */
  const follow = async (request: Request, steps: Record<string, () => unknown>, last: string) => {
    for await (const { entries, resume } of open(request)) {
      for (const { path } of entries) paths.push(path)
      for (const { path } of entries) await steps[path]?.()
      if (paths.includes(last) && resume) return resume
    }
    throw new Error('the stream ended')
  }
  record('n1', SHOP, 'site.test/skipped')
  record('n2', SHOP, 'site.test/1')
  const resume = await follow(
    { follow: true, tail: 1 },
    {
      '/1': async () => {
        await setNode('n2', NodeState.DOWN)
        record('n2', SHOP, 'site.test/late')
        record('n1', SHOP, 'site.test/2')
      },
      '/2': () => setNode('n2', NodeState.NODE_READY),
    },
    '/late',
  )
  record('n2', SHOP, 'site.test/3')
  record('n1', SHOP, 'site.test/4')
  await follow(resume, {}, '/4')
  t.same(paths, ['/1', '/2', '/late', '/3', '/4'])
})

t.test('the mode is validated, and kept if a client omits it', async t => {
  const { w } = await aCluster(t)
  const admit = (accessLog: string): Promise<unknown> =>
    w.store.update(tx => {
      const proxy = admitProxySettings(tx, make(v1.ProxySettings, { accessLog }))
      const cluster = tx.cluster()
      tx.update('cluster', make(v1.Cluster, { ...cluster, spec: { ...cluster.spec, proxy } }))
    })
  await t.rejects(admit('some'), /must be all, errors or off/)
  await admit(' OFF\n')
  await admit('')
  t.equal(
    w.store.view(tx => tx.cluster().spec?.proxy?.accessLog),
    'off',
  )
})

t.test("a name's new owner gets no late requests of the earlier stack", async t => {
  const { w, record, read } = await aCluster(t)
  const origin = () =>
    parseOrigin(
      w.store
        .view(resolveRoutes)
        .map(({ entry }) => originOf(entry))
        .join(),
    )
  const earlier = origin()
  w.clock.advance(1_000)
  await w.store.update(tx => {
    const annotations = { name: 'shop' }
    tx.create('stack', make(v1.Stack, { id: 's', spec: { annotations } }))
    const spec = { annotations, rights: ['logs'], stacks: ['shop'] }
    tx.create('role', make(v1.Role, { id: 'r', spec }))
    tx.create(
      'credential',
      make(v1.Credential, { id: 'c', spec: { annotations, roles: ['shop'] } }),
    )
    tx.create('task', aTask('own', { serviceId: tx.resolve('service', 'web').id }))
  })
  record('n1', earlier, 'site.test/late')
  record('n1', origin(), 'site.test/1')
  // Recorded by 0.4, on a node that has since been upgraded.
  record('n2', { ...SHOP, taskId: 'gone' }, 'site.test/late')
  record('n2', { ...SHOP, taskId: 'own' }, 'site.test/2')
  const person = { credentialId: 'c', name: 'shop', via: 'cli' } as const
  const { paths, notes } = await read({}, { ...caller, role: 'person', person })
  t.same(paths, ['/1', '/2'])
  t.match(notes.at(-1), 'node n2 recorded before the upgrade')
  t.equal((await read({})).paths.length, 4)
})
