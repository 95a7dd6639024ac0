// Goal: no text in a route table becomes syntax in HAProxy's files or socket commands, or affects
// another route.
// Method: plan random tables that admission would reject, check their alphabet, and start HAProxy
// 2.6 and 3.0 from them.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { planProxy } from '../../../../../agent/proxy/haproxy/plan/plan.ts'
import { RouteTls, type WebRoute } from '../../../../../proto/index.ts'
import { endpointEntry, proxyState, routeEntry } from '../../states.ts'
import { echoApp, startProxy, testEachVersion } from './fixture.ts'

const SYNTAX = [
  ';',
  ' ',
  '\t',
  '#',
  '"',
  "'",
  '\\',
  '$HOME',
  '%[src]',
  '%',
  '<<',
  ':',
  ',',
  ']]',
  'é',
  'a',
  '/',
  '*',
  '.',
]
const printable = fc.string({ unit: fc.constantFrom(...SYNTAX) })
const hostile = fc.oneof(
  fc.string({ unit: fc.constantFrom(...SYNTAX, '\n', '\r', '\0', '\nbackend x\n') }),
  fc.string({ unit: 'binary' }),
  printable.map(text => text.repeat(500)),
)
const orValid = (valid: string): fc.Arbitrary<string> => fc.oneof(fc.constant(valid), hostile)
const headers = fc.dictionary(orValid('x-a'), hostile, { maxKeys: 2 })
const options: fc.Arbitrary<Partial<WebRoute>> = fc.oneof(
  fc.record({ redirectHost: hostile }),
  fc.record({ requestHeaders: headers, responseHeaders: headers }),
  fc.record({ allow: fc.array(orValid('::/0'), { maxLength: 2 }) }),
  fc.record({ basicAuth: fc.record({ users: fc.array(hostile), realm: hostile }) }),
  fc.record({ stickyCookie: hostile, stripPath: fc.boolean() }),
  fc.record({
    forwardAuth: fc.record({
      service: hostile,
      inStack: fc.boolean(),
      cookies: fc.array(hostile, { maxLength: 2 }),
      port: fc.nat(),
      path: orValid('/'),
      responseHeaders: fc.array(hostile),
    }),
  }),
)
const route = fc
  .tuple(orValid('victim.test'), hostile, options, hostile)
  .map(([host, path, rest, authOwnerId]) =>
    routeEntry('other', { host, path: `/x${path}`, ...rest }, authOwnerId),
  )
const table = fc.record({
  frame: fc.record({
    trustedProxies: fc.array(hostile),
    challenges: fc.array(fc.record({ token: orValid('token'), keyAuthorization: hostile })),
  }),
  routes: fc.array(route),
  certificates: fc.array(fc.record({ name: hostile, pem: fc.constant(''), fingerprint: hostile })),
  endpoints: fc.array(
    fc
      .record({ taskId: hostile, address: orValid('127.0.0.1') })
      .map(fields => endpointEntry('other', 1, fields)),
  ),
})

t.test('plans contain only short words of a safe alphabet', async t => {
  const host = { dir: '/run/proxy', version: [2, 6], hasIpv6: false } as const
  const empty = planProxy(proxyState(), host, undefined)
  const isSafe = fc.property(table, parts => {
    const { config, maps, backends, certificates } = planProxy(proxyState(parts), host, empty)
    assert.equal(config, empty.config)
    const words = [
      ...[...maps.values()].flatMap(({ entries }) => [...entries].flat()),
      ...[...backends.values()].flatMap(({ servers }) =>
        [...servers].flatMap(([name, { address }]) => [name, address]),
      ),
      ...[...certificates].flatMap(([file, { name }]) => [file, name]),
    ]
    for (const word of words) assert.match(word, /^[\w*./:,-]{0,4400}$/)
  })
  await t.resolves(fc.assert(isSafe))
})

testEachVersion(
  t,
  'serves other routes, and passes header values on as text',
  async (t, version) => {
    const values = (await fc.sample(printable, { numRuns: 30 })).map(value => `[${value}]`)
    const proxy = await startProxy(t, version, {
      routes: [
        ...(await fc.sample(route, { numRuns: 300 })),
        routeEntry('web', { host: 'victim.test', tls: RouteTls.TLS_OFF }),
        ...values.map((value, index) =>
          routeEntry('web', {
            host: `h${index}.test`,
            tls: RouteTls.TLS_OFF,
            requestHeaders: { 'x-a': value },
          }),
        ),
      ],
      endpoints: [endpointEntry('web', await echoApp(t, 'web'))],
    })
    t.equal(await proxy.reach('http://victim.test/'), 'web')
    const received = []
    for (const index of values.keys()) {
      const echoed = await proxy.echo(`http://h${index}.test/`)
      received.push(Buffer.from(String(echoed.headers['x-a']), 'latin1').toString())
    }
    t.strictSame(received, values)
  },
)
