// Goal: if only an unchanged service fails, the exit code and the message agree with the history.
// Method: run deploys against the real control API and outcome loop, and write the tasks directly.
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { declaredSettings } from '../../manager/workloads/stack/backup/declared-settings.ts'
import { loopDeps } from '../../manager/controller/loop.ts'
import { transition } from '../../manager/workloads/rollout/machine.ts'
import { deployOutcomes } from '../../manager/workloads/stack/outcome/loop.ts'
import { make } from '../../proto/codec.ts'
import { Monitoring, RolloutCode, type Service, TaskState, v1 } from '../../proto/index.ts'
import { resultText } from '../../services/release/deploy-outcome.ts'
import { reasonOf } from '../../services/release/rollout-text.ts'
import { aNode, aTask } from './builders.ts'
import { realControl } from './real-control.ts'

async function until(isDone: () => unknown): Promise<void> {
  while (!isDone()) await delay(5)
}

/** A stack with `db` and `web`, whose file changes `db`. */
async function aShop(t: Test) {
  const { store, deps, files, skein } = await realControl(t)
  const loop = deployOutcomes(loopDeps(deps), declaredSettings)
  loop.start()
  t.teardown(() => loop.stop())
  const edit = (tag: number) =>
    files.set(
      '/s.yml',
      `name: shop\nservices:\n  db: { image: "a:${tag}" }\n  web: { image: "b:1", restart: "no" }\n`,
    )
  /** Replaces the service's task, and completes its update. */
  const setTask = (name: string, state: TaskState) =>
    store.update(tx => {
      const service = tx.byName('service', `shop_${name}`)[0] as Service
      for (const { id } of tx.tasksOfService(service.id)) tx.delete('task', id)
      const desired = state === TaskState.RUNNING ? state : TaskState.SHUTDOWN
      // A recent start of `db` would excuse a crash of `web`.
      const times = { runningAtMs: 1, appliedAtMs: state === TaskState.FAILED ? Date.now() : 1 }
      const status = make(v1.TaskStatus, { state, ...times, monitoring: Monitoring.PROVEN })
      tx.create('task', { ...aTask(service, { order: tx.version, desired }), status })
      const reason = reasonOf(RolloutCode.REASON_TEXT)
      if (name === 'db' && service.previousSpec)
        tx.update('service', transition(service, { kind: 'complete', reason }, 1))
    })
  const history = () =>
    store.view(tx => tx.list('revision').filter(({ stack }) => stack)).map(resultText)
  await store.update(tx => tx.create('node', aNode('n1')))
  edit(1)
  await skein('deploy', '-d', '/s.yml')
  for (const name of ['db', 'web']) await setTask(name, TaskState.RUNNING)
  await until(() => history()[0] === 'succeeded')
  edit(2)
  /** Returns once the leader has recorded that `db` is deployed. */
  const deploy = async (...flags: string[]) => {
    const result = skein('deploy', ...flags, '/s.yml')
    await until(() => history().length === 2)
    await setTask('db', TaskState.RUNNING)
    await until(() => history()[1]?.startsWith('succeeded') === true)
    return { result }
  }
  return { setTask, history, deploy }
}

for (const flags of [[], ['--atomic']])
  t.test(`${['deploy', ...flags].join(' ')} reports a service that was already down`, async t => {
    const s = await aShop(t)
    await s.setTask('web', TaskState.FAILED)
    const { result } = await s.deploy(...flags)
    t.match(await result, {
      code: 1,
      stderr: /changes to shop are in effect, but the unchanged service shop_web is not up/,
    })
    t.same(s.history(), ['succeeded', 'succeeded, still being watched'])
  })

t.test('an atomic deploy that breaks an unchanged service exits with 4', async t => {
  const s = await aShop(t)
  const { result } = await s.deploy('--atomic', '--wait-watch')
  await s.setTask('web', TaskState.FAILED)
  await until(() => s.history().length === 3)
  for (const name of ['web', 'db']) await s.setTask(name, TaskState.RUNNING)
  t.match(await result, { code: 4, stderr: /rolled back to revision 1: shop_web failed/ })
})
