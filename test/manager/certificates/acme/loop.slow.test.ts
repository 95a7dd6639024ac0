// Goal: the ACME loop orders only when an order can succeed, recovers from every failure with the
// right delay, and says what went wrong.
// Method: the loop against an authority in memory, in virtual time.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { CertificateIssuer, v1 } from '../../../../proto/index.ts'
import { DAY, HOUR, problem } from './authority.ts'
import { CLUSTER_ADDRESS } from './cluster.ts'
import { AcmeSimulation, MINUTE, NAME, START_MS } from './simulation.ts'

const minutes = (timesMs: readonly number[]): number[] =>
  timesMs.map(atMs => Math.round((atMs - START_MS) / MINUTE))

t.test('a failed validation is retried after 1, 10 and 100 minutes, then daily', async t => {
  const sim = new AcmeSimulation(t)
  sim.authority.validates = () => false
  await sim.start()
  await sim.run(3 * DAY)
  t.strictSame(minutes(sim.authority.failedValidationsMs), [0, 1, 11, 111, 1551, 2991])
  t.match(sim.cluster.certificate(NAME), {
    error: String.raw`the authority could not validate the name: Timeout\nduring connect (connection)`,
    failures: 6,
    order: null,
  })
  sim.authority.validates = () => true
  await sim.cluster.configure({ email: 'ops@example.com' })
  await sim.run(10_000)
  t.match(sim.cluster.certificate(NAME), { chainPem: /BEGIN/, failures: 0 }, 'new settings retry')
})

t.test('a rate limit is obeyed for as long as the authority says', async t => {
  const sim = new AcmeSimulation(t)
  const limited = problem(429, 'rateLimited', 'too many certificates', { 'retry-after': '7200' })
  sim.authority.intercept = ({ url }) => (url.endsWith('/new-order') ? limited : undefined)
  await sim.start()
  t.match(sim.cluster.certificate(NAME).error, /rate limit was reached: too many certificates/)
  sim.authority.intercept = () => undefined
  await sim.run(3 * HOUR)
  t.strictSame(minutes(sim.authority.orders.map(({ atMs }) => atMs)), [120])
})

t.test('a name without an address is not ordered until it has one', async t => {
  const sim = new AcmeSimulation(t)
  sim.addresses = []
  await sim.start()
  await sim.run(DAY)
  t.equal(sim.authority.orders.length, 0)
  t.match(sim.cluster.certificate(NAME).error, /has no address in DNS.*--skip-dns-check$/)
  sim.addresses = [CLUSTER_ADDRESS]
  await sim.run(16 * MINUTE)
  t.match(sim.cluster.certificate(NAME).chainPem, /BEGIN/)
})

t.test('the DNS check can be skipped', async t => {
  const sim = new AcmeSimulation(t)
  sim.addresses = []
  await sim.start([NAME], { skipDnsCheck: true })
  t.equal(sim.authority.orders.length, 1)
})

t.test('an address that the leader cannot reach delays only the first order', async t => {
  const sim = new AcmeSimulation(t)
  sim.addresses = ['203.0.113.7']
  await sim.start()
  await sim.run(10 * MINUTE - 10_000)
  await sim.cluster.renew(NAME)
  await sim.run(MINUTE)
  t.strictSame(minutes(sim.authority.orders.map(({ atMs }) => atMs)), [4, 10])
})

t.test('validation waits for a slow proxy, but not forever for a dead one', async t => {
  const sim = new AcmeSimulation(t)
  sim.cluster.lagging.add('n2')
  sim.cluster.unresponsive.add('n3')
  await sim.start()
  t.equal(sim.authority.orders[0]?.status, 'pending')
  sim.cluster.lagging.clear()
  await sim.run(MINUTE)
  t.equal(sim.authority.orders[0]?.status, 'valid')
})

for (const [what, condition, status] of [
  ['is slow to start', null, 'pending'],
  ['has failed to start', { version: '2.6', problem: 'HAProxy exited' }, 'pending'],
  ['is not installed', { version: '', problem: 'HAProxy is not installed' }, 'valid'],
] as const)
  t.test(`after 15 s, an order is ${status} if one proxy ${what}`, async t => {
    const sim = new AcmeSimulation(t)
    sim.cluster.stopped.set('n1', condition)
    await sim.start()
    await sim.run(15_000)
    t.equal(sim.authority.orders[0]?.status, status)
    await sim.run(MINUTE)
    t.equal(sim.authority.orders[0]?.status, 'valid')
  })

