// Goal: a held request is served by whichever route of its stack matches it after a change.
// Method: real HAProxy on loopback. Hosts and paths change while a POST is held for each of them.
import { once } from 'node:events'
import http from 'node:http'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { EndpointState, RouteTls, type WebRoute } from '../../../../proto/index.ts'
import { HAPROXY_VERSIONS } from '../../../lab/haproxy.ts'
import { endpointEntry, routeEntry } from '../states.ts'
import { DrivenProxy, PORTS } from './driven-proxy.ts'
import { listen } from './plan/fixture.ts'

/** By domain: the route before and after, and the response to a POST to www.DOMAIN/app/x. */
const CHANGES: Record<string, readonly [Partial<WebRoute>, Partial<WebRoute>, string | number]> = {
  wider: [{ stripPath: true }, { path: '/' }, '/app/x body'],
  narrower: [{ path: '/' }, { stripPath: true }, '/x body'],
  wildcard: [{}, { host: '*.wildcard' }, '/app/x body'],
  exact: [{ host: '*.exact' }, {}, '/app/x body'],
  denied: [{}, { path: '/', allow: ['10.0.0.0/8'] }, 403],
  elsewhere: [{}, { path: '/other' }, 503],
  foreign: [{}, { path: '/' }, 503],
}

for (const version of HAPROXY_VERSIONS)
  await t.test(`${version}: held requests follow a changed host or path`, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const chains: string[] = []
    const app = http.createServer((request, response) => {
      chains.push(String(request.headers['x-forwarded-for']))
      void text(request).then(body => response.end(`${request.url} ${body}`))
    })
    const port = await listen(t, app)
    const post = async (domain: string): Promise<string | number | undefined> => {
      const headers = { host: `WWW.${domain}.:80` }
      const target = { host: proxy.address, port: PORTS.httpPort, path: '/app/x', headers }
      const request = http.request({ ...target, method: 'POST', agent: false }).end('body')
      const [response] = (await once(request, 'response')) as [http.IncomingMessage]
      const body = await text(response)
      return response.statusCode === 200 ? body : response.statusCode
    }
    const changes = Object.entries(CHANGES)
    const routes = (owner: string, side: 0 | 1) =>
      changes.map(([domain, change]) => {
        const route = { host: `www.${domain}`, path: '/app', tls: RouteTls.TLS_OFF }
        const stack = side === 1 && domain === 'foreign' ? 'other' : 'shop'
        return { ...routeEntry(owner, { ...route, ...change[side] }), stack }
      })
    const untilInFlight = (count: number): Promise<void> =>
      proxy.afterChecks(`${count} requests in flight`, async () => {
        const { counters } = await proxy.ask(['old', 'new'])
        return counters.reduce((sum, { total }) => sum + (total?.inFlight ?? 0), 0) === count
      })

    const starting = endpointEntry('old', 1, { state: EndpointState.ENDPOINT_STARTING, weight: 1 })
    await proxy.apply({ routes: routes('old', 0), endpoints: [starting] })
    const held = Promise.all(changes.map(async ([domain]) => [domain, await post(domain)]))
    await untilInFlight(changes.length)
    await proxy.apply({ routes: routes('new', 1), endpoints: [endpointEntry('new', port)] })

    t.strictSame(
      await held,
      changes.map(([domain, change]) => [domain, change[2]]),
    )
    t.strictSame(chains, Array(4).fill('127.0.0.1'), 'runs each once, with its client address')
    await untilInFlight(0)
    t.strictSame(proxy.warnings(), [])
  })
