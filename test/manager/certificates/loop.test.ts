// Goal: the leader signs, renews, copies and deletes site certificates as routes and time change.
// Method: run the loop in virtual time with real keys, and verify the results with openssl.
import t from 'tap'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildRouteTable } from '../../../manager/nodes/routes/table.ts'
import { make } from '../../../proto/codec.ts'
import { CertificateIssuer, RouteTls, v1 } from '../../../proto/index.ts'
import { DAY_MS, KeeperBench } from './keeper.ts'

const directory = t.testdir()
const rootOf = ({ store }: KeeperBench): string =>
  store.view(tx => tx.cluster().siteAuthority?.certificatePem ?? '')

function verify(bench: KeeperBench, rootPem: string, chainPem: string, name: string): string {
  writeFileSync(join(directory, 'root.pem'), rootPem)
  const at = Math.floor(bench.clock.now() / 1000)
  const args = `verify -x509_strict -purpose sslserver -CAfile root.pem -attime ${at} ${name}`
  return execFileSync('openssl', args.split(' '), { cwd: directory, input: chainPem }).toString()
}

t.test('signs private names, and renews them after 60 of 90 days', async t => {
  const bench = await KeeperBench.start(t)
  const long = `${'a'.repeat(63)}.apps.test`
  const checks = {
    'shop.test': '-verify_hostname shop.test',
    '*.apps.test': '-verify_hostname x.apps.test',
    '10.0.0.1': '-verify_ip 10.0.0.1',
    [long]: `-verify_hostname ${long}`,
  }
  await bench.route(...Object.keys(checks).map(host => ({ host })))
  for (const [host, check] of Object.entries(checks)) {
    const { chainPem } = await bench.next(host)
    t.match(verify(bench, rootOf(bench), chainPem, check), /OK/, host)
  }
  const first = await bench.next('shop.test')
  t.equal(Math.round((first.notAfterMs - bench.clock.now()) / DAY_MS), 90)
  t.equal(Math.round((first.renewAtMs - bench.clock.now()) / DAY_MS), 60)
  bench.clock.wrongMs = 60 * DAY_MS
  t.not((await bench.next('shop.test', first)).keyPem, first.keyPem)
  t.strictSame(bench.actions('shop.test'), ['issue', 'renew'])
})

t.test('the old and the renewed root both verify new certificates', async t => {
  const bench = await KeeperBench.start(t)
  await bench.route({ host: 'shop.test' })
  const first = await bench.next('shop.test')
  const oldRoot = rootOf(bench)
  bench.clock.wrongMs = 3300 * DAY_MS
  const { chainPem } = await bench.next('shop.test', first)
  await bench.until(() => rootOf(bench) !== oldRoot)
  for (const root of [oldRoot, rootOf(bench)])
    t.match(verify(bench, root, chainPem, '-verify_hostname shop.test'), /OK/)
  t.ok(bench.store.events.some(({ action }) => action === 'renew-site-authority'))
})

t.test('follows a route to a new secret, and deletes the copy with the route', async t => {
  const bench = await KeeperBench.start(t)
  const host = 'shop.example.com'
  const use = async (id: string, pem: string): Promise<void> => {
    const spec = { annotations: { name: id }, data: Buffer.from(pem) }
    await bench.store.update(tx => tx.create('secret', make(v1.Secret, { id, spec })))
    await bench.route({ host, tls: RouteTls.TLS_SECRET, certificate: [{ secretId: id }] })
  }
  const [one, two] = [await bench.foreign(host), await bench.foreign(host)]
  await use('one', one.keyPem + one.chainPem)
  const first = await bench.next(host)
  t.has(first, { ...one, issuer: CertificateIssuer.ISSUER_SECRET, renewAtMs: 0 })
  await use('broken', one.keyPem + two.chainPem)
  t.match(await bench.until(() => bench.certificate(host)?.error || false), /does not match/)
  t.has(bench.certificate(host), one, 'the previous certificate stays in service')
  await use('two', two.keyPem + two.chainPem)
  t.has(await bench.next(host, first), { ...two, error: '', failures: 0 })
  await bench.route()
  await bench.until(() => !bench.certificate(host))
  t.strictSame(bench.actions(host), ['issue', 'renew-failed', 'renew', 'remove'])
})

t.test('many names are signed over several transactions', async t => {
  const bench = await KeeperBench.start(t)
  const sizes: number[] = []
  await bench.route(...Array.from({ length: 120 }, (_, n) => ({ host: `site-${n}.test` })))
  bench.store.watch(({ changes }) => sizes.push(changes.length))
  await bench.until(() => bench.store.view(tx => tx.list('certificate').length === 120))
  t.ok(Math.max(...sizes) <= 100)
})

t.test('the proxies get a fallback certificate that covers routed addresses', async t => {
  const bench = await KeeperBench.start(t)
  const served = (): string | undefined =>
    bench.store.view(tx => buildRouteTable(tx)).certificates.get('fallback.skein.invalid')?.pem
  const next = (previous?: string): Promise<string> =>
    bench.until(() => served() !== previous && served())
  const spec = make(v1.ClusterSpec, { proxy: { acme: { directoryUrl: 'https://acme.test' } } })
  await bench.store.update(tx => tx.update('cluster', { ...tx.cluster(), spec }, { spec: true }))
  await bench.route({ host: 'shop.example.com' })
  const first = await next()
  t.equal(bench.certificate('shop.example.com'), undefined, 'the name is still pending')
  await bench.route({ host: '10.0.0.1' })
  const second = await next(first)
  t.match(verify(bench, rootOf(bench), second, '-verify_ip 10.0.0.1'), /OK/)
  bench.clock.wrongMs = 91 * DAY_MS
  t.match(verify(bench, rootOf(bench), await next(second), '-verify_ip 10.0.0.1'), /OK/)
})
