// Goal: the ACME loop obtains and renews certificates from a real authority, with one order each,
// even if the leader changes after every step.
// Method: pebble 2.4 and 2.6 on loopback, which reject a fifth of all nonces, and the daemon's
// HTTPS client. An HTTP server stands for the proxies, and the hook writes to pebble's DNS server.
import { X509Certificate } from 'node:crypto'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { internetClient } from '../../../../daemon/member/internet.ts'
import { publishedText } from '../../../../daemon/member/published-text.ts'
import type { InternetClient } from '../../../../manager/certificates/internet.ts'
import { make } from '../../../../proto/codec.ts'
import { type SiteCertificate, v1 } from '../../../../proto/index.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { type PebbleOptions, startPebble } from '../../../lab/pebble.ts'
import { PEBBLE_VERSIONS } from '../../../lab/pebble-versions.ts'
import { waitFor } from '../../../lab/wait.ts'
import { AcmeCluster, CLUSTER_ADDRESS } from './cluster.ts'
import { withoutHttpsProxy } from '../../../support/https-proxy.ts'

withoutHttpsProxy(t)

const NAME = 'shop.example.com'
const HMAC_KEY = 'zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W'
t.setTimeout(600_000)

async function setUp(t: Test, options: PebbleOptions) {
  const proxy = createServer(({ url = '' }, response) =>
    response.end(cluster.response(url.split('/').at(-1) ?? '') ?? 'not the challenge'),
  ).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  t.teardown(() => void proxy.close())
  const httpPort = (proxy.address() as AddressInfo).port
  const pebble = await startPebble({ rejectedNoncesPercent: 20, httpPort, ...options })
  t.teardown(() => pebble.stop())
  await pebble.addAddresses(NAME, ['127.0.0.1'])
  const resolver = new Resolver()
  resolver.setServers([pebble.dnsServer])
  const seen = { orders: [] as string[], renewalInfo: [] as number[], onOrder: (): void => {} }
  const internet: InternetClient = {
    resolveHost: () => Promise.resolve([CLUSTER_ADDRESS]),
    resolveText: name => publishedText(name, () => resolver),
    probe: () => Promise.reject(new Error('no address is foreign')),
    async request(request) {
      const response = await internetClient.request(request)
      if (request.url.includes('renewalInfo')) seen.renewalInfo.push(response.status)
      if (request.url.endsWith('/order-plz')) {
        const { payload } = JSON.parse(request.body ?? '') as { payload: string }
        seen.orders.push(Buffer.from(payload, 'base64url').toString())
        if (response.status === 201) seen.onOrder()
      }
      return response
    },
  }
  const cluster = new AcmeCluster(systemClock, internet)
  t.teardown(() => cluster.stop())
  const until = async (name: string, done: (stored: SiteCertificate) => unknown) => {
    if (await waitFor(() => Boolean(done(cluster.certificate(name))), 90_000))
      return cluster.certificate(name)
    throw new Error(`timed out: ${cluster.certificate(name).error}\n${pebble.output()}`)
  }
  const settings = { directoryUrl: pebble.directoryUrl, rootPem: pebble.rootPem }
  return { pebble, cluster, settings, seen, until, resolver }
}

for (const version of PEBBLE_VERSIONS)
  t.test(`pebble ${version}: one order although the leader changes at every step`, async t => {
    const { pebble, cluster, settings, seen, until } = await setUp(t, { version })
    await cluster.start({ ...settings, email: 'ops@example.com' }, [NAME])
    cluster.store.watch(() => queueMicrotask(() => cluster.changeLeader()))
    seen.onOrder = () => cluster.changeLeader()
    const first = await until(NAME, ({ acme }) => acme?.checkAtMs)
    t.equal(pebble.orders(), 1)
    const [leaf, intermediate] = first.chainPem
      .split(/(?=-----BEGIN)/)
      .map(pem => new X509Certificate(pem))
    t.equal(leaf?.subjectAltName, `DNS:${NAME}`)
    t.ok(intermediate?.verify(new X509Certificate(await pebble.issuingRoot()).publicKey))
    t.match(first, { error: /^$/, failures: 0, order: null })
    t.strictSame(seen.renewalInfo, version === '2.6' ? [200] : [])

    await cluster.renew(NAME)
    const second = await until(NAME, ({ fingerprint }) => fingerprint !== first.fingerprint)
    t.not(second.keyPem, first.keyPem)
    t.equal(pebble.orders(), 2)
    // Pebble cannot find a serial number whose top bit is set, which is about one in 256. The
    // order is then placed without the field.
    const isNamed = seen.orders.some(order => order.includes('"replaces"'))
    t.equal(isNamed, version === '2.6')
    const isFound = isNamed && /^[0-7]/.test(leaf?.serialNumber ?? '')
    t.equal(seen.orders.at(-1)?.includes('"replaces"'), isFound)
    t.notMatch(JSON.stringify(cluster.log.lines), /PRIVATE KEY/)
  })

t.test('external account binding, DNS-01 and a failed validation', async t => {
  const externalAccounts = { 'kid-1': HMAC_KEY }
  const { pebble, cluster, settings, until, resolver } = await setUp(t, {
    version: '2.6',
    externalAccounts,
  })
  cluster.hook = ({ ACME_ACTION, ACME_RECORD = '', ACME_VALUE = '' }) =>
    ACME_ACTION === 'present'
      ? pebble.addText(ACME_RECORD.slice(0, -1), ACME_VALUE)
      : pebble.clearText(ACME_RECORD.slice(0, -1))
  const names = ['*.example.org', 'example.org']
  await cluster.start({ ...settings, dnsHook: 'dns', dnsDomains: ['example.org'] }, names)
  const unbound = await until('example.org', ({ error }) => error)
  t.match(unbound.error, /requires an external account binding/)

  const spec = { annotations: { name: 'eab' }, data: Buffer.from(`${HMAC_KEY}\r\n`) }
  await cluster.store.update(tx => tx.create('secret', make(v1.Secret, { id: 'eab', spec })))
  await cluster.configure({ eabKeyId: 'kid-1', eabSecret: 'eab' })
  for (const name of names) {
    const { chainPem } = await until(name, stored => stored.chainPem)
    t.equal(new X509Certificate(chainPem).subjectAltName, `DNS:${name}`)
  }
  t.equal(pebble.orders(), 2)
  t.strictSame(
    cluster.hookRuns.map(run => run['ACME_ACTION']),
    ['present', 'cleanup', 'present', 'cleanup'],
    'the two names use their common record in turn',
  )
  t.strictSame(await publishedText('_acme-challenge.example.org', () => resolver), [])

  cluster.response = () => undefined
  await cluster.configure({ email: 'new@example.com' })
  await cluster.route([NAME])
  const failed = await until(NAME, ({ error }) => error)
  t.match(
    failed.error,
    /^the authority could not validate the name: .*not the challenge.*\(unauthorized\)$/,
  )
  t.equal(failed.order, null)
  t.equal(
    cluster.store.view(tx => tx.cluster().acmeAccount?.email),
    'new@example.com',
  )
})
