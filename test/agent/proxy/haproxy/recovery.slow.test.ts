// Goal: traffic survives the agent, and the agent recovers HAProxy from crashes, hangs, manual
// changes and broken certificates.
// Method: real HAProxy 2.6 and 3.0 on loopback. The tests skip time instead of waiting for checks.
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { pairOf } from '../../../../agent/proxy/haproxy/plan/pairs.ts'
import { RESPONSE_TIMEOUT_MS } from '../../../../agent/proxy/haproxy/socket/connection.ts'
import { READ_BACK_MS } from '../../../../agent/proxy/haproxy/worker.ts'
import { EndpointState } from '../../../../proto/index.ts'
import { HAPROXY_VERSIONS } from '../../../lab/haproxy.ts'
import { certificateEntry, routeEntry } from '../states.ts'
import { DrivenProxy } from './driven-proxy.ts'
import { Load, openWebSocket, post, servedFingerprint, startTask } from './traffic.ts'

t.setTimeout(300_000)
const OPTIONS = { timeout: 120_000 }
const WEB = routeEntry('web', { host: 'web.test', allowHttp: true })
const CERTIFICATE = await certificateEntry('web.test')
const SITE = { routes: [WEB], certificates: [CERTIFICATE] }

function hasExited(pid: number): boolean {
  try {
    return /^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))
  } catch {
    return true
  }
}

for (const version of HAPROXY_VERSIONS) {
  await t.test(`${version}: a new agent takes over the running proxy`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const [first, second] = [await startTask(t, 'web', 'one'), await startTask(t, 'web', 'two')]
    // The route gets another backend than it would get in a fresh plan.
    await proxy.apply({ routes: [routeEntry('other', { host: 'other.test' })] })
    await proxy.apply({ ...SITE, endpoints: [first.endpoint] })
    const pid = await proxy.workerPid()
    const isOpen = await openWebSocket(t, proxy, 'web.test')
    const load = new Load(t, proxy, 'web.test')
    await proxy.proxy.stop()
    await proxy.until('requests without an agent', load.drained())

    proxy.written.length = 0
    proxy.startAgent()
    await proxy.until('the first check', () => proxy.proxy.condition()?.running)
    await proxy.apply({ ...SITE, endpoints: [first.endpoint] })
    t.strictSame(proxy.written, [], 'the same state changes no file')
    await proxy.apply({ ...SITE, endpoints: [second.endpoint] })
    t.equal(await post(proxy, 'web.test'), '200 two')
    await load.stop()
    t.strictSame(load.failures, [])
    t.ok(await isOpen())
    t.equal(await proxy.workerPid(), pid, 'no reload')
    t.notMatch(readFileSync(join(proxy.dir, 'layout.json'), 'utf8'), /PRIVATE KEY/)

    await proxy.proxy.stop()
    await proxy.crash()
    proxy.startAgent()
    await proxy.until('a start without a state', () => proxy.proxy.condition()?.running)
    t.equal(await post(proxy, 'web.test'), '200 two', 'a dead proxy starts from its files')

    await proxy.apply({ frame: { serves: false } })
    t.equal(proxy.proxy.condition(), null)
    t.strictSame(readdirSync(proxy.dir), [])
    await proxy.until('the port', async () => (await post(proxy, 'web.test')) === 'ECONNREFUSED')
  })

  await t.test(`${version}: an agent without routes avoids lost tasks`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const { endpoint } = await startTask(t, 'web', 'one')
    const far = { ...endpoint, taskId: 'far', address: proxy.address }
    const isAvoided = async (): Promise<boolean> =>
      (await proxy.command('show servers state')).includes(` ${far.address} 0 1 `)
    await proxy.apply({ ...SITE, endpoints: [endpoint, far] })
    await proxy.proxy.stop()
    proxy.startAgent().steer([endpoint, { ...far, state: EndpointState.ENDPOINT_UNCONFIRMED }])
    await proxy.until('maintenance mode', isAvoided)
    t.equal(await post(proxy, 'web.test'), '200 one')
    await proxy.apply({ ...SITE, endpoints: [endpoint, far] })
    t.equal(await isAvoided(), false)
  })

  await t.test(`${version}: drift and crashes are repaired`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const state = { ...SITE, endpoints: [(await startTask(t, 'web', 'one')).endpoint] }
    await proxy.apply(state)
    const pid = await proxy.workerPid()
    const [map, pem] = [join(proxy.dir, 'routes.map'), join(proxy.dir, 'site-web.test.pem')]
    const server = /route0 \d+ (\S+)/.exec(await proxy.command('show servers state'))?.[1]
    const other = await certificateEntry('web.test')
    for (const damage of [
      `clear map ${map}`,
      ...pairOf('route0').flatMap(backend => [
        `set server ${backend}/${server} addr 127.0.0.1 port 1`,
        `set server ${backend}/${server} state drain`,
      ]),
      'add server route0/stray 127.0.0.1:1; set server route0/stray state ready',
      'add server route0.unsafe/odd 127.0.0.1:1; set server route0.unsafe/odd state ready',
      `set ssl cert ${pem} <<\n${other.pem}`,
      `commit ssl cert ${pem}`,
    ])
      await proxy.command(damage)
    rmSync(map)
    t.equal(await post(proxy, 'web.test'), '404')
    t.equal(await servedFingerprint(proxy, 'web.test'), other.fingerprint)
    proxy.clock.skip(READ_BACK_MS)
    await proxy.afterChecks('the repair', () => existsSync(map))
    await proxy.untilServers(1)
    for (const method of ['GET', 'POST'])
      t.equal(await post(proxy, 'web.test', { method }), '200 one', method)
    t.equal(await servedFingerprint(proxy, 'web.test'), CERTIFICATE.fingerprint)
    t.equal(await proxy.workerPid(), pid, 'no reload')
    t.match(proxy.warnings(), [/^repairing HAProxy/])

    // No command can delete a key that contains the command separator.
    await proxy.command(`add map ${map} a\\;b c`)
    proxy.clock.skip(READ_BACK_MS)
    await proxy.afterChecks(
      'a reload',
      async () => ((await proxy.workerPid().catch(() => pid)) || pid) !== pid,
    )
    await proxy.apply(state)
    t.notMatch(await proxy.command(`show map ${map}`), 'a;b')

    process.kill(await proxy.workerPid(), 'SIGKILL')
    await proxy.afterChecks('a restart', async () => (await post(proxy, 'web.test')) === '200 one')
  })

  await t.test(`${version}: a broken certificate affects no other host`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const [valid, unrelated] = [await certificateEntry('x.test'), await certificateEntry('x.test')]
    const keyOf = (pem: string): string => pem.slice(pem.indexOf('-----BEGIN PRIVATE'))
    const wrongKey = { ...valid, pem: valid.pem.replace(keyOf(valid.pem), keyOf(unrelated.pem)) }
    const notPem = { ...valid, name: 'y.test', pem: '\n\nshutdown frontend web\n' }
    const fromWindows = {
      ...CERTIFICATE,
      pem: `# x\n\n${CERTIFICATE.pem}`.replaceAll('\n', '\r\n'),
    }

    await proxy.apply({ certificates: [wrongKey, notPem, fromWindows] })
    t.match(proxy.proxy.condition(), {
      running: true,
      problem: /certificate for [xy].test \(and 1/,
    })
    t.strictSame((await proxy.ask()).certificateFingerprints, [CERTIFICATE.fingerprint])
    t.equal(await servedFingerprint(proxy, 'web.test'), CERTIFICATE.fingerprint, 'at a start')

    await proxy.apply({ certificates: [unrelated, CERTIFICATE] })
    t.equal(proxy.proxy.condition()?.problem, '')
    const renewed = await certificateEntry('web.test')
    const assertServed = async (when: string): Promise<void> => {
      t.equal(await servedFingerprint(proxy, 'web.test'), renewed.fingerprint, when)
      t.equal(await servedFingerprint(proxy, 'x.test'), unrelated.fingerprint, 'the old one stays')
      t.match(proxy.proxy.condition(), {
        problem: /^HAProxy rejected the certificate for x.test: /,
      })
    }
    await proxy.apply({ certificates: [wrongKey, renewed] })
    await assertServed('through the socket')
    await proxy.apply({ certificates: [wrongKey, renewed], frame: { idleTimeoutMs: 1_000 } })
    await assertServed('after a reload')
    await t.resolves(proxy.process.check(join(proxy.dir, 'haproxy.cfg')), 'the files are valid')
  })
}

