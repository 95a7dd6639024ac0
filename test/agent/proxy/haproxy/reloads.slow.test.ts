// Goal: HAProxy is reloaded only when necessary, a reload loses no request and no count, and a
// reload that fails leaves a proxy that still follows its tasks.
// Method: real HAProxy 2.6 and 3.0 on loopback. A new worker's pid shows that a reload happened.
import { once } from 'node:events'
import { createServer } from 'node:net'
import t from 'tap'
import { RELOAD_INTERVAL_MS } from '../../../../agent/proxy/haproxy/instance.ts'
import { HAPROXY_VERSIONS } from '../../../lab/haproxy.ts'
import { certificateEntry, routeEntry } from '../states.ts'
import { DrivenProxy, PORTS } from './driven-proxy.ts'
import { Load, openWebSocket, post, secureAgent, startTask } from './traffic.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'

t.setTimeout(300_000)
const OPTIONS = { timeout: 120_000 }
const WEB = routeEntry('web', { host: 'web.test', allowHttp: true })
const SITE = { routes: [WEB], certificates: [await certificateEntry('web.test')] }

for (const version of HAPROXY_VERSIONS) {
  await t.test(`${version}: reloads lose no request`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const [first, second] = [await startTask(t, 'web', 'one'), await startTask(t, 'web', 'two')]
    const state = { ...SITE, endpoints: [first.endpoint] }
    await proxy.apply(state)
    const idle = secureAgent(t, true)
    t.equal(await post(proxy, 'web.test', { agent: idle }), '200 one')
    const isOpen = await openWebSocket(t, proxy, 'web.test')
    const load = new Load(t, proxy, 'web.test')
    const spareless = Array.from({ length: 200 }, (_, n) => routeEntry('x', { host: `${n}.test` }))
    const changes = {
      'a setting': () => proxy.apply({ ...state, frame: { idleTimeoutMs: 300_000 } }),
      'more routes than backends': () => proxy.apply({ ...state, routes: [WEB, ...spareless] }),
      'a new binary': () => {
        proxy.binaryStamp = 'upgraded'
        return proxy.apply(state)
      },
    }
    for (const [cause, change] of Object.entries(changes)) {
      const pid = await proxy.workerPid()
      proxy.clock.skip(RELOAD_INTERVAL_MS)
      await change()
      t.not(await proxy.workerPid(), pid, `${cause} causes a reload`)
      await proxy.until('the requests in flight', load.drained())
    }
    await load.stop()
    t.strictSame(load.failures, [])
    t.ok(await isOpen())
    const question = make(v1.ProxyQuestion, { counters: true, acrossReloads: true })
    await proxy.until(
      'the WebSocket of the first worker to be the only request in flight',
      async () => {
        const { counters } = await proxy.proxy.answer(question)
        return counters.find(({ routeId }) => routeId === WEB.id)?.total?.inFlight === 1
      },
    )
    await proxy.apply({ ...SITE, endpoints: [second.endpoint] })
    t.equal(await post(proxy, 'web.test', { agent: idle }), '200 two', 'an old connection follows')
    t.strictSame(proxy.warnings(), [])
  })

  await t.test(`${version}: a port that is in use`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const [first, second] = [await startTask(t, 'web', 'one'), await startTask(t, 'web', 'two')]
    const port = PORTS.httpPort + 1
    const holder = createServer().listen(port, proxy.address)
    t.teardown(() => holder.close())
    await once(holder, 'listening')
    await proxy.apply({ ...SITE, endpoints: [first.endpoint], frame: { httpPort: port } })
    t.match(proxy.proxy.condition(), { running: false, problem: /port 18481 is in use/ })
    t.match(await proxy.ask(), { routeIds: { length: 0 } })

    await proxy.apply({ ...SITE, endpoints: [first.endpoint] })
    t.match(proxy.proxy.condition(), { running: true, problem: /^$/ })
    await proxy.apply({ ...SITE, endpoints: [second.endpoint], frame: { httpPort: port } })
    t.match(proxy.proxy.condition(), { running: true, problem: /previous conf.*18481 is in use/ })
    t.equal(await post(proxy, 'web.test'), '200 two', 'the old worker still follows the tasks')

    holder.close()
    proxy.clock.skip(30_000)
    await proxy.afterChecks('the reload', () => proxy.proxy.condition()?.problem === '')
    t.equal(await post(proxy, 'web.test', { port }), '200 two')
  })

  await t.test(`${version}: counters outlive workers and servers`, OPTIONS, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const [good, bad] = [await startTask(t, 'web', 'good'), await startTask(t, 'web', 'bad')]
    const counted = async (routeId: string, requests: number): Promise<unknown> => {
      const read = async () =>
        (await proxy.ask(['web'])).counters.find(it => it.routeId === routeId)
      await proxy.until('the counters', async () => {
        const total = (await read())?.total
        return total && total.requests >= requests && total.inFlight === 0
      })
      const { total, tasks = [] } = (await read()) ?? {}
      const rows = [{ taskId: 'total', counters: total }, ...tasks]
      return rows.map(({ taskId, counters: it }) =>
        [taskId, it?.requests, it?.status_5xx].join(' '),
      )
    }
    await proxy.apply({ ...SITE, endpoints: [bad.endpoint] })
    const statuses = []
    for (const path of ['/reset', '/close', '/500'])
      statuses.push(await post(proxy, 'web.test', { path }))
    await bad.exit()
    statuses.push(await post(proxy, 'web.test'))
    t.strictSame(statuses, ['502', '200 bad', '500', '503'])

    await proxy.apply({ ...SITE, endpoints: [good.endpoint] })
    await proxy.untilServers(1)
    await post(proxy, 'web.test')
    t.strictSame(await counted(WEB.id, 5), ['total 5 3', 'bad 4 3', 'good 1 0'])
    await post(proxy, 'web.test')
    await proxy.until('HAProxy to count the request', async () =>
      /^route0.unsafe,BACKEND,0,0,0,/m.test(await proxy.command('show stat route0.unsafe 2 -1')),
    )
    proxy.binaryStamp = 'upgraded'
    await proxy.apply({ ...SITE, endpoints: [good.endpoint] })
    await post(proxy, 'web.test')
    t.strictSame(await counted(WEB.id, 7), ['total 7 3', 'bad 4 3', 'good 3 0'])
    t.strictSame((await proxy.ask(['other'])).counters, [])
  })
}
