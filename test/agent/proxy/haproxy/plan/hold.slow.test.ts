// Goal: requests wait for a task of their route or its auth service only if it is on its way.
// Method: run real HAProxy, and add servers only after the short wait of other routes has ended.
import { once } from 'node:events'
import http2 from 'node:http2'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { AUTH_SERVERS_MAP } from '../../../../../agent/proxy/haproxy/plan/names.ts'
import { authServersKey } from '../../../../../agent/proxy/haproxy/plan/policy.ts'
import { make } from '../../../../../proto/codec.ts'
import { EndpointState, RouteTls, v1 } from '../../../../../proto/index.ts'
import { until } from '../../../../support/cluster.ts'
import { echoApp, startProxy, testEachVersion } from './fixture.ts'
import { endpointEntry, routeEntry } from '../../states.ts'

const STARTING = { state: EndpointState.ENDPOINT_STARTING, weight: 1 }
const STOPPING = { state: EndpointState.ENDPOINT_UNREPLACED }

testEachVersion(t, 'holds requests until the replacement is ready', async (t, version) => {
  const [old, next] = [await echoApp(t, 'old'), await echoApp(t, 'new')]
  const apps = ['slow', 'closing', 'stalled', 'crashing']
  const forwardAuth = make(v1.ForwardAuth, { service: 'auth' })
  const tls = RouteTls.TLS_OFF
  const proxy = await startProxy(t, version, {
    routes: [
      ...apps.map(app => routeEntry(app, { host: `${app}.test`, tls })),
      ...apps.map(app => routeEntry('site', { host: `${app}.site.test`, tls, forwardAuth }, app)),
    ],
    endpoints: [
      ...apps.map(app =>
        endpointEntry(app, next, { ...STARTING, weight: Number(app !== 'crashing') }),
      ),
      // The application listens only on 127.0.0.1.
      endpointEntry('closing', old, { ...STOPPING, address: '127.0.0.2' }),
      endpointEntry('stalled', old, STOPPING),
      endpointEntry('site', await echoApp(t, 'site')),
    ],
  })
  const held = Promise.all([
    proxy.reach('http://slow.test', { method: 'POST', body: 'x' }),
    proxy.reach('http://closing.test'),
  ])
  const guarded = Promise.all(
    apps.map(app => proxy.reach(`http://${app}.site.test`, { method: 'POST', body: 'x' })),
  )
  const crashing = proxy.get('http://crashing.test')
  t.equal(await proxy.reach('http://stalled.test'), 'old')
  t.equal((await crashing).status, 503)
  await sleep(4_000)
  // Each request waits only for the backend of its method.
  for (const server of ['route0.unsafe/new', 'route1/new'])
    await proxy.command(`add server ${server} 127.0.0.1:${next}; set server ${server} state ready`)
  t.strictSame(await held, ['new', 'new'])
  for (const app of ['slow', 'closing'])
    await proxy.command(
      `add map ${proxy.dir}/${AUTH_SERVERS_MAP} ${authServersKey(app, 0)} 127.0.0.1:${next}`,
    )
  t.strictSame(await guarded, ['site', 'site', 'site', 503])
  t.notMatch(proxy.output(), /Lua/)
})

testEachVersion(t, 'limits the held requests of all threads together', async (t, version) => {
  const proxy = await startProxy(t, version, {
    routes: [routeEntry('web', { host: 'web.test', tls: RouteTls.TLS_OFF })],
    endpoints: [endpointEntry('web', 1, STARTING)],
  })
  let rejected = 0
  for (let connection = 0; connection < 14; connection++) {
    const session = http2.connect(`http://127.0.0.1:${proxy.httpPort}`).on('error', () => {})
    t.teardown(() => session.destroy())
    await once(session, 'remoteSettings')
    for (let index = 0; index < 100; index++)
      session
        .request({ ':authority': 'web.test' })
        .on('response', () => rejected++)
        .on('error', () => {})
    await sleep(50)
  }
  await until(
    async () => rejected >= 200,
    15_000,
    () => `${rejected} rejected`,
  )
  t.ok(rejected <= 500, `rejects ${rejected} of 1,400`)
})
