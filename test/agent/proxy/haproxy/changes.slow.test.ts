// Goal: changes reach a running HAProxy without a reload, a lost request or a closed WebSocket, and
// leave it in the same state as a fresh start from its files.
// Method: real HAProxy 2.6 and 3.0 on loopback, under load with requests that no client repeats.
import { readFileSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { EndpointState } from '../../../../proto/index.ts'
import { randomBelow, seededRandom } from '../../../../runtime/random.ts'
import { HAPROXY_VERSIONS } from '../../../lab/haproxy.ts'
import { certificateEntry, endpointEntry, type ProxyStateParts, routeEntry } from '../states.ts'
import { DrivenProxy } from './driven-proxy.ts'
import { Load, openWebSocket, post, servedFingerprint, startTask } from './traffic.ts'

t.setTimeout(300_000)
const OPTIONS = { timeout: 120_000 }
const HOSTS = ['a.test', 'b.test', 'c.test', '*.d.test']
const CERTIFICATES = await Promise.all([...HOSTS, ...HOSTS].map(host => certificateEntry(host)))

function* randomStates(seed: number, count: number): Generator<ProxyStateParts> {
  const random = seededRandom(seed)
  const flip = (): boolean => random.next() < 0.5
  const some = <T>(items: readonly T[]): T[] => items.filter(flip)
  const owners = ['web', 'api', 'blog']
  for (let step = 0; step < count; step++) {
    const places = some(HOSTS.flatMap(host => ['/', '/api'].map(path => ({ host, path }))))
    const routes = places.map(place =>
      routeEntry(owners[randomBelow(random, 3)] ?? '', {
        ...place,
        h2c: flip(),
        allowHttp: flip(),
        stripPath: flip(),
      }),
    )
    const endpoints = some([1, 2, 3, 4, 5, 6, 7, 8, 9]).map(port =>
      endpointEntry(owners[port % 3] ?? '', port, {
        state: flip() ? EndpointState.ENDPOINT_READY : EndpointState.ENDPOINT_DRAINING,
      }),
    )
    const frame = {
      draining: flip(),
      trustedProxies: some(['10.0.0.0/8', '10.1.0.0/16', 'fd00::/8']),
      challenges: some(['t1', 't2']).map(token => ({
        token,
        keyAuthorization: `${token}.${step}`,
      })),
    }
    yield { frame, routes, endpoints, certificates: some(CERTIFICATES) }
  }
}

/** Lists HAProxy's entries, servers and certificates, without using the code under test. */
async function contentsOf(proxy: DrivenProxy): Promise<readonly string[]> {
  const lines = async (command: string): Promise<string[]> =>
    (await proxy.command(command)).split('\n').filter(line => /^[^#]../.test(line))
  const contents = [
    ...(await lines(`show ssl crt-list ${proxy.dir}/certificates.list`)),
    ...(await lines('show servers state')).map(line => {
      const fields = line.split(' ')
      return [1, 3, 4, 5, 18].map(at => fields[at]).join(' ')
    }),
  ]
  for (const path of await lines('show ssl cert'))
    contents.push(`${path} ${/SHA1.*/.exec(await proxy.command(`show ssl cert ${path}`))?.[0]}`)
  for (const kind of ['map', 'acl'])
    for (const [, path] of (await proxy.command(`show ${kind}`)).matchAll(/^\d+ \((\/.*?)\)/gm))
      contents.push(
        ...(await lines(`show ${kind} ${path}`)).map(it => it.replace(/\S+/, `${path}`)),
      )
  return contents.toSorted()
}

for (const version of HAPROXY_VERSIONS) {
  await t.test(`${version}: random changes equal a fresh start`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    for (const seed of [1, 2]) {
      await proxy.apply({})
      const pid = await proxy.workerPid()
      for (const state of randomStates(seed, 15)) await proxy.apply(state)
      const config = readFileSync(join(proxy.dir, 'haproxy.cfg'), 'utf8')
      await proxy.untilServers((config.match(/ 127\.0\.0\.1:/g)?.length ?? 0) / 2)
      t.equal(await proxy.workerPid(), pid, 'no reload')
      await proxy.proxy.stop()
      const changed = await contentsOf(proxy)
      await proxy.crash()
      await proxy.process.start()
      t.ok(changed.length > 10)
      t.strictSame(changed, await contentsOf(proxy), `seed ${seed}`)
      proxy.startAgent()
    }
    t.strictSame(proxy.warnings(), [])
  })

  await t.test(`${version}: tasks, names and certificates change under load`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const web = routeEntry('web', { host: 'web.test', allowHttp: true })
    const first = await startTask(t, 'web', 'first')
    let certificates = [await certificateEntry('web.test')]
    await proxy.apply({ routes: [web], certificates, endpoints: [first.endpoint] })
    const pid = await proxy.workerPid()
    const isOpen = await openWebSocket(t, proxy, 'web.test')
    const load = new Load(t, proxy, 'web.test')
    const draining = { state: EndpointState.ENDPOINT_DRAINING }
    let current = first
    for (let round = 0; round < 5; round++) {
      const next = await startTask(t, 'web', `task${round}`)
      const host = `name${round}.test`
      const routes = [web, routeEntry('web', { host, allowHttp: true })]
      certificates = [await certificateEntry('web.test'), await certificateEntry(host)]
      const endpoints = [next.endpoint, { ...current.endpoint, ...draining }]
      await proxy.apply({ routes, certificates, endpoints })
      t.equal(await post(proxy, host), `200 task${round}`)
      t.equal(await post(proxy, `name${round - 1}.test`), '404')
      t.equal(await servedFingerprint(proxy, 'web.test'), certificates[0]?.fingerprint)
      t.equal(await servedFingerprint(proxy, `name${round - 1}.test`), '')
      await proxy.until('the requests in flight', load.drained())
      if (current !== first) await current.exit()
      current = next
    }
    await load.stop()
    t.strictSame(load.failures, [])
    t.ok(await isOpen(), 'the WebSocket stays on a task that has left the table')
    t.equal(await proxy.workerPid(), pid, 'no reload')

    await first.exit()
    await proxy.apply({ routes: [web], certificates, endpoints: [current.endpoint] })
    await proxy.untilServers(1)
    t.strictSame(proxy.warnings(), [])
    t.equal(statSync(join(proxy.dir, 'site-web.test.pem')).mode & 0o777, 0o600)
    t.throws(() => statSync(join(proxy.dir, 'site-name0.test.pem')), { code: 'ENOENT' })
  })

  await t.test(
    `${version}: serves the fallback until a name has a certificate`,
    OPTIONS,
    async t => {
      const proxy = await DrivenProxy.create(t, version)
      const routes = [routeEntry('web', { host: 'new.test' })]
      const [other, own] = [await certificateEntry('a.test'), await certificateEntry('new.test')]
      const first = await certificateEntry('fallback.skein.invalid')
      const renewed = await certificateEntry('fallback.skein.invalid')
      // The empty name stands for a client that sends no SNI.
      const served = (): Promise<string[]> =>
        Promise.all(['a.test', 'new.test', ''].map(name => servedFingerprint(proxy, name)))
      const expect = async (...entries: readonly { fingerprint: string }[]): Promise<void> => {
        const wanted = entries.map(({ fingerprint }) => fingerprint).join()
        await proxy.until('the certificates', async () => (await served()).join() === wanted)
      }
      await proxy.apply({ routes, certificates: [other] })
      t.strictSame(await served(), [other.fingerprint, '', ''])
      await proxy.apply({ routes, certificates: [other, first] })
      await expect(other, first, first)
      const pid = await proxy.workerPid()
      await proxy.apply({ routes, certificates: [other, renewed] })
      await expect(other, renewed, renewed)
      await proxy.apply({ routes, certificates: [own, renewed] })
      await expect(renewed, own, renewed)
      t.equal(await proxy.workerPid(), pid, 'no reload')
      t.strictSame(proxy.warnings(), [])

      await proxy.crash()
      await proxy.apply({ routes, certificates: [{ ...other, pem: 'broken' }, own, renewed] })
      await expect(renewed, own, renewed)
    },
  )

  await t.test(`${version}: a small change to 1,000 routes writes few files`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const routes = Array.from({ length: 1_000 }, (_, n) =>
      routeEntry(`s${n}`, { host: `s${n}.test`, allowHttp: true }),
    )
    const { endpoint } = await startTask(t, 'new', 'new')
    const endpoints = routes.map(({ ownerId }) => endpointEntry(ownerId, endpoint.exposedPort))
    const timed = async (what: string, parts: ProxyStateParts): Promise<void> => {
      const startMs = performance.now()
      await proxy.apply(parts)
      t.comment(`${what}: ${Math.round(performance.now() - startMs)} ms`)
    }
    await timed('start', { routes })
    const pid = await proxy.workerPid()
    await timed('add 1,000 servers', { routes, endpoints })
    proxy.written.length = 0
    routes.push(routeEntry('new', { host: 'new.test', allowHttp: true }))
    await timed('add a route', { routes, endpoints: [...endpoints, endpoint] })
    t.strictSame(
      proxy.written.map(path => basename(path)),
      ['haproxy.cfg', 'origins.map', 'routes.map', 'layout.json'],
    )
    t.equal(await post(proxy, 'new.test'), '200 new')
    t.equal(await post(proxy, 's999.test'), '200 new')
    t.match(await proxy.ask(), { routeIds: { length: 1_001 }, counters: { length: 1_001 } })
    await timed('remove all routes', {})
    t.equal(await post(proxy, 's999.test'), '404')
    t.equal(await proxy.workerPid(), pid, 'no reload')
    t.strictSame(proxy.warnings(), [])
  })
}
