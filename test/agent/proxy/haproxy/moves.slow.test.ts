// Goal: a held request follows its route to another service of the stack, runs once, and gets only
// the rules of the service that it reaches.
// Method: real HAProxy on loopback. All routes move in one change while their requests are held.
import { once } from 'node:events'
import http from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { EndpointState, RouteTls, v1, type WebRoute } from '../../../../proto/index.ts'
import { HAPROXY_VERSIONS } from '../../../lab/haproxy.ts'
import { endpointEntry, routeEntry } from '../states.ts'
import { DrivenProxy, PORTS } from './driven-proxy.ts'
import { listen } from './plan/fixture.ts'

const STARTING = { state: EndpointState.ENDPOINT_STARTING, weight: 1 }
const ELSEWHERE = { allow: ['10.0.0.0/8'] }
const AUTH = { forwardAuth: make(v1.ForwardAuth, { service: 'auth', responseHeaders: ['x-user'] }) }
const REDIRECT = make(v1.PathRewrite, { prefix: '/app', target: '/other', status: 302 })

/** By host: the options before and after the move, and the response to POST /app/x. */
const MOVES: Record<string, readonly [Partial<WebRoute>, Partial<WebRoute>, string | number]> = {
  same: [{}, {}, '/app/x - body'],
  allowed: [{}, { allow: ['127.0.0.0/8'] }, '/app/x - body'],
  denied: [{}, ELSEWHERE, 403],
  closed: [{}, { closed: 'invalid' }, 503],
  insecure: [{}, { tls: RouteTls.TLS_AUTO }, 503],
  stripped: [{}, { stripPath: true }, '/x - body'],
  unstripped: [{ stripPath: true, requestHeaders: { 'x-user': 'old' } }, {}, '/app/x - body'],
  'auth-added': [{}, AUTH, '/app/x alice body'],
  'auth-kept': [AUTH, AUTH, '/app/x alice body'],
  'auth-removed': [AUTH, {}, '/app/x - body'],
  'other-stack': [{}, {}, 503],
}

for (const version of HAPROXY_VERSIONS)
  for (const isReady of [true, false]) {
    const name = `${version}: held requests follow a route to a ${isReady ? 'ready' : 'starting'} task`
    await t.test(name, { timeout: 120_000 }, async t => {
      const proxy = await DrivenProxy.create(t, version)
      const [served, authorized]: [string[], string[]] = [[], []]
      const app = http.createServer((request, response) => {
        served.push(request.headers.host ?? '')
        const user = String(request.headers['x-user'] ?? '-')
        void text(request).then(body => response.end(`${request.url} ${user} ${body}`))
      })
      const auth = http.createServer((request, response) => {
        authorized.push(String(request.headers['x-forwarded-host']))
        response.setHeader('x-user', 'alice').end()
      })
      const [port, authPort] = [await listen(t, app), await listen(t, auth)]
      const post = async (host: string): Promise<string | number | undefined> => {
        const target = { host: proxy.address, port: PORTS.httpPort, path: '/app/x', agent: false }
        const request = http.request({ ...target, method: 'POST', headers: { host } }).end('body')
        const [response] = (await once(request, 'response')) as [http.IncomingMessage]
        const body = await text(response)
        return response.statusCode === 200 ? body : response.statusCode
      }
      const route = (owner: string, host: string, options: Partial<WebRoute>) => ({
        ...routeEntry(owner, { host, path: '/app', tls: RouteTls.TLS_OFF, ...options }, 'auth'),
        stack: owner === 'new' && host === 'other-stack' ? 'other' : 'shop',
      })
      const moves = Object.entries(MOVES)
      const others = [endpointEntry('old', 1, STARTING), endpointEntry('auth', authPort)]
      // Held requests also match these routes, which have a ready task throughout.
      const roots = moves.map(([host]) => route('auth', host, { path: '/' }))
      await proxy.apply({
        routes: [
          ...roots,
          ...moves.map(([host, [before]]) => route('old', host, before)),
          route('old', 'private', ELSEWHERE),
          route('old', 'redirected', { rewrites: [REDIRECT] }),
        ],
        endpoints: others,
      })
      const held = Promise.all(moves.map(async ([host]) => [host, await post(host)]))
      const startMs = performance.now()
      t.strictSame([await post('private'), await post('redirected')], [403, 307])
      t.ok(performance.now() - startMs < 5_000, 'holds only requests that need a task')
      await proxy.until('the first authorizations', () => authorized.length === 2)
      const inFlight = async (): Promise<number> =>
        (await proxy.ask(['old', 'new'])).counters.reduce(
          (sum, { total }) => sum + (total?.inFlight ?? 0),
          0,
        )
      const untilInFlight = (count: number): Promise<void> =>
        proxy.afterChecks(`${count} requests in flight`, async () => (await inFlight()) === count)
      await untilInFlight(moves.length)

      const routes = [...roots, ...moves.map(([host, [, after]]) => route('new', host, after))]
      if (!isReady) {
        await proxy.apply({ routes, endpoints: [...others, endpointEntry('new', port, STARTING)] })
        // Longer than a request is held for a backend that expects no task.
        await sleep(6_000)
      }
      await proxy.apply({ routes, endpoints: [...others, endpointEntry('new', port)] })
      t.strictSame(
        Object.fromEntries(await held),
        Object.fromEntries(moves.map(([host, move]) => [host, move[2]])),
      )
      const expected = moves.filter(([, move]) => typeof move[2] === 'string').map(([host]) => host)
      t.strictSame(served.toSorted(), expected.toSorted())
      t.strictSame(authorized.toSorted(), ['auth-added', 'auth-kept', 'auth-removed'])
      await untilInFlight(0)
      t.strictSame(proxy.warnings(), [])
    })
  }

for (const version of HAPROXY_VERSIONS)
  await t.test(`${version}: a held request follows a recreated container`, async t => {
    const proxy = await DrivenProxy.create(t, version)
    const port = await listen(
      t,
      http.createServer((_, response) => response.end()),
    )
    // A container that belongs to no stack gives its route its own creation time.
    const routes = (owner: string, stackCreatedAtMs: number) => [
      { ...routeEntry(owner, { host: 'box', tls: RouteTls.TLS_OFF }), stackCreatedAtMs },
    ]
    const endpoints = [endpointEntry('old', 1, STARTING)]
    await proxy.apply({ routes: routes('old', 1), endpoints })
    const target = { host: proxy.address, port: PORTS.httpPort, agent: false }
    const held = once(http.get({ ...target, headers: { host: 'box' } }), 'response')
    await proxy.afterChecks(
      'a held request',
      async () => (await proxy.ask(['old'])).counters[0]?.total?.inFlight === 1,
    )
    await proxy.apply({ routes: routes('new', 2), endpoints: [endpointEntry('new', port)] })
    const [response] = (await held) as [http.IncomingMessage]
    t.equal(response.resume().statusCode, 200)
  })
