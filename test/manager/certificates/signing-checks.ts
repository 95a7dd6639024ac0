// Scenarios in which the leader signs certificates. They run with both Node and openssl.
import type { Test } from 'tap'
import { buildRouteTable } from '../../../manager/routes/table.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { DAY_MS, KeeperBench } from './keeper.ts'

/** Whether a client that trusts the root would accept the chain for `host` at `nowMs`. */
export type Verifier = (rootPem: string, chainPem: string, host: string, nowMs: number) => boolean

const rootOf = ({ store }: KeeperBench): string =>
  store.view(tx => tx.cluster().siteAuthority?.certificatePem ?? '')

export async function checkPrivateNames(t: Test, verify: Verifier): Promise<void> {
  const bench = await KeeperBench.start(t)
  const long = `${'a'.repeat(63)}.apps.test`
  const checks = {
    'shop.test': 'shop.test',
    '*.apps.test': 'x.apps.test',
    '10.0.0.1': '10.0.0.1',
    [long]: long,
  }
  await bench.route(...Object.keys(checks).map(host => ({ host })))
  for (const [host, check] of Object.entries(checks)) {
    const { chainPem } = await bench.next(host)
    t.ok(verify(rootOf(bench), chainPem, check, bench.clock.now()), host)
  }
  const first = await bench.next('shop.test')
  t.equal(Math.round((first.notAfterMs - bench.clock.now()) / DAY_MS), 90)
  t.equal(Math.round((first.renewAtMs - bench.clock.now()) / DAY_MS), 60)
  bench.clock.wrongMs = 60 * DAY_MS
  t.not((await bench.next('shop.test', first)).keyPem, first.keyPem)
  t.strictSame(bench.actions('shop.test'), ['issue', 'renew'])
}

export async function checkRenewedRoot(t: Test, verify: Verifier): Promise<void> {
  const bench = await KeeperBench.start(t)
  await bench.route({ host: 'shop.test' })
  const first = await bench.next('shop.test')
  const oldRoot = rootOf(bench)
  bench.clock.wrongMs = 3300 * DAY_MS
  const { chainPem } = await bench.next('shop.test', first)
  await bench.until(() => rootOf(bench) !== oldRoot)
  for (const root of [oldRoot, rootOf(bench)])
    t.ok(verify(root, chainPem, 'shop.test', bench.clock.now()))
  t.ok(bench.store.events.some(({ action }) => action === 'renew-site-authority'))
}

export async function checkFallback(t: Test, verify: Verifier): Promise<void> {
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
  t.ok(verify(rootOf(bench), second, '10.0.0.1', bench.clock.now()))
  bench.clock.wrongMs = 91 * DAY_MS
  t.ok(verify(rootOf(bench), await next(second), '10.0.0.1', bench.clock.now()))
}
