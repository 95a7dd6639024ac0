// Goal: the count follows the load promptly, survives deploys, and stays put when that is safer.
// Method: run the leader's loops and the Control API in virtual time, with a scripted load.
import t, { type Test } from 'tap'
import { autoscaleLines } from '../../../../cli/output/autoscale.ts'
import { make } from '../../../../proto/codec.ts'
import { type ServiceSpecInit, TaskState, v1 } from '../../../../proto/index.ts'
import { resultText } from '../../../../services/release/deploy-outcome.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { MINUTE } from '../rollout/cluster.ts'
import { aRig, RANGE, webSpec } from './rig.ts'

const FAST = { update: { parallelism: 0, monitorMs: SECOND } }

/** A service that 150 requests in flight have scaled to 8 tasks. */
async function aBusyService(t: Test, more: ServiceSpecInit = {}) {
  const r = await aRig(t)
  r.load.requests = () => 150
  await r.deploy('v1', { ...FAST, ...more })
  await r.run(15 * SECOND)
  const revisions = () => r.w.store.view(tx => tx.list('revision'))
  const outcomes = () =>
    revisions()
      .filter(({ stack }) => stack)
      .map(resultText)
  const ids = () =>
    r
      .running()
      .map(({ id }) => id)
      .toSorted()
  return { ...r, revisions, outcomes, ids }
}

t.test('a step in requests is decided within 8 s, even if a node does not respond', async t => {
  for (const isSilent of [false, true]) {
    const r = await aRig(t)
    await r.run(10 * SECOND)
    t.equal(r.load.queries, 0, 'nothing is polled without an autoscaled service')
    if (isSilent) r.load.unresponsive.add('n3')
    r.load.requests = () => 20
    await r.deploy('v1')
    await r.run(10.5 * SECOND)
    r.load.requests = () => (isSilent ? 225 : 150)
    await r.run(8 * SECOND)
    t.strictSame(r.changes, ['2>8'])
  }
})

t.test('the count returns after five minutes, without a revision', async t => {
  const r = await aBusyService(t)
  const [revisions, version] = [r.revisions().length, r.web().meta?.specVersion]
  r.load.requests = () => 21
  await r.run(5 * MINUTE - 5 * SECOND)
  t.equal(r.running().length, 8)
  await r.run(15 * SECOND)
  t.strictSame(r.changes, ['2>8', '8>2'])
  t.strictSame(
    [r.running().length, r.revisions().length, r.web().meta?.specVersion],
    [2, revisions, version],
  )
  t.match(
    autoscaleLines(r.web(), r.w.clock.now()).join('\n'),
    /2 → 8: 150 requests in flight \(target: 20 per task\)/,
  )
  await r.update({ autoscale: {} })
  await r.run(3 * SECOND)
  r.load.queries = 0
  await r.run(10 * SECOND)
  t.equal(r.load.queries, 0)
})

t.test('CPU usage is ignored at first, and a step is then decided within 15 s', async t => {
  const r = await aRig(t)
  const startMs = r.w.clock.now()
  r.load.cpus = atMs => (atMs < startMs + 29 * SECOND ? 4 : atMs < startMs + MINUTE ? 0.2 : 3)
  await r.deploy('v1', { autoscale: { min: 2, max: 10, cpus: 0.5 } })
  await r.run(MINUTE)
  t.strictSame(r.changes, [])
  await r.run(15 * SECOND)
  t.match(r.changes.join(), /^2>[3-6]$/)
  await r.run(MINUTE)
  t.equal(r.running().length, 6)
})

t.test('missing samples prevent a scale-down until their node is down', async t => {
  const r = await aBusyService(t)
  r.load.requests = () => 0
  r.load.unresponsive.add('n3')
  await r.run(6 * MINUTE)
  t.strictSame(r.changes, ['2>8'])
  t.equal(r.web().scaling?.blockedBy, 'cannot scale down: node n3 reports no request counts')
  r.w.agent('n3').silent = true
  await r.run(4 * MINUTE)
  t.strictSame(r.changes, ['2>8'], 'the window starts again')
  await r.run(2 * MINUTE)
  t.strictSame(r.changes, ['2>8', '8>2'])
})

