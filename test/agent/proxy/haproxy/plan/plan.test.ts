// Goal: ordinary changes need no reload, keep routes on their backends, and pass through no state
// in which a request reaches the wrong route.
// Method: compare successive plans, and look up requests in a model of HAProxy's prefix match.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { filesOf } from '../../../../../agent/proxy/haproxy/plan/files.ts'
import { planProxy } from '../../../../../agent/proxy/haproxy/plan/plan.ts'
import type { HaproxyHost, HaproxyPlan } from '../../../../../agent/proxy/haproxy/types.ts'
import { EndpointState, PathMatch, type RouteEntry } from '../../../../../proto/index.ts'
import { endpointEntry, proxyState, type ProxyStateParts, routeEntry } from '../../states.ts'

const HOST: HaproxyHost = { dir: '/run/proxy', version: [2, 6], hasIpv6: true }

function plan(parts: ProxyStateParts, previous?: HaproxyPlan): HaproxyPlan {
  return planProxy(proxyState(parts), HOST, previous)
}

function sites(count: number, first = 0): readonly RouteEntry[] {
  return Array.from({ length: count }, (_, index) =>
    routeEntry('web', { host: `s${first + index}.test` }),
  )
}

function backendOf({ backends }: HaproxyPlan, id: string): string | undefined {
  return [...backends].find(([, { routeId }]) => routeId === id)?.[0]
}

function routing({ maps }: HaproxyPlan): ReadonlyMap<string, string> {
  return maps.get('routes.map')?.entries ?? new Map()
}

t.test('routes, tasks, certificates and conditions are not in the configuration', async t => {
  const empty = plan({})
  const full = plan(
    {
      frame: {
        draining: true,
        trustedProxies: ['10.0.0.0/8'],
        challenges: [{ token: 'a', keyAuthorization: 'a.b' }],
      },
      routes: [...sites(100), routeEntry('web', { host: 'a.test', allow: ['10.0.0.0/8'] })],
      certificates: [{ name: '*.a.test', pem: 'PEM', fingerprint: '1' }],
      endpoints: [endpointEntry('web', 80)],
    },
    empty,
  )
  t.equal(full.config, empty.config)
  t.equal(full.staticFiles, empty.staticFiles)
  t.strictSame([...full.maps.keys()], [...empty.maps.keys()])
  t.equal([...full.maps.keys()].at(-1), 'routes.map')
  t.equal(filesOf(full).get('certificates.list'), '/run/proxy/wildcard-a.test.pem *.a.test\n')
  t.not(plan({ frame: { httpsPort: 8443 } }, empty).config, empty.config)
})

t.test('unchanged parts keep their identity', async t => {
  const routes = [routeEntry('web', { host: 'a.test' }), routeEntry('api', { host: 'b.test' })]
  const web = endpointEntry('web', 80)
  const before = plan({ routes, endpoints: [web, endpointEntry('api', 80)] })
  const draining = endpointEntry('api', 80, { state: EndpointState.ENDPOINT_DRAINING })
  const after = plan({ routes, endpoints: [web, draining] }, before)
  t.equal(after.maps, before.maps)
  t.equal(after.certificates, before.certificates)
  t.equal(after.backends.get('route0'), before.backends.get('route0'))
  const [name = ''] = before.backends.get('route1')?.servers.keys() ?? []
  t.has(after.backends.get('route1')?.servers.get(name), { taskId: 'api-80', isReady: false })
})

t.test('a freed backend is reused last, and backends only grow', async t => {
  const first = plan({ routes: sites(2) })
  const second = plan({ routes: sites(2, 1) }, first)
  t.strictSame(
    ['s1.test', 's2.test'].map(id => backendOf(second, id)),
    ['route1', 'route2'],
  )
  const full = plan({ routes: sites(128, 1) }, second)
  t.equal(full.config, first.config)
  t.equal(backendOf(full, 's128.test'), 'route0')
  const replaced = plan({ routes: sites(128, 2) }, full)
  t.equal(backendOf(replaced, 's129.test'), 'route128', 'not freed and taken in the same plan')
  t.equal(replaced.backends.size, 256)
  t.equal(plan({}, replaced).config, replaced.config)
})

t.test('a route moves to another backend when its owner changes', async t => {
  const before = plan({ routes: [routeEntry('old', { host: 'a.test' })] })
  const after = plan({ routes: [routeEntry('new', { host: 'a.test' })] }, before)
  t.strictSame(
    [before, after].map(it => backendOf(it, 'a.test')),
    ['route0', 'route1'],
  )
})

