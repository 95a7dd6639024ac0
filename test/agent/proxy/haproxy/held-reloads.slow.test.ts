// Goal: a request that is held when HAProxy reloads reaches the task that becomes ready afterwards,
// once and unchanged.
// Method: real HAProxy on loopback. A new worker's pid shows that a reload happened.
import { once } from 'node:events'
import http from 'node:http'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { RELOAD_INTERVAL_MS } from '../../../../agent/proxy/haproxy/instance.ts'
import { make } from '../../../../proto/codec.ts'
import { EndpointState, RouteTls, v1, type WebRoute } from '../../../../proto/index.ts'
import { HAPROXY_VERSIONS } from '../../../lab/haproxy.ts'
import { endpointEntry, routeEntry } from '../states.ts'
import { DrivenProxy, PORTS } from './driven-proxy.ts'
import { listen } from './plan/fixture.ts'

const STARTING = { state: EndpointState.ENDPOINT_STARTING, weight: 1 }
const route = (owner: string, host: string, options: Partial<WebRoute> = {}) =>
  routeEntry(owner, { host, path: '/app', tls: RouteTls.TLS_OFF, ...options }, 'auth')
const ROUTES = [
  route('web', 'plain'),
  route('web', 'stripped', { stripPath: true }),
  route('ready', 'guarded', { forwardAuth: make(v1.ForwardAuth, { service: 'auth' }) }),
]
const CLIENT = '203.0.113.7'

for (const version of HAPROXY_VERSIONS)
  for (const isProxied of [false, true]) {
    const name = `${version}: held ${isProxied ? 'proxied' : 'direct'} requests survive a reload`
    await t.test(name, { timeout: 120_000 }, async t => {
      const proxy = await DrivenProxy.create(t, version)
      let served = 0
      const app = http.createServer((request, response) => {
        served++
        const { 'x-forwarded-for': chain, 'x-real-ip': client } = request.headers
        void text(request).then(body => response.end([request.url, chain, client, body].join('|')))
      })
      const auth = http.createServer((_, response) => response.end())
      const [port, authPort] = [await listen(t, app), await listen(t, auth)]
      const post = async (host: string, headers = {}): Promise<string> => {
        const target = { host: proxy.address, port: PORTS.httpPort, path: '/app/x', agent: false }
        const request = http.request({ ...target, method: 'POST', headers: { host, ...headers } })
        const [response] = (await once(request.end('body'), 'response')) as [http.IncomingMessage]
        const body = await text(response)
        return response.statusCode === 200 ? body : String(response.statusCode)
      }
      const postAll = (): Promise<string[]> =>
        Promise.all([
          post('plain'),
          ...ROUTES.map(({ route }) => post(route?.host ?? '', { 'x-forwarded-for': CLIENT })),
        ])
      const apply = (idleTimeoutMs: number, state = {}): Promise<unknown> =>
        proxy.apply({
          frame: { idleTimeoutMs, trustedProxies: isProxied ? ['127.0.0.0/8'] : [] },
          routes: ROUTES,
          endpoints: [
            endpointEntry('ready', port),
            endpointEntry('web', port, state),
            endpointEntry('auth', authPort, state),
          ],
        })
      const question = make(v1.ProxyQuestion, { counters: true, acrossReloads: true })
      const untilInFlight = (count: number): Promise<void> =>
        proxy.afterChecks(`${count} requests in flight`, async () => {
          const { counters } = await proxy.proxy.answer(question)
          return counters.reduce((sum, { total }) => sum + (total?.inFlight ?? 0), 0) === count
        })

      await apply(100_000, STARTING)
      const held = postAll()
      await untilInFlight(4)
      const pid = await proxy.workerPid()
      proxy.clock.skip(RELOAD_INTERVAL_MS)
      await apply(200_000, STARTING)
      t.not(await proxy.workerPid(), pid)
      await apply(200_000)
      const responses = await held
      t.equal(served, 4)
      t.match(responses, [/^\/app\/x\|.*\|body$/, /^\/app\/x\|/, /^\/x\|/, /^\/app\/x\|/])
      t.strictSame(responses, await postAll(), 'they look like requests that were not held')
      await untilInFlight(0)
      t.strictSame(proxy.warnings(), [])
    })
  }
