// Goal: a workload has a problem exactly while it needs attention.
// Method: run the leader's control loops in virtual time, and list the problems at short intervals.
import t from 'tap'
import { beginRun } from '../../../manager/workloads/schedules/runs.ts'
import { make } from '../../../proto/codec.ts'
import {
  MountType,
  NodeAvailability,
  PublishMode,
  RestartCondition,
  type Service,
  TaskState,
  UpdateOrder,
  v1,
} from '../../../proto/index.ts'
import { aService, aTaskSpec, aWorld, type SpecInit, type World } from '../../manager/world.ts'
import { problemsIn } from './support.ts'

const replicated = (replicas: number): SpecInit => ({ replicated: { replicas } })
const ROUTES = [{ host: 'web.test', path: '/', port: 80 }]

/** Returns each distinct list of problems that appears during the period. */
async function during(w: World, ms: number): Promise<readonly string[]> {
  const seen = new Set<string>()
  for (let passedMs = 0; passedMs < ms; passedMs += 250) {
    seen.add((await problemsIn(w)).map(({ code, name }) => `${code} ${name}`).join())
    await w.run(250)
  }
  return [...seen]
}

function setAvailability(w: World, id: string, availability: NodeAvailability): Promise<unknown> {
  return w.store.update(tx => {
    const node = tx.resolve('node', id)
    tx.update('node', { ...node, spec: make(v1.NodeSpec, { ...node.spec, availability }) })
  })
}

for (const order of [UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST])
  t.test(`a deploy, an update (order ${order}) and scaling are not problems`, async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    const web = await w.create(
      aService('web', { ...replicated(3), update: { parallelism: 1, order } }),
    )
    t.same(await during(w, 10_000), [''])
    await w.update(web.id, () => ({ task: make(v1.TaskSpec, { container: { image: 'web:2' } }) }))
    t.same(await during(w, 30_000), [''])
    t.same(
      w.running(web.id).map(({ spec }) => spec?.container?.image),
      ['web:2', 'web:2', 'web:2'],
    )
    for (const replicas of [6, 0]) {
      await w.update(web.id, () => replicated(replicas))
      t.same(await during(w, 10_000), [''])
    }
  })

t.test('an update that waits for its own task to free a node is not a problem', async t => {
  const w = await aWorld(t, ['n1'])
  const task = (image: string) =>
    aTaskSpec({ container: { image }, resources: { reservations: { nanoCpus: 3e9 } } })
  const web = await w.create(aService('web', { task: task('web:1'), drainWaitMs: 20_000 }))
  await w.run(1_000)
  await w.update(web.id, () => ({ task: make(v1.TaskSpec, task('web:2')) }))
  t.same(await during(w, 40_000), [''])
  t.equal(w.running(web.id)[0]?.spec?.container?.image, 'web:2')
})

t.test('a drained node is not a problem, even when it is then shut down', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  await w.create(aService('web', replicated(3)))
  await w.create(aService('agent', { global: {} }))
  await w.run(1_000)
  await setAvailability(w, 'n3', NodeAvailability.DRAIN)
  t.same(await during(w, 10_000), [''])
  w.agent('n3').silent = true
  t.same(await during(w, 60_000), [''])
})

t.test('a lost node is one problem, unless a service has no other task', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const pinned = aTaskSpec({ placement: { constraints: ['node.hostname==n3'] } })
  await w.create(aService('web', replicated(3)))
  await w.create(aService('agent', { global: {} }))
  await w.create(aService('db', { task: pinned }))
  await w.run(1_000)
  w.agent('n3').silent = true
  await w.run(60_000)
  t.same(await during(w, 5_000), ['node-down n3,tasks-pending db'])
  t.match(await problemsIn(w), [{ remedy: /skein node rm n3$/ }, { severity: 'critical' }])
})

t.test('a crash loop is one problem until a task keeps running', async t => {
  const w = await aWorld(t, ['n1'])
  const agent = w.agent('n1')
  const container = { exitCode: 1, lastLogLines: ['\u001b[31mpassword=hunter2\u0007'] }
  agent.details = (_, state) => (state === TaskState.FAILED ? { container } : {})
  const web = await w.create(aService('web'))
  const crash = async (): Promise<void> => {
    await w.until(() => w.running(web.id).length > 0, 60_000)
    for (const task of w.running(web.id)) agent.report(task, TaskState.FAILED)
    await w.run(100)
  }
  await crash()
  t.same(await during(w, 8_000), [''], 'a single failure is not a loop')
  await crash()
  t.same(await during(w, 30_000), ['crash-loop web'])
  t.equal(w.running(web.id).length, 1, 'including while its task is running')
  t.match(await problemsIn(w), [
    {
      message: /^has failed 2 times in a row \(exit code 1\)$/,
      output: ['password=hunter2\\x07'],
      fields: { failures: 2, running: 1, desired: 1 },
    },
  ])
  await w.run(60_000)
  t.same(await during(w, 1_000), [''])
  await w.store.update(tx => tx.create('node', make(v1.Node, { id: 'n2', spec: {} })))
  w.connect('n2')
  await setAvailability(w, 'n1', NodeAvailability.DRAIN)
  t.same(await during(w, 10_000), [''], 'moving the task does not bring the problem back')
})

for (const [replicas, seen] of [
  [1, ['tasks-starting web', 'replicas-missing web']],
  [2, ['tasks-starting web']],
] as const)
  t.test(`a slow start in an update of ${replicas} replicas is an outage if none runs`, async t => {
    const w = await aWorld(t, ['n1'])
    const update = { parallelism: 1, order: UpdateOrder.STOP_FIRST }
    const web = await w.create(aService('web', { ...replicated(replicas), update }))
    await w.until(() => w.running(web.id).length === replicas, 5_000)
    w.agent('n1').outcome = () => TaskState.STARTING
    await w.update(web.id, () => ({ task: make(v1.TaskSpec, { container: { image: 'web:2' } }) }))
    t.same(await during(w, 20_000), [''])
    await w.run(10_000)
    t.same(await during(w, 30_000), seen)
  })