await t.test(
  'a hung proxy is reported, holds back revisions and is restarted',
  OPTIONS,
  async t => {
    const proxy = await DrivenProxy.create(t, '2.6')
    await proxy.apply(SITE)
    const pid = await proxy.workerPid()
    process.kill(pid, 'SIGSTOP')
    t.teardown(() => hasExited(pid) || process.kill(pid, 'SIGKILL'))
    const revision = proxy.update({
      ...SITE,
      endpoints: [(await startTask(t, 'web', 'one')).endpoint],
    })
    const expire = (ms: number) => () => proxy.clock.skip(ms, RESPONSE_TIMEOUT_MS)
    await proxy.until('the report', () => proxy.proxy.condition()?.running === false, expire(0))
    t.match(proxy.proxy.condition(), { problem: /^HAProxy did not respond on .* within 10 s$/ })
    t.equal(proxy.proxy.appliedRevision(), revision - 1)
    await proxy.until('the worker to exit', () => hasExited(pid), expire(1_000))
    await proxy.afterChecks(
      'the revision',
      async () => (await post(proxy, 'web.test')) === '200 one',
    )
    await proxy.until('the condition', () => proxy.proxy.condition()?.running)
    t.equal(proxy.proxy.appliedRevision(), revision)
  },
)

await t.test('without HAProxy, revisions advance and the condition says why', async t => {
  const proxy = new DrivenProxy(t, '/nonexistent/haproxy')
  await proxy.apply(SITE)
  t.match(proxy.proxy.condition(), { running: false, problem: /was not found/, next: /./ })
  t.match(await proxy.ask(), { routeIds: { length: 0 } })
})

await t.test('a node that serves no routes checks for HAProxy only once', async t => {
  const proxy = await DrivenProxy.create(t, '2.6')
  await proxy.until('the check', () => existsSync(proxy.dir))
  for (let round = 0; round < 3; round++) {
    await proxy.apply({ frame: { serves: false } })
    proxy.clock.skip(READ_BACK_MS)
  }
  await proxy.proxy.stop()
  t.equal(proxy.inspections, 1)
  t.equal(proxy.proxy.condition(), null)
  t.strictSame(proxy.written, [])
})