t.test('deploys, rollbacks, canaries and a stop keep the count', async t => {
  const r = await aBusyService(t)
  const steps = {
    'a deploy': () => r.deploy('v2', { ...FAST, replicated: { replicas: 3 } }),
    'a canary': () =>
      r.deploy('v3', { ...FAST, rollout: { canary: { tasks: 1, bakeMs: 5 * SECOND } } }),
    'an atomic rollback': () => r.deploy('bad', FAST, true),
    'a stop': async () => {
      await r.control.stopStack({ name: 'shop' }, caller)
      await r.run(10 * SECOND)
      t.equal(r.running().length, 0)
      await r.control.startStack({ name: 'shop' }, caller)
    },
  }
  for (const [what, step] of Object.entries(steps)) {
    await step()
    await r.run(90 * SECOND)
    t.strictSame([r.running().length, r.changes], [8, ['2>8']], what)
  }
  t.match(r.outcomes(), [/succeeded/, /succeeded/, /succeeded/, /rolled back/])
})

t.test('a service scales up during a manual canary', async t => {
  const r = await aBusyService(t)
  await r.deploy('v2', { rollout: { canary: { tasks: 1, manual: true } } })
  await r.run(5 * SECOND)
  r.load.requests = () => 198
  await r.run(10 * SECOND)
  t.strictSame(r.images('web'), [...Array.from({ length: 10 }, () => 'v1'), 'v2'])
})

t.test('changing the settings restarts nothing, and reports a lower count', async t => {
  const r = await aBusyService(t)
  const ids = r.ids()
  await r.deploy('v1', { ...FAST, autoscale: { ...RANGE, max: 20, cpus: 1 } })
  await r.update({ autoscale: null, annotations: { ...r.web().spec?.annotations, name: 'web' } })
  await r.run(10 * SECOND)
  t.strictSame(
    [r.ids(), r.web().spec?.autoscale?.max],
    [ids, 20],
    'an old client keeps the settings',
  )
  const off = await r.deploy('v1', { ...FAST, autoscale: null, replicated: { replicas: 5 } })
  t.ok(off.steps?.some(({ details }) => details?.includes('tasks: 8 → 5')))
  t.match(off.warnings?.join(), 'the number of tasks falls from 8 to the replica count, 5')
  r.load.requests = () => 0
  await r.deploy('v1', FAST)
  await r.run(10 * SECOND)
  t.equal(
    r.ids().filter(id => ids.includes(id)).length,
    5,
    'autoscaling starts from the running count',
  )
})

t.test('a new count suspends autoscaling until it is resumed', async t => {
  const r = await aBusyService(t)
  const { warnings } = await r.update({ replicated: { replicas: 0 } })
  t.match(warnings?.join(), 'autoscaling is suspended; to resume it, run:')
  await r.run(20 * SECOND)
  t.equal(r.running().length, 0)
  await r.update({ autoscale: RANGE })
  await r.run(15 * SECOND)
  t.strictSame(r.changes, ['2>8', '2>8'])
})

t.test('tasks without room stop further scale-ups, and do not hold up a deploy', async t => {
  const task = { placement: { maxReplicasPerNode: 2 } }
  const r = await aBusyService(t, { task })
  r.load.requests = () => 300
  await r.run(20 * SECOND)
  t.strictSame([r.running().length, r.changes], [6, ['2>8']])
  t.equal(r.web().scaling?.blockedBy, 'cannot scale up: tasks are pending')
  await r.deploy('v2', { task, update: { parallelism: 1, monitorMs: SECOND } })
  await r.run(2 * MINUTE)
  t.strictSame(r.images('web'), ['v2', 'v2', 'v2', 'v2', 'v2', 'v2'])
  t.match(r.outcomes().at(-1), /succeeded/)
})