for (const mode of [replicated(1), { global: {} }])
  t.test(`a task that is not restarted is missing (${Object.keys(mode).join()})`, async t => {
    const w = await aWorld(t, ['n1'])
    w.agent('n1').outcome = () => TaskState.FAILED
    const task = aTaskSpec({ restart: { condition: RestartCondition.NONE } })
    await w.create(aService('web', { ...mode, task }))
    await w.run(500)
    t.same(await during(w, 10_000), ['replicas-missing web'])
  })

t.test('a task that never starts is missing after ten minutes', async t => {
  const w = await aWorld(t, ['n1'])
  w.agent('n1').hangs = true
  await w.create(aService('web'))
  await w.run(590_000)
  t.same(await during(w, 20_000), ['', 'replicas-missing web'])
})

for (const mode of [replicated(1), { global: {} }])
  t.test(`a ${Object.keys(mode)[0]} one-off service is a problem only if it failed`, async t => {
    const w = await aWorld(t, ['n1'])
    w.agent('n1').outcome = ({ serviceName }) =>
      serviceName === 'bad' ? TaskState.FAILED : TaskState.COMPLETE
    for (const [name, condition] of [
      ['never', RestartCondition.NONE],
      ['on-failure', RestartCondition.ON_FAILURE],
      ['bad', RestartCondition.NONE],
    ] as const)
      await w.create(aService(name, { ...mode, task: aTaskSpec({ restart: { condition } }) }))
    const task = aTaskSpec({ restart: { condition: RestartCondition.NONE } })
    const endpoint = { ports: [{ target: 80, published: 80, mode: PublishMode.HOST }] }
    await w.create(aService('site', { ...mode, task, endpoint }))
    await w.run(6_000)
    t.same(await during(w, 10_000), ['replicas-missing bad,replicas-missing site'])
  })

t.test('a job is a problem only if its last run failed', async t => {
  const w = await aWorld(t, ['n1'])
  w.agent('n1').outcome = ({ serviceName }) =>
    serviceName === 'bad' ? TaskState.FAILED : TaskState.COMPLETE
  for (const name of ['good', 'bad']) {
    const spec = make(v1.ServiceSpec, {
      annotations: { name },
      task: aTaskSpec({ restart: { condition: RestartCondition.NONE } }),
      replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
    })
    await w.create(beginRun({ ...aService(name), spec }, { dueAtMs: 0, nowMs: w.clock.now() }))
  }
  await w.run(1_000)
  t.same(await during(w, 10_000), ['job-failed bad'])
  t.match(await problemsIn(w), [{ remedy: /skein job run bad$/ }])
})

t.test('replicas on one node are a problem only if they could be spread', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  await setAvailability(w, 'n2', NodeAvailability.PAUSE)
  const create = (name: string, task = aTaskSpec()): Promise<Service> =>
    w.create(aService(name, { ...replicated(2), task }))
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data', readOnly: true }]
  await create('web')
  await create('pinned', aTaskSpec({ placement: { constraints: ['node.hostname==n1'] } }))
  await create('limited', aTaskSpec({ placement: { constraints: ['node.hostname!=n2'] } }))
  await create('stored', aTaskSpec({ container: { image: 'web:1', mounts } }))
  t.same(await during(w, 10_000), [''], 'only one node accepts tasks')
  await setAvailability(w, 'n2', NodeAvailability.ACTIVE)
  t.match(await problemsIn(w), [{ remedy: 'skein rebalance web', fields: { nodes: ['n1'] } }])
  t.same(await during(w, 1_000), ['replicas-on-one-node web'])
})

t.test('a route that was scaled to 0 is not a problem, but one with a pending task is', async t => {
  const w = await aWorld(t, ['n1'])
  const web = await w.create(aService('web', { ...replicated(0), routes: ROUTES }))
  await w.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    const description = make(v1.NodeDescription, { ...node.description, proxy: { running: true } })
    tx.update('node', { ...node, description })
  })
  t.same(await during(w, 10_000), [''])
  const task = make(v1.TaskSpec, aTaskSpec({ placement: { constraints: ['node.id==none'] } }))
  await w.update(web.id, () => ({ ...replicated(1), task }))
  t.same(await during(w, 10_000), ['', 'tasks-pending web,route-failing web.test'])
})

t.test('a task that does not become healthy is a problem after its start period', async t => {
  const w = await aWorld(t, ['n1'])
  w.agent('n1').outcome = () => TaskState.STARTING
  const healthcheck = { test: ['CMD', 'false'], startPeriodMs: 50_000 }
  await w.create(aService('web', { task: aTaskSpec({ container: { image: 'a', healthcheck } }) }))
  await w.run(48_000)
  t.same(await during(w, 4_000), ['', 'tasks-starting web'])
})

t.test('database replicas that already share a directory are reported', async t => {
  const w = await aWorld(t, ['n1'])
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
  const task = (image: string) => aTaskSpec({ container: { image, mounts } })
  const db = await w.create(aService('db', { ...replicated(2), task: task('web:1') }))
  await w.run(5_000)
  t.same(await during(w, 500), [''])
  await w.update(db.id, () => ({ task: make(v1.TaskSpec, task('redis:7')) }))
  await w.run(60_000)
  t.match(await problemsIn(w), [{ code: 'database-shared', message: /db.1, db.2.* data on n1/ }])
  await w.update(db.id, () => replicated(1))
  await w.run(10_000)
  t.same(await during(w, 500), [''])
})