t.test('containers that share a route are all its servers', async t => {
  const routes = [{ ...routeEntry('one', { host: 'a.test' }), peerIds: ['two'] }]
  const endpoints = ['one', 'two', 'other'].map(id => endpointEntry(id, 80))
  const servers = plan({ routes, endpoints }).backends.get('route0')?.servers.values() ?? []
  t.strictSame(
    [...servers].map(({ taskId }) => taskId),
    ['one-80', 'two-80'],
  )
})

t.test('a route with an invalid option is closed', async t => {
  const forwardAuth = {
    service: 'auth',
    inStack: false,
    cookies: [],
    port: 80,
    path: '/',
    responseHeaders: [],
  }
  const invalid = [
    { allow: ['10.0.0.0/33'] },
    { allow: ['everyone'] },
    { requestHeaders: { a: 'b\r\nc: d' } },
    { responseHeaders: { 'content-length': '1' } },
    { redirectHost: 'a.test:x' },
    { stickyCookie: 'a;b' },
    { forwardAuth },
  ]
  for (const option of invalid) {
    const routes = [routeEntry('web', { host: 'a.test', allowHttp: true, ...option })]
    t.strictSame(
      [...routing(plan({ routes }))],
      [['a.test/2F', 'route0:serve:closed:-:-']],
      JSON.stringify(option),
    )
  }
})

t.test('during a change, a request matches its old route or its new route', async t => {
  const paths = ['/', '/a', '/a/', '/ab', '/a/b']
  const route = fc
    .record({
      host: fc.constantFrom('x.test', '*.test', '*'),
      path: fc.constantFrom(...paths),
      match: fc.constantFrom(
        PathMatch.MATCH_SEGMENTS,
        PathMatch.MATCH_EXACT,
        PathMatch.MATCH_CHARACTERS,
      ),
      allow: fc.subarray(['10.0.0.0/8']),
    })
    .map(fields => routeEntry('web', fields))
  const lookup = (entries: ReadonlyMap<string, string>, path: string): string | undefined => {
    for (const host of ['x.test', '*.test', '*']) {
      const request = `${host}/${Buffer.from(path).toString('hex').toUpperCase()}.`
      for (let key = request; key !== ''; key = key.slice(0, -1))
        if (entries.has(key)) return entries.get(key)
    }
    return undefined
  }
  const change = fc.property(fc.array(route), fc.array(route), (oldRoutes, newRoutes) => {
    const first = plan({ routes: oldRoutes })
    const [before, after] = [routing(first), routing(plan({ routes: newRoutes }, first))]
    const current = new Map(before)
    const check = (): void => {
      for (const path of [...paths, '/a/c', '/c'])
        assert.ok([lookup(before, path), lookup(after, path)].includes(lookup(current, path)), path)
    }
    for (const [key, record] of after) {
      current.set(key, record)
      check()
    }
    for (const key of [...before.keys()].toReversed()) {
      if (!after.has(key)) current.delete(key)
      check()
    }
  })
  await t.resolves(fc.assert(change))
})

t.test('a route that containers share has the servers of all of them', async t => {
  const entry = { ...routeEntry('one', { host: 'a.test' }), peerIds: ['two'] }
  const endpoints = ['one', 'two', 'other'].map((owner, at) => endpointEntry(owner, 81 + at))
  const shared = plan({ routes: [entry], endpoints })
  const servers = shared.backends.get(backendOf(shared, 'a.test') ?? '')?.servers.values() ?? []
  t.strictSame(
    [...servers].map(({ port }) => port),
    [81, 82],
  )
})

t.test('declines a chroot only on the versions that warn without one', async t => {
  const configFor = (minor: number): string =>
    planProxy(proxyState(), { dir: '/p', version: [3, minor], hasIpv6: false }, undefined).config
  t.match(configFor(4), /^ {2}chroot \/$/m)
  t.notMatch(configFor(3), 'chroot', 'these would make a system call that the unit forbids')
})

t.test('held requests stay on their backend while one container replaces another', async t => {
  const shared = (owner: string, ...peerIds: string[]) => [
    { ...routeEntry(owner, { host: 'a.test' }), peerIds },
  ]
  const state = EndpointState.ENDPOINT_STARTING
  const endpoints = [endpointEntry('new', 80, { state, weight: 1 })]
  const both = plan({ routes: shared('old', 'new'), endpoints })
  t.ok(both.maps.get('awaited.map')?.entries.has('route0'))
  t.equal(backendOf(plan({ routes: shared('new') }, both), 'a.test'), 'route0')
  const alone = plan({ routes: shared('old') })
  t.equal(backendOf(plan({ routes: shared('new', 'old') }, alone), 'a.test'), 'route0')
  const joined = plan({ routes: shared('old', 'new') }, alone)
  t.equal(backendOf(plan({ routes: shared('new') }, joined), 'a.test'), 'route0')
})
