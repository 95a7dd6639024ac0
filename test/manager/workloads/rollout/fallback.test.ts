// Goal: a slot runs the last revision that worked until the new one works there, unless its data
// forbids that, and nothing is undone after the watch.
// Method: send releases through the Control API to in-memory agents, which fail chosen tasks.
import t, { type Test } from 'tap'
import { UNWATCHED_UPDATE } from '../../../../manager/upgrade/rollouts.ts'
import { convertOldShapes, hasOldShapes } from '../../../../manager/upgrade/shapes.ts'
import { isDesired } from '../../../../services/task/task.ts'
import {
  DependencyCondition,
  MountType,
  type ServiceSpecInit,
  type Task,
  TaskState,
  UpdateFailureAction,
  UpdateState,
} from '../../../../proto/index.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aCluster, MINUTE, THREE } from './cluster.ts'
import { dataObstacle, servingText } from '../../../../services/release/serving-text.ts'

const DATA = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
const versionOf = (task: Task): string => task.spec?.container?.hostname ?? ''

/** Starts version "good". The tasks of a version that begins with "bad" fail immediately. */
async function aSite(t: Test, base: ServiceSpecInit = {}, mounts: typeof DATA = []) {
  const { w, control, service } = await aCluster(t)
  for (const agent of w.agents.values()) {
    const usual = agent.outcome
    agent.outcome = task =>
      task.serviceName === 'web' && versionOf(task).startsWith('bad')
        ? TaskState.FAILED
        : usual(task)
  }
  const web = () => service('web')
  const change = async (request: object): Promise<void> => {
    await control.updateService(
      { id: web().id, specVersion: 0, spec: null, rollback: false, ...request },
      caller,
    )
    await w.run(15 * SECOND)
  }
  const specOf = (hostname: string, image = 'web:1', more: ServiceSpecInit = {}) =>
    aSpec('web', {
      ...base,
      ...more,
      task: { ...more.task, container: { image, hostname, mounts } },
    } as ServiceSpecInit)
  await control.createService({ spec: specOf('good') }, caller)
  await w.run(5 * SECOND)
  const running = () => w.running(web().id).toSorted((a, b) => a.slot - b.slot)
  return {
    w,
    control,
    web,
    running,
    release: (...args: Parameters<typeof specOf>) => change({ spec: specOf(...args) }),
    rollBack: (more = {}) => change({ rollback: true, ...more }),
    serving: () => running().map(versionOf).join(' '),
    stored: () => web().spec?.task?.container?.hostname,
    state: () => web().updateStatus?.state,
    async crash(slot = 1): Promise<void> {
      for (const task of running().filter(each => each.slot === slot))
        w.agent(task.nodeId).report(task, TaskState.FAILED)
      await w.run(13 * SECOND)
    },
  }
}

t.test('a failed update pauses, and all slots run the working revision', async t => {
  const s = await aSite(t, THREE)
  const untouched = s.running().slice(1)
  await s.release('bad')
  t.strictSame(
    [s.state(), s.stored(), s.serving()],
    [UpdateState.UPDATE_PAUSED, 'bad', 'good good good'],
  )
  t.strictSame(s.running().slice(1), untouched)
  await s.crash(2)
  await s.release('bad', 'web:1', { replicated: { replicas: 4 } })
  t.equal(s.serving(), 'good good good good', 'after a crash and a scale')

  for (const agent of s.w.agents.values()) agent.outcome = () => TaskState.RUNNING
  await s.control.pauseUpdate({ id: s.web().id, paused: false }, caller)
  await s.w.run(15 * SECOND)
  t.equal(s.serving(), 'bad bad bad bad', 'resume tries again')
})

t.test('a slot restarts with the working revision while the new one fits nowhere', async t => {
  const s = await aSite(t)
  await s.release('typo', 'web:1', {
    task: { placement: { constraints: ['node.hostname==nope'] } },
  })
  await s.crash()
  t.strictSame([s.state(), s.serving()], [UpdateState.UPDATING, 'good'])
})

t.test('repeated crashes fail a revision only during the watch', async t => {
  const s = await aSite(t)
  await s.release('second')
  await s.crash()
  t.strictSame([s.state(), s.serving()], [UpdateState.UPDATE_COMPLETED, 'second'], 'one crash')
  await s.crash()
  t.strictSame([s.state(), s.serving()], [UpdateState.UPDATE_PAUSED, 'good'], 'two crashes')

  await s.release('third')
  await s.w.run(MINUTE)
  for (const _ of [1, 2]) await s.crash()
  t.strictSame([s.web().watch, s.serving()], [null, 'third'], 'after the minute')

  await s.w.run(MINUTE)
  await s.release('fourth', 'web:1', { update: { monitorMs: 2 * SECOND } })
  for (const _ of [1, 2]) await s.crash()
  t.equal(s.serving(), 'fourth', 'with an explicit monitor')
})

t.test('old code does not return to data on which another image has run', async t => {
  const s = await aSite(t, {}, DATA)
  await s.release('bad-variable')
  t.equal(s.serving(), 'good', 'the same image')
  await s.release('bad-image', 'web:2')
  t.strictSame([s.serving(), s.web().watch?.migratedSlots], ['', ['1']])
  await s.release('bad-image', 'web:2', { replicated: { replicas: 2 } })
  t.equal(s.serving(), '', 'an added replica shares the data')
  await s.release('bad-image', 'web:2')
  await s.release('bad-again', 'web:1')
  t.equal(s.serving(), '', 'a later failure does not forget that')
  await s.rollBack()
  t.equal(s.serving(), 'good', 'a user may')
  const update = { failureAction: UpdateFailureAction.FAILURE_ROLLBACK }
  await s.release('bad-image', 'web:2', { update })
  t.strictSame([s.stored(), s.serving()], ['good', 'good'], 'and so may an explicit failure action')
})

