// Goal: the DNS hook is run with the record in its environment, its failures are explained, and the
// authority is asked only when the record is visible.
// Method: the ACME loop against an authority in memory, in virtual time. One test runs the hook's
// job with the real orchestrator and scheduler.
import t from 'tap'
import { DnsHookRunner } from '../../../../manager/certificates/acme/dns-hook.ts'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { make } from '../../../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { aService, aTaskSpec, aWorld } from '../../world.ts'
import { AcmeSimulation, MINUTE } from './simulation.ts'

const WILDCARD = '*.example.com'

t.test('a wildcard without a hook is not ordered', async t => {
  const sim = new AcmeSimulation(t)
  await sim.start([WILDCARD])
  t.match(sim.cluster.certificate(WILDCARD).error, /skein certificate enable --dns-hook JOB$/)
  t.equal(sim.authority.orders.length, 0)
})

t.test('only names in the listed domains use the hook', async t => {
  const sim = new AcmeSimulation(t)
  await sim.start(['a.example.com', 'notexample.com'], {
    dnsHook: 'dns',
    dnsDomains: ['example.com'],
  })
  const record = { ACME_DOMAIN: /^a\.example\.com$/, ACME_RECORD: '_acme-challenge.a.example.com.' }
  t.match(sim.cluster.hookRuns, [
    { ACME_ACTION: 'present', ACME_VALUE: /^[\w-]{43}$/, ...record },
    { ACME_ACTION: 'cleanup', ...record },
  ])
  t.equal(sim.cluster.hookRuns.length, 2)
  t.strictSame(
    sim.authority.orders.map(({ status }) => status),
    ['valid', 'valid'],
  )
})

t.test('a failing hook shows its output, and is run again for the same order', async t => {
  const sim = new AcmeSimulation(t)
  const { cluster } = sim
  const working = cluster.hook
  cluster.hook = () => Promise.reject(new Error('looking up the zone\n403: token expired'))
  await sim.start([WILDCARD], { dnsHook: 'dns' })
  t.equal(
    cluster.certificate(WILDCARD).error,
    'the DNS hook exited with code 1: looking up the zone | 403: token expired; for its output, run: skein service logs dns-run',
  )
  cluster.hook = working
  await sim.run(MINUTE)
  t.match(cluster.certificate(WILDCARD).chainPem, /BEGIN/)
  t.equal(sim.authority.orders.length, 1)
})

t.test('a hook that hangs is stopped', async t => {
  const sim = new AcmeSimulation(t)
  sim.cluster.hook = () => new Promise(() => undefined)
  await sim.start([WILDCARD], { dnsHook: 'dns' })
  await sim.run(5 * MINUTE)
  t.match(sim.cluster.certificate(WILDCARD).error, /^the DNS hook took longer than 5 minutes/)
  t.equal(
    sim.cluster.store.view(tx => tx.list('task')[0]?.desiredState),
    TaskState.SHUTDOWN,
  )
})

t.test('validation waits for the record, and a removed route removes it', async t => {
  const sim = new AcmeSimulation(t)
  const working = sim.cluster.hook
  sim.cluster.hook = async run => void sleep(sim.clock, 2 * MINUTE).then(() => working(run))
  await sim.start([WILDCARD, '*.example.net'], { dnsHook: 'dns' })
  await sim.cluster.route([WILDCARD])
  await sim.run(5 * MINUTE)
  t.strictSame(
    sim.authority.orders.map(({ status }) => status),
    ['valid', 'pending'],
  )
  t.equal(sim.cluster.hookRuns.length, 4)
  t.equal(sim.records.size, 0)
})

t.test('a name that is not a host name never reaches the hook', async t => {
  const sim = new AcmeSimulation(t)
  await sim.start(['*.{{.Node.ID}} x.example.com'], { dnsHook: 'dns' })
  t.strictSame(sim.cluster.hookRuns, [])
  t.match(sim.cluster.certificate('*.{{.Node.ID}} x.example.com').error, /is not a valid name/)
})

t.test('each run is a task with the container of the template', async t => {
  const world = await aWorld(t, ['n1'])
  const container = { image: 'dns:1', args: ['set-record'], env: ['ZONE=1', 'ACME_ACTION=none'] }
  await world.create(
    aService('dns', { replicated: { replicas: 0 }, task: aTaskSpec({ container }) }),
  )
  await world.store.update(tx => {
    const { spec, ...cluster } = tx.cluster()
    const proxy = make(v1.ProxySettings, { acme: { dnsHook: 'dns' } })
    tx.update('cluster', { ...cluster, spec: spec && { ...spec, proxy } })
  })
  const acme = { dnsRecord: { value: 'digest', runId: 'r1' } }
  const context = {
    deps: loopDeps(world.deps),
    certificate: make(v1.SiteCertificate, { id: WILDCARD, acme }),
    signal: new AbortController().signal,
    write: (change: Parameters<typeof world.store.update<void>>[0]) => world.store.update(change),
  }
  const tasks: Task[] = []
  world.agent('n1').outcome = task => {
    if (!tasks.some(({ id }) => id === task.id)) tasks.push(task)
    return TaskState.COMPLETE
  }
  const hook = new DnsHookRunner()
  const runs = Promise.all([hook.run(context, 'present'), hook.run(context, 'cleanup')])
  await world.run(3_000)
  await runs
  t.equal(tasks.length, 2)
  t.match(tasks[0]?.spec?.container, { image: 'dns:1', args: ['set-record'] })
  t.strictSame(tasks[1]?.spec?.container?.env, [
    'ZONE=1',
    'ACME_ACTION=cleanup',
    'ACME_DOMAIN=example.com',
    'ACME_RECORD=_acme-challenge.example.com.',
    'ACME_VALUE=digest',
    'CERTBOT_DOMAIN=example.com',
    'CERTBOT_VALIDATION=digest',
    'ACME_RUN=r1-cleanup',
  ])
})
