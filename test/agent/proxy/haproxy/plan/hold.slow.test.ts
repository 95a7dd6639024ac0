// Goal: requests wait for a task that is on its way, and only for such a task.
// Method: run real HAProxy, and add servers only after the short wait of other routes has ended.
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { EndpointState, RouteTls } from '../../../../../proto/index.ts'
import { echoApp, startProxy, testEachVersion } from './fixture.ts'
import { endpointEntry, routeEntry } from '../../states.ts'

const STARTING = { state: EndpointState.ENDPOINT_STARTING, weight: 1 }
const STOPPING = { state: EndpointState.ENDPOINT_UNREPLACED }

testEachVersion(t, 'holds requests until the replacement is ready', async (t, version) => {
  const [old, next] = [await echoApp(t, 'old'), await echoApp(t, 'new')]
  const apps = ['slow', 'closing', 'stalled', 'crashing']
  const proxy = await startProxy(t, version, {
    routes: apps.map(app => routeEntry(app, { host: `${app}.test`, tls: RouteTls.TLS_OFF })),
    endpoints: [
      ...apps.map(app =>
        endpointEntry(app, next, { ...STARTING, weight: Number(app !== 'crashing') }),
      ),
      // The application listens only on 127.0.0.1.
      endpointEntry('closing', old, { ...STOPPING, address: '127.0.0.2' }),
      endpointEntry('stalled', old, STOPPING),
    ],
  })
  const held = Promise.all([
    proxy.reach('http://slow.test', { method: 'POST', body: 'x' }),
    proxy.reach('http://closing.test'),
  ])
  const crashing = proxy.get('http://crashing.test')
  t.equal(await proxy.reach('http://stalled.test'), 'old')
  t.equal((await crashing).status, 503)
  await sleep(4_000)
  for (const server of ['route0/new', 'route1/new'])
    await proxy.command(`add server ${server} 127.0.0.1:${next}; set server ${server} state ready`)
  t.strictSame(await held, ['new', 'new'])
})