t.test('after a hook with another image, only the slots that were not updated restart', async t => {
  const s = await aSite(t, THREE)
  await s.release('bad', 'web:2', { rollout: { before: { command: ['migrate'] } } })
  await s.crash(2)
  t.strictSame([s.serving(), s.web().watch?.migratedSlots], ['good good', ['1']])
})

t.test('a slot does not return to a volume that another service has taken over', async t => {
  const mounts = [...DATA]
  const s = await aSite(t, {}, mounts)
  const spec = aSpec('db', { task: { container: { image: 'db:1', mounts: mounts.splice(0) } } })
  await s.release('second')
  await s.control.createService({ spec }, caller)
  for (const _ of [1, 2]) await s.crash()
  t.strictSame([s.state(), s.serving()], [UpdateState.UPDATE_PAUSED, 'second'])
})

t.test('a dependency that runs the new image to completion counts as a hook', async t => {
  const s = await aSite(t)
  const spec = aSpec('migrate', { replicatedJob: {}, task: { container: { image: 'web:2' } } })
  await s.control.createService({ spec }, caller)
  const dependsOn = [{ service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }]
  await s.release('bad', 'web:2', { rollout: { dependsOn } })
  t.strictSame([s.state(), s.serving()], [UpdateState.UPDATE_PAUSED, ''])
})

t.test("Docker's rollback to a spec that never worked is watched", async t => {
  const s = await aSite(t)
  await s.release('crashing')
  for (const _ of [1, 2]) await s.crash()
  await s.rollBack({ toPrevious: true })
  t.equal(s.state(), UpdateState.ROLLBACK_COMPLETED)
  await s.rollBack({ toPrevious: true })
  for (const _ of [1, 2]) await s.crash()
  t.strictSame([s.stored(), s.serving()], ['crashing', 'good'])
})

t.test('a rollback reaches a revision that worked', async t => {
  const s = await aSite(t)
  for (const version of ['bad1', 'bad2']) await s.release(version)
  t.equal(s.web().previousSpec?.task?.container?.hostname, 'bad1')
  await s.rollBack({ toPrevious: true })
  t.strictSame([s.stored(), s.serving()], ['bad1', 'good'], "Docker's rollback")
  const before = s.running()
  await s.rollBack()
  t.strictSame([s.stored(), s.running()], ['good', before])
  await t.rejects(s.rollBack(), /never worked/)

  for (const version of ['bad3', 'fixed']) await s.release(version)
  await s.w.run(MINUTE)
  await s.rollBack()
  t.equal(s.serving(), 'good', 'after the watch')
})

t.test('an adopted update does not protect a failing slot that has no data', async t => {
  const s = await aSite(t, THREE)
  await s.release('bad')
  const { rollbackVersion: _, ...known } = s.web()
  const [first, ...others] = s.w.store.view(tx => tx.tasksOfService(known.id)).filter(isDesired)
  const failing = { ...first, spec: known.spec?.task, status: null }
  const service = { ...known, workingSpec: null, watch: null }
  const tx = { tasksOfService: () => [failing, ...others], get: () => undefined }
  t.same(UNWATCHED_UPDATE.convert(service, tx as never, s.w.clock.now()).watch?.migratedSlots, [])
})

t.test('an update that a 0.4 leader has written keeps its working revision', async t => {
  const s = await aSite(t, THREE)
  await s.release('bad')
  const { rollbackVersion: _, ...known } = s.web()
  await s.w.store.update(tx => tx.update('service', { ...known, workingSpec: null, watch: null }))
  await convertOldShapes(s.w.store, s.w.clock.now())
  t.notOk(s.w.store.view(hasOldShapes))
  await s.w.run(SECOND)
  await s.crash(2)
  t.equal(s.serving(), 'good good good')
})

for (const request of [{}, { revision: 1 }])
  t.test(`a rollback ${JSON.stringify(request)} that no longer works falls back`, async t => {
    const s = await aSite(t)
    await s.release('second')
    await s.rollBack(request)
    t.strictSame([s.state(), s.serving()], [UpdateState.ROLLBACK_COMPLETED, 'good'])
    for (const _ of [1, 2]) await s.crash()
    t.strictSame([s.state(), s.serving()], [UpdateState.ROLLBACK_PAUSED, 'second'])
    t.equal(servingText(s.web(), s.running()), 'service revision 2 is serving')
    await s.control.pauseUpdate({ id: s.web().id, paused: false }, caller)
    await s.w.run(80 * SECOND)
    t.strictSame([s.web().watch, s.serving()], [null, 'good'], 'resume tries again')
  })

t.test('a starting task is no obstacle once its slot is returning', async t => {
  const s = await aSite(t, {}, DATA)
  const good = s.running()[0] as Task
  for (const agent of s.w.agents.values()) agent.outcome = () => TaskState.STARTING
  await s.release('slow')
  const tasks = s.w.tasks(s.web().id).filter(isDesired)
  t.match(dataObstacle(s.web(), tasks), /no automatic rollback to/)
  const returning = { ...good, id: 'next', status: null, createdOrder: Number.MAX_SAFE_INTEGER }
  t.equal(dataObstacle(s.web(), [...tasks, returning]), '')
})
