// Goal: when a user pauses an update, a rollback or a canary, no more tasks are replaced until it
// is resumed, while failures, scaling and new specs are still handled.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t from 'tap'
import { RolloutPhase, type Service, TaskState, UpdateState } from '../../../../proto/index.ts'
import { anAdmin } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aCluster, CANARY, MINUTE, THREE } from './cluster.ts'

const SLOW = { ...THREE, update: { parallelism: 1, delayMs: 5 * SECOND, monitorMs: SECOND } }
const at = (replicas: number) => ({ ...SLOW, replicated: { replicas } })

/** Starts an update of three tasks, and pauses it after the first task has been replaced. */
async function paused(t: import('tap').Test) {
  const cluster = await aCluster(t)
  const ann = await anAdmin(cluster.w.store, 'ann')
  const { w, control, service, deploy } = cluster
  const pause = (isPaused: boolean) => control.pauseUpdate({ id: 'web', paused: isPaused }, ann)
  await deploy('web', 'web:1', null, SLOW)
  await t.rejects(pause(true), { message: 'service web: no update is in progress' })
  await t.rejects(pause(false), { message: 'service web: there is no paused update to resume' })
  await deploy('web', 'web:2', null, SLOW)
  await pause(true)
  await w.run(MINUTE)
  t.match(service('web').updateStatus, {
    state: UpdateState.UPDATE_PAUSED,
    message: 'update paused by ann',
  })
  return { ...cluster, pause }
}

const isDone = ({ updateStatus }: Service) => updateStatus?.state === UpdateState.UPDATE_COMPLETED

t.test('no further task is replaced until the update is resumed', async t => {
  const { w, service, images, pause } = await paused(t)
  t.same(images('web'), ['web:1', 'web:1', 'web:2'])
  await pause(true)
  t.equal(service('web').updateStatus?.message, 'update paused by ann', 'it is paused already')
  await pause(false)
  await w.run(2 * SECOND)
  t.same(images('web'), ['web:1', 'web:2', 'web:2'], 'one task at a time, as before')
  await w.run(30 * SECOND)
  t.same(images('web'), ['web:2', 'web:2', 'web:2'])
  t.ok(isDone(service('web')))
  const actions = w.store.events.flatMap(({ kind, action }) => (kind === 'service' ? action : []))
  t.match(actions.join(' '), /update-begin update-pause update-resume update-complete/)
})

t.test('a task that fails meanwhile is restarted, and the update stays paused', async t => {
  const { w, service, images } = await paused(t)
  const [task] = w.running(service('web').id)
  if (task) w.agent(task.nodeId).report(task, TaskState.FAILED)
  await w.run(30 * SECOND)
  t.equal(images('web').length, 3)
  t.equal(service('web').updateStatus?.state, UpdateState.UPDATE_PAUSED)
})

t.test('scaling leaves the update paused and preserves the previous spec', async t => {
  const { w, control, service, deploy, images } = await paused(t)
  const ann = await anAdmin(w.store, 'ann')
  await deploy('web', 'web:2', null, at(4))
  await w.run(30 * SECOND)
  t.same(images('web'), ['web:1', 'web:1', 'web:1', 'web:2'])
  t.equal(service('web').updateStatus?.state, UpdateState.UPDATE_PAUSED)
  await control.updateService({ id: 'web', specVersion: 0, spec: null, rollback: true }, ann)
  await w.run(MINUTE)
  t.same(images('web'), ['web:1', 'web:1', 'web:1', 'web:1'])
})

t.test('a new image begins a new update, and the same spec resumes the paused one', async t => {
  for (const image of ['web:2', 'web:3']) {
    const { w, service, deploy, images } = await paused(t)
    await deploy('web', image, null, SLOW)
    await w.run(MINUTE)
    t.same(images('web'), [image, image, image])
    t.ok(isDone(service('web')))
  }
})

t.test('a rollback can be paused and resumes as a rollback', async t => {
  const { w, control, service, images, pause } = await paused(t)
  const ann = await anAdmin(w.store, 'ann')
  await control.updateService({ id: 'web', specVersion: 0, spec: null, rollback: true }, ann)
  await pause(true)
  t.match(service('web').updateStatus, { message: 'rollback paused by ann' })
  await pause(false)
  await w.run(MINUTE)
  t.same(images('web'), ['web:1', 'web:1', 'web:1'])
  t.equal(service('web').updateStatus?.state, UpdateState.ROLLBACK_COMPLETED)
})

t.test('resuming an update that failures have paused tries all tasks again', async t => {
  const { w, control, service, deploy, images } = await aCluster(t)
  const ann = await anAdmin(w.store, 'ann')
  await deploy('web', 'web:1', null, SLOW)
  for (const agent of w.agents.values())
    agent.outcome = task =>
      task.spec?.container?.image === 'web:2' ? TaskState.FAILED : TaskState.RUNNING
  await deploy('web', 'web:2', null, SLOW)
  await w.run(10 * SECOND)
  t.match(service('web').updateStatus?.message, /^update paused due to failure/)
  for (const agent of w.agents.values()) agent.outcome = () => TaskState.RUNNING
  await control.pauseUpdate({ id: 'web', paused: false }, ann)
  await w.run(MINUTE)
  t.same(images('web'), ['web:2', 'web:2', 'web:2'])
  t.ok(isDone(service('web')))
})

t.test('a paused canary is promoted only by a user or after it is resumed', async t => {
  for (const isPromoted of [true, false]) {
    const { w, control, service, deploy, images } = await aCluster(t)
    const ann = await anAdmin(w.store, 'ann')
    await deploy('web', 'web:1', null, SLOW)
    await deploy('web', 'web:2', CANARY, SLOW)
    await control.pauseUpdate({ id: 'web', paused: true }, ann)
    await w.run(5 * MINUTE)
    t.same(images('web'), ['web:1', 'web:1', 'web:1', 'web:2'])
    t.match(service('web'), {
      updateStatus: { state: UpdateState.UPDATE_PAUSED },
      rollout: { phase: RolloutPhase.ROLLOUT_CANARY, message: /^update paused by ann/ },
    })
    if (isPromoted) await control.decideRollout({ id: 'web', promote: true }, ann)
    else await control.pauseUpdate({ id: 'web', paused: false }, ann)
    await w.run(MINUTE)
    t.same(images('web'), ['web:2', 'web:2', 'web:2'])
  }
})
