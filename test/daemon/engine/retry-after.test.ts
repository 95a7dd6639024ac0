// Goal: the daemon reads a registry's Retry-After header, and contacts the registry only in the way
// that the engine would.
// Method: run a loopback registry that issues tokens and then responds with 429.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { type EngineRegistrySettings, readRetryAfter } from '../../../daemon/engine/registry.ts'
import { systemClock } from '../../../runtime/clock.ts'

const INSECURE = { RegistryConfig: { InsecureRegistryCIDRs: ['::1/128', '127.0.0.0/8'] } }

async function probe(t: Test, headers: object, settings: EngineRegistrySettings = INSECURE) {
  const paths: string[] = []
  const server = createServer(({ url = '', headers: { authorization, host } }, response) => {
    paths.push(url.split('?')[0] ?? '')
    const challenge = { 'www-authenticate': `Bearer realm="http://${host}/token"` }
    if (authorization === `Basic ${btoa('me:word')}`) response.end('{"token":"t"}')
    else if (authorization === 'Bearer t') response.writeHead(429, { ...headers }).end()
    else response.writeHead(401, challenge).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => void server.close())
  const image = `127.0.0.1:${(server.address() as AddressInfo).port}/app:1@sha256:ab`
  const deps = { clock: systemClock, settings: async () => settings, certsDir: '/nonexistent' }
  const auth = btoa('{"username":"me","password":"word"}')
  return { delayMs: await readRetryAfter(deps, { image, auth }), paths }
}

t.test('reads seconds and dates after authenticating', async t => {
  const manifest = '/v2/app/manifests/sha256:ab'
  t.same(await probe(t, { 'retry-after': '120' }), {
    delayMs: 120_000,
    paths: [manifest, '/token', manifest],
  })
  const dated = {
    date: 'Wed, 21 Oct 2015 07:28:00 GMT',
    'retry-after': 'Wed, 21 Oct 2015 07:33:00 GMT',
  }
  t.equal((await probe(t, dated)).delayMs, 300_000, "relative to the registry's clock")
  t.equal((await probe(t, { 'retry-after': 'soon' })).delayMs, undefined)
})

t.test('neither falls back to HTTP nor bypasses a proxy unless the engine does', async t => {
  const headers = { 'retry-after': '1' }
  const proxied = { ...INSECURE, HttpsProxy: 'http://proxy.invalid' }
  t.same((await probe(t, headers, {})).paths, [])
  t.same((await probe(t, headers, proxied)).paths, [])
  t.equal((await probe(t, headers, { ...proxied, NoProxy: 'a, 127.0.0.1' })).delayMs, 1_000)
})