t.test('no validation is requested while no proxy has the challenge', async t => {
  const sim = new AcmeSimulation(t)
  for (const id of ['n1', 'n2', 'n3']) sim.cluster.lagging.add(id)
  await sim.start()
  await sim.run(5 * MINUTE)
  t.strictSame(sim.authority.failedValidationsMs, [])
  t.match(sim.cluster.certificate(NAME).error, /no node is running a proxy/)
  await sim.cluster.route([])
  await sim.run(1_000)
  t.equal(sim.cluster.certificate(NAME).order, null, 'the challenge goes with the route')
})

t.test('an order that expired during an outage is replaced', async t => {
  const sim = new AcmeSimulation(t)
  sim.onResponse = () => (sim.isReachable = sim.authority.orders.length === 0)
  await sim.start()
  await sim.run(8 * DAY)
  sim.onResponse = () => undefined
  sim.isReachable = true
  await sim.run(20 * MINUTE)
  t.match(sim.cluster.certificate(NAME).chainPem, /BEGIN/)
  t.equal(sim.authority.orders.length, 2)
})

t.test('a certificate for another name does not replace the stored one', async t => {
  const sim = new AcmeSimulation(t)
  await sim.start()
  const { fingerprint } = sim.cluster.certificate(NAME)
  sim.authority.wrongName = 'other.example.net'
  await sim.cluster.renew(NAME)
  await sim.run(10_000)
  t.match(sim.cluster.certificate(NAME), {
    fingerprint,
    error: /unusable certificate: .*not valid for/,
  })
})

for (const loss of ['forgotten', 'deactivated'])
  t.test(`a ${loss} account is replaced`, async t => {
    const sim = new AcmeSimulation(t)
    const { authority, cluster } = sim
    await sim.start()
    if (loss === 'forgotten') authority.accounts.clear()
    for (const url of authority.accounts.keys()) authority.deactivated.add(url)
    await cluster.renew(NAME)
    await sim.run(15 * MINUTE)
    t.match(authority.orders[1], { account: /account\/1$/, status: 'valid' })
  })

t.test('a name that the account may not order does not disturb other orders', async t => {
  const sim = new AcmeSimulation(t)
  const { authority, cluster } = sim
  authority.recovery = 'lists'
  cluster.lagging.add('n1')
  await sim.start()
  const { order } = cluster.certificate(NAME)
  const denied = problem(403, 'unauthorized', 'not your domain')
  authority.intercept = ({ url }) => (url.endsWith('/new-order') ? denied : undefined)
  await cluster.route([NAME, 'example.net'])
  await sim.run(5_000)
  t.match(cluster.certificate('example.net').error, /not your domain \(unauthorized\)$/)
  t.strictSame(cluster.certificate(NAME).order, order)
  t.equal(authority.accounts.size, 1)
})

t.test('another directory gets its own account and issues new certificates', async t => {
  const sim = new AcmeSimulation(t)
  await sim.start()
  await sim.cluster.configure({ directoryUrl: 'https://production.test/directory' })
  await sim.run(10_000)
  t.match(sim.authority.orders[1], { account: /^https:..production/, status: 'valid' })
  t.equal(sim.authority.orders[1]?.replaces, undefined)
  t.equal(new Set(sim.authority.accounts.values()).size, 2)
})

t.test('a certificate of the cluster is served until the authority has issued one', async t => {
  const sim = new AcmeSimulation(t)
  const own = { id: NAME, issuer: CertificateIssuer.ISSUER_CLUSTER, chainPem: 'own' }
  const stored = make(v1.SiteCertificate, { ...own, renewAtMs: START_MS + 60 * DAY })
  await sim.cluster.store.update(tx => tx.create('certificate', stored))
  sim.isReachable = false
  await sim.start()
  t.match(sim.cluster.certificate(NAME), { ...own, error: /cannot reach the authority/ })
  sim.isReachable = true
  await sim.run(MINUTE)
  t.equal(sim.cluster.certificate(NAME).issuer, CertificateIssuer.ISSUER_ACME)
})

