// Goal: a bad update is one problem and one timely alert, which say what serves and why.
// Method: update a routed service through the Control API, and run the leader's loops and the alert
// loop in virtual time.
import t, { type Test } from 'tap'
import { AlertLoop } from '../../../manager/alerts/loop.ts'
import { currentProblems } from '../../../manager/api/cluster/problems.ts'
import { controlHandlers } from '../../../manager/api/control.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { make } from '../../../proto/codec.ts'
import {
  MountType,
  type ServiceSpecInit,
  TaskState,
  UpdateFailureAction,
  UpdateOrder,
  v1,
} from '../../../proto/index.ts'
import { migrationText, watchText } from '../../../services/release/watch-text.ts'
import { caller } from '../../manager/api/fixture.ts'
import { aNetwork, aWorld } from '../../manager/world.ts'
import { problemsIn } from './support.ts'

const DATA = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
const imageOf = (version: number): string => `web@sha256:${String(version).repeat(64)}`

async function site(t: Test, more: ServiceSpecInit = {}, mounts: typeof DATA = []) {
  const w = await aWorld(t, ['n1'])
  const deps = { ...w.deps, nodeId: () => 'n1' }
  const control = controlHandlers(deps)
  const describe = (fields: object) =>
    w.store.update(tx => {
      const node = tx.resolve('node', 'n1')
      const description = make(v1.NodeDescription, { ...node.description, ...fields })
      tx.update('node', { ...node, description })
    })
  await describe({ proxy: { running: true } })
  await w.store.update(tx => {
    const spec = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
    tx.create('network', aNetwork('ingress', { spec }))
    tx.create('channel', make(v1.AlertChannel, { id: 'ops', spec: { type: 'ntfy' } }))
  })
  const loop = new AlertLoop(loopDeps(w.deps), () => currentProblems(deps))
  loop.start()
  t.teardown(() => loop.stop())
  const specOf = (version: number) =>
    make(v1.ServiceSpec, {
      annotations: { name: 'web' },
      task: { container: { image: imageOf(version), mounts } },
      routes: [{ host: 'web.test', path: '/', port: 80 }],
      ...more,
    })
  await control.createService({ spec: specOf(1) }, caller)
  await w.run(10_000)
  const agent = w.agent('n1')
  const container = { exitCode: 3, lastLogLines: ['password=hunter2'] }
  agent.details = (_, state) => ({
    anonymousVolumes: {},
    ...(state === TaskState.FAILED && { container }),
  })
  const service = () => w.store.view(tx => tx.resolve('service', 'web'))
  return {
    w,
    control,
    service,
    describe,
    alerts: () => w.store.view(tx => tx.get('channel', 'ops')?.queue ?? []).flatMap(m => m.items),
    release: async (outcome: TaskState, forMs: number) => {
      agent.outcome = ({ spec }) =>
        spec?.container?.image === imageOf(2) ? outcome : TaskState.RUNNING
      const request = make(v1.UpdateServiceRequest, { id: 'web', spec: specOf(2) })
      await control.updateService(request, caller)
      await w.run(forMs)
    },
    crash: async (forMs: number) => {
      for (const task of w.running(service().id)) agent.report(task, TaskState.FAILED)
      await w.run(forMs)
    },
  }
}

t.test('a revision that fails while it is watched is one alert', async t => {
  const { w, control, service, release, crash, alerts } = await site(t)
  await release(TaskState.RUNNING, 20_000)
  t.match(
    watchText(service(), w.clock.now()),
    /another 4\ds; if it fails, the failed tasks are rolled back to service revision 1/,
  )
  await crash(10_000)
  t.same(await problemsIn(w), [])
  await crash(20_000)
  const message = /paused because .* exited with code 3; service revision 1 is serving$/
  t.match(await problemsIn(w), { length: 1, 0: { message, output: { 1: 'password=hunter2' } } })
  t.match(alerts(), [{ code: 'update-paused', message }])
  await w.run(60_000)
  t.equal(alerts().length, 1)
  t.notMatch(JSON.stringify(alerts()), /hunter2/)
  const { revisions } = await control.listRevisions({ id: 'web' }, caller)
  t.match(revisions?.[1]?.result, /^failed: .*; service revision 1 is serving$/)
  for (const forMs of [10_000, 1_000]) await crash(forMs)
  t.match(await problemsIn(w), [{ code: 'crash-loop' }], 'the working revision fails too')
  await w.run(15_000)
  t.match(alerts(), [{ code: 'update-paused' }, { code: 'crash-loop' }])
})

