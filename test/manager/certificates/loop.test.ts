// Goal: the leader signs, renews, copies and deletes site certificates as routes and time change.
// Method: run the loop in virtual time with real keys, and verify the results with node:crypto.
import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { CertificateIssuer, RouteTls, v1 } from '../../../proto/index.ts'
import { KeeperBench } from './keeper.ts'
import {
  type Verifier,
  checkFallback,
  checkPrivateNames,
  checkRenewedRoot,
} from './signing-checks.ts'

const verify: Verifier = (rootPem, chainPem, host, nowMs) => {
  const [root, leaf] = [new X509Certificate(rootPem), new X509Certificate(chainPem)]
  const isCurrent = [root, leaf].every(
    ({ validFrom, validTo }) => Date.parse(validFrom) <= nowMs && nowMs < Date.parse(validTo),
  )
  const isCovered = (isIP(host) ? leaf.checkIP(host) : leaf.checkHost(host)) !== undefined
  return isCurrent && isCovered && root.ca && leaf.checkIssued(root) && leaf.verify(root.publicKey)
}

t.test('signs private names, and renews them after 60 of 90 days', t =>
  checkPrivateNames(t, verify),
)

t.test('the old and the renewed root both verify new certificates', t =>
  checkRenewedRoot(t, verify),
)

t.test('the proxies get a fallback certificate that covers routed addresses', t =>
  checkFallback(t, verify),
)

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