t.test('an update that cannot be placed takes no running task away', async t => {
  const r = await aBusyService(t)
  const task = { resources: { reservations: { generic: [{ kind: 'usb', count: 1 }] } } }
  await r.deploy('v2', { task, update: { parallelism: 1 } })
  await r.run(2 * MINUTE)
  t.strictSame([r.running().length, r.changes], [8, ['2>8']])
})

t.test('a crash loop is not scaled up', async t => {
  const r = await aRig(t)
  await r.deploy('v1')
  await r.run(5 * SECOND)
  for (const agent of r.w.agents.values())
    agent.outcome = task => (task.slot === 1 ? TaskState.FAILED : TaskState.RUNNING)
  for (const task of r.running().filter(({ slot }) => slot === 1))
    r.w.agent(task.nodeId).report(task, TaskState.FAILED)
  await r.run(15 * SECOND)
  r.load.requests = () => 150
  await r.run(MINUTE)
  t.strictSame(r.changes, [])
  t.equal(r.web().scaling?.blockedBy, 'cannot scale up: tasks are crash-looping')
})

t.test("the image's anonymous volumes stop the autoscaler", async t => {
  const r = await aRig(t)
  await r.deploy('v1')
  await r.w.store.update(tx => {
    const keptVolumes = make(v1.KeptVolumes, {
      slots: [{ slot: 1, nodeId: 'n1', volumes: { '/data': 'a' } }],
    })
    tx.update('service', { ...r.web(), keptVolumes })
  })
  r.load.requests = () => 150
  await r.run(30 * SECOND)
  t.strictSame(r.changes, [])
  t.match(r.web().scaling?.blockedBy, 'anonymous volume at /data')
  await t.rejects(
    r.update({ autoscale: { ...RANGE, min: 1, max: 1 } }),
    /scaling down would delete/,
  )
})

t.test('admission rejects services that cannot be scaled safely', async t => {
  const r = await aRig(t)
  const create = (spec: ReturnType<typeof aSpec>) =>
    r.control.createService({ spec, message: '' }, caller)
  const mounted = (mount: object) => ({
    task: { container: { mounts: [{ type: 1, target: '/d', ...mount }] } },
  })
  const joins = (name: string) => ({
    task: { container: { image: 'a:1', networkMode: `service:${name}` } },
  })
  const cases: readonly (readonly [ServiceSpecInit, RegExp])[] = [
    [{ replicated: undefined, global: {} }, /only supported for replicated services/],
    [{ autoscale: { ...RANGE, min: 0 } }, /scaling to zero is not supported/],
    [{ autoscale: { ...RANGE, max: 1 } }, /max: must be between min \(2\)/],
    [{ autoscale: { min: 1, max: 2 } }, /requires a target/],
    [{ autoscale: { ...RANGE, cpus: NaN } }, /cpus: must be at least/],
    [
      { autoscale: { ...RANGE, cpus: 1 }, task: { resources: { limits: { nanoCpus: 1e9 } } } },
      /less than the CPU limit/,
    ],
    [{ routes: [] }, /requests: requires a route/],
    [mounted({ source: 'data' }), /writable mount at \/d/],
    [mounted({ type: 0, source: '/srv' }), /writable mount at \/d/],
    [mounted({ source: 'data-{{.Task.Slot}}' }), /per-task data at \/d/],
    [mounted({}), /per-task data at \/d/],
    [mounted({ source: 'data', readOnly: true, volumeExclusive: true }), /exclusive volume/],
    [{ endpoint: { ports: [{ mode: 1, published: 81, target: 80 }] } }, /host ports/],
    [joins('other'), /another service's namespaces/],
  ]
  for (const [more, message] of cases) await t.rejects(create(webSpec('a:1', more)), message)
  await create(webSpec('a:1', mounted({ source: 'data', readOnly: true })))
  await t.rejects(create(aSpec('side', joins('web'))), /web, which is autoscaled/)
  await r.update({ autoscale: {} })
  await create(aSpec('side', joins('web')))
  await t.rejects(r.update({ autoscale: RANGE }), /another service joins/)
})