for (const [name, outcome] of [
  ['exits', TaskState.FAILED],
  ['never becomes ready', TaskState.STARTING],
  ['crashes after 20 s', TaskState.RUNNING],
] as const)
  t.test(`a new image that ${name} on its data is one alert within 45 s`, async t => {
    const { release, crash, alerts } = await site(t, {}, DATA)
    await release(outcome, 23_000)
    await crash(22_000)
    const message =
      /(is serving|after a crash); there is no automatic rollback to service revision 1/
    t.match(alerts(), [{ message, remedy: /skein service rollback web$/ }])
    await crash(45_000)
    t.equal(alerts().length, 1)
  })

t.test('an automatic rollback after the update has completed is reported once', async t => {
  const update = { failureAction: UpdateFailureAction.FAILURE_ROLLBACK, monitorMs: 5_000 }
  const { w, release, crash, alerts } = await site(t, { update })
  await release(TaskState.RUNNING, 20_000)
  for (const forMs of [10_000, 60_000]) await crash(forMs)
  const message = /^was rolled back .* exited with code 3/
  t.match(alerts(), { length: 1, 0: { code: 'rolled-back', message } })
  t.match(await problemsIn(w), [{ code: 'update-rolled-back', message }])
})

t.test('a slow start beside the old task is listed, but sends no alert yet', async t => {
  const { w, release, alerts } = await site(t, { update: { order: UpdateOrder.START_FIRST } })
  await release(TaskState.STARTING, 30_000)
  t.match(await problemsIn(w), [{ code: 'tasks-starting', message: /revision 1 is serving$/ }])
  await w.run(60_000)
  t.same(alerts(), [])
})

t.test('a route without a ready task is a problem within 30 s', async t => {
  const { w, crash } = await site(t)
  w.agent('n1').hangs = true
  await crash(20_000)
  t.same(await problemsIn(w), [])
  await w.run(10_000)
  t.match(await problemsIn(w), [{ code: 'replicas-missing' }, { code: 'route-failing' }])
})

t.test('an update that cannot proceed is a problem within 30 s', async t => {
  const { w, release, describe } = await site(t, { global: {} })
  await describe({ diskPressure: 'nearly full' })
  await release(TaskState.RUNNING, 30_000)
  t.match((await problemsIn(w)).at(-1), { code: 'blocked', message: /waiting for disk space/ })
})

t.test('a revision that waits for a dependency is a problem within 30 s', async t => {
  const { w } = await site(t, { routes: [], rollout: { dependsOn: [{ service: 'db' }] } })
  t.same(await problemsIn(w), [])
  await w.run(20_000)
  t.match(await problemsIn(w), [{ code: 'update-waiting', output: [/waiting for db/] }])
})

t.test('a successor explains that it is waiting for a slow stop', async t => {
  const { w, control, release } = await site(t, { drainWaitMs: 60_000 }, DATA)
  await release(TaskState.RUNNING, 5_000)
  const [next] = w.store.view(tx => tx.list('task')).filter(x => x.desiredState === TaskState.READY)
  const { explanation } = await control.explainTask({ id: next?.id ?? '' }, caller)
  t.match(explanation?.notes?.at(-1), /^waiting for the old task on n1 to stop .* is 10s/)
})

t.test('the crash loop of an update that failed on 0.4 comes with the rollback', async t => {
  const { w, release, service } = await site(t, { routes: [] }, DATA)
  await release(TaskState.FAILED, 60_000)
  const { rollbackVersion: _, ...known } = service()
  await w.store.update(tx => tx.update('service', { ...known, workingSpec: null, watch: null }))
  await w.run(5_000)
  const remedy = /can use the data, run: skein service rollback web$/
  t.match(await problemsIn(w), [{ code: 'crash-loop', message: /its update is paused/, remedy }])
})

t.test('an adopted update is not blamed on its image', async t => {
  const service = make(v1.Service, { watch: { migratedSlots: ['1'] } })
  t.match(migrationText(service), /because it is unknown whether the update has changed the data$/)
})