t.test('a restored cluster orders nothing, and unused names are not renewed', async t => {
  const original = new AcmeSimulation(t)
  await original.start([NAME, 'old.example.com'])
  const sim = new AcmeSimulation(t)
  const saved = original.cluster.store.view(tx => tx.list('certificate'))
  await sim.cluster.store.update(tx => saved.forEach(each => tx.create('certificate', each)))
  await sim.start([NAME, 'wiki.internal'])
  await sim.run(50 * DAY)
  t.equal(sim.authority.orders.length, 0)
  await sim.run(20 * DAY)
  t.strictSame(
    sim.authority.orders.map(({ name }) => name),
    [NAME],
  )
})

t.test('the authority can move a renewal forward, and is asked twice a day', async t => {
  const sim = new AcmeSimulation(t)
  const { authority } = sim
  await sim.start()
  await sim.run(5 * DAY - HOUR)
  t.equal(authority.requests.filter(({ url }) => url.includes('/renewal/')).length, 10)
  const [id = ''] = authority.windows.keys()
  authority.windows.set(id, { startMs: START_MS, endMs: START_MS + DAY })
  await sim.run(2 * HOUR)
  t.match(authority.orders[1], { replaces: id, status: 'valid' })
})

for (const isStored of [false, true])
  t.test(`renewal survives a server error for "replaces" (order stored: ${isStored})`, async t => {
    const sim = new AcmeSimulation(t)
    const { authority, cluster } = sim
    authority.recovery = 'lists'
    await sim.start()
    const { fingerprint } = cluster.certificate(NAME)
    authority.failsToReplace = isStored ? 'after storing' : 'before storing'
    await cluster.renew(NAME)
    await sim.run(HOUR)
    t.not(cluster.certificate(NAME).fingerprint, fingerprint)
    t.equal(authority.orders.length, 2)
  })

t.test('without ARI, renewal is at two thirds, or half of a short lifetime', async t => {
  for (const [lifetimeDays, expectedDays] of [
    [90, 60],
    [6, 3],
  ] as const) {
    const sim = new AcmeSimulation(t)
    Object.assign(sim.authority, { offersAri: false, lifetimeMs: lifetimeDays * DAY })
    await sim.start()
    const { renewAtMs, notBeforeMs } = sim.cluster.certificate(NAME)
    t.equal((renewAtMs - notBeforeMs) / DAY, expectedDays)
  }
})

t.test('an unknown profile and a wrong directory are reported without an order', async t => {
  const sim = new AcmeSimulation(t)
  await sim.start([NAME], { profile: 'shortlived' })
  t.match(sim.cluster.certificate(NAME).error, /has no profile "shortlived" \(it offers none\)/)
  await sim.cluster.configure({ directoryUrl: 'https://authority.test/nonce' })
  await sim.run(10_000)
  t.match(sim.cluster.certificate(NAME).error, /nonce is not an ACME directory/)
  t.equal(sim.authority.orders.length, 0)
})

t.test("a firewall that rejects the leader's probe does not block orders", async t => {
  const sim = new AcmeSimulation(t)
  sim.addresses = ['203.0.113.7']
  sim.internet.probe = async () => ({ status: 403, headers: {}, body: '' })
  await sim.start()
  t.match(sim.cluster.certificate(NAME).error, /status 403/)
  await sim.run(10 * MINUTE - 10_000)
  await sim.cluster.renew(NAME)
  await sim.run(MINUTE)
  t.strictSame(minutes(sim.authority.orders.map(({ atMs }) => atMs)), [4, 10])
})

t.test('no result of the DNS check delays a renewal by more than four minutes', async t => {
  for (const addresses of [['203.0.113.7'], []]) {
    const sim = new AcmeSimulation(t)
    await sim.start()
    sim.addresses = addresses
    sim.internet.probe = async () => ({ status: 200, headers: {}, body: 'Are you human?' })
    await sim.cluster.renew(NAME)
    await sim.run(10 * MINUTE)
    t.strictSame(minutes(sim.authority.orders.map(({ atMs }) => atMs)), [0, 4])
  }
})

t.test('the error of a challenge that stays pending is shown within 30 s', async t => {
  const sim = new AcmeSimulation(t)
  sim.authority.keepsPending = true
  sim.authority.validates = () => false
  await sim.start()
  await sim.run(20_000)
  t.match(sim.cluster.certificate(NAME).error, /not validated the name yet: Timeout.*connect/)
  sim.authority.validates = () => true
  await sim.run(5 * MINUTE)
  t.match(sim.cluster.certificate(NAME), { chainPem: /BEGIN/, error: /^$/ })
  t.equal(sim.authority.orders.length, 1)
})
