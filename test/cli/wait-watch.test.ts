// Goal: commands report a watch, a late failure and a later change truthfully.
// Method: run them against the real control API, and write to the store what a leader would.
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { transition } from '../../manager/workloads/rollout/machine.ts'
import { deployOutcomes } from '../../manager/workloads/stack/outcome/loop.ts'
import { declaredSettings } from '../../manager/workloads/stack/backup/declared-settings.ts'
import { loopDeps } from '../../manager/controller/loop.ts'
import { make } from '../../proto/codec.ts'
import { Monitoring, RolloutCode, type Service, TaskState, v1 } from '../../proto/index.ts'
import { reasonOf } from '../../services/release/rollout-text.ts'
import { NO_WATCH } from '../../services/release/working-revision.ts'
import { aNode, aService, aTask } from './builders.ts'
import { realControl } from './real-control.ts'
import { GOAL, snapshot, watch } from './waits.ts'

const failure = '19 of 20 responses of the new tasks were 5xx errors'
const failed = (service: Service): Service =>
  transition(
    service,
    { kind: 'pause', reason: reasonOf(RolloutCode.PAUSED_BY_FAILURE, { failure }) },
    1,
  )

async function until(isDone: () => unknown): Promise<void> {
  while (!isDone()) await delay(5)
}

async function deployed(t: Test) {
  const cli = await realControl(t)
  const { store } = cli
  const web = () => store.view(tx => tx.list('service'))[0] as Service
  const change = (to: (service: Service) => Service) =>
    store.update(tx => tx.update('service', to(web())))
  const edit = (tag: number, more = '') =>
    cli.files.set('/s.yml', `name: shop\nservices:\n  web:\n    image: img:${tag}\n${more}`)
  const complete = () =>
    store.update(tx => {
      const service = web()
      for (const { id } of tx.list('task')) tx.delete('task', id)
      const status = make(v1.TaskStatus, {
        state: TaskState.RUNNING,
        runningAtMs: 1,
        monitoring: Monitoring.PROVEN,
      })
      tx.create('task', { ...aTask(service, { order: tx.version }), status })
      const done = transition(
        service,
        { kind: 'complete', reason: reasonOf(RolloutCode.REASON_TEXT) },
        1,
      )
      tx.update('service', {
        ...done,
        watch: done.watch && { ...done.watch, completedAtMs: Date.now() },
      })
    })
  const skein = (line: string) => cli.skein(...line.split(' '))
  /** Returns when the command has stored its change. */
  const begin = async (line: string) => {
    const before = web().meta?.specVersion
    const result = skein(line)
    await until(() => web().meta?.specVersion !== before)
    return { result }
  }
  await store.update(tx => tx.create('node', aNode('n1')))
  edit(1)
  await skein('deploy -d /s.yml')
  await complete()
  edit(2)
  return { ...cli, skein, web, change, edit, complete, begin }
}

t.test('a command returns before the watch ends, unless --wait-watch is set', async t => {
  const s = await deployed(t)
  await s.skein('deploy -d /s.yml')
  await s.complete()
  t.match(await s.skein('deploy /s.yml'), {
    code: 0,
    stdout: 'shop is up',
    stderr: /keep watching shop_web .* up to \d+s/,
  })
  t.match(await s.skein('deploy --wait-watch --timeout 500ms /s.yml'), { code: 3 })
  t.match(await s.skein('deploy --wait-watch -d /s.yml'), { code: 125 })
  await s.change(service => ({ ...service, ...NO_WATCH }))
  t.match(await s.skein('deploy --wait-watch /s.yml'), { code: 0, stderr: /^(?!.*watching)/s })
})

t.test('a failure without a task prints its reason and what serves', async t => {
  const s = await deployed(t)
  const { result } = await s.begin('service update --wait-watch --env-add A=1 shop_web')
  await s.change(failed)
  t.match(await result, {
    code: 5,
    stderr: /19 of 20.*revision 1 is serving.*skein logs shop_web\n/s,
  })
})

t.test('an atomic deploy that fails after its success exits with 4', async t => {
  const s = await deployed(t)
  const loop = deployOutcomes(loopDeps(s.deps), declaredSettings)
  loop.start()
  t.teardown(() => loop.stop())
  const { result } = await s.begin('deploy --atomic --wait-watch /s.yml')
  await s.complete()
  await until(() =>
    s.store.view(tx => tx.list('revision')).some(each => each.outcome?.services[0]?.watched),
  )
  await s.change(failed)
  await until(() => s.web().spec?.task?.container?.image.includes('img:1'))
  await s.complete()
  t.match(await result, { code: 4, stderr: /^(?!.*service resume).*rolled back to revision 1/s })
})

t.test('a superseded deploy is not up, and fails if its change is gone', async t => {
  for (const [tag, code] of [
    [3, 1],
    [2, 0],
  ] as const) {
    const s = await deployed(t)
    const { result } = await s.begin('deploy /s.yml')
    s.edit(tag, '    environment: [A=1]\n')
    await s.skein('deploy -d /s.yml')
    await s.complete()
    const ended = await result
    t.equal(ended.code, code)
    t.match(ended.stdout + ended.stderr, /^(?!.*is up).*superseded/s)
  }
})

t.test('an update is superseded only if a later one replaces its change', async t => {
  const withEnv = (specVersion: number, ...env: string[]): Service => ({
    ...aService({ specVersion, spec: { task: { container: { image: 'i', env } } } }),
    previousSpec: aService({ image: 'i' }).spec,
  })
  const goal = { ...GOAL, action: 'update', written: withEnv(5, 'A=1') } as const
  const after = (...env: string[]) => watch(goal, [[0, snapshot(withEnv(6, ...env), [])]]).outcome
  t.match(after('A=2'), { exit: 1, reason: 'superseded' })
  t.same(after('A=1', 'B=1'), { kind: 'waiting' })
})

t.test('crashes that a dependency caused do not end the wait', async t => {
  const progress = (excusedAtMs: number) => {
    const web = { ...aService(), watch: make(v1.RevisionWatch, { checkedAtMs: 9, excusedAtMs }) }
    const status = make(v1.TaskStatus, { state: TaskState.FAILED, appliedAtMs: 9 })
    const tasks = [1, 2, 3].map(order => ({ ...aTask(web, { order }), status }))
    return watch(GOAL, [[0, snapshot(web, tasks)]])
  }
  t.match(progress(9), { outcome: { kind: 'waiting' }, note: 'another service was down' })
  t.match(progress(8).outcome, { kind: 'failed' })
})

t.test('a start waits for the working revision before it reports the failed update', async t => {
  const old = aService({ specVersion: 4, image: 'old', replicas: 1 })
  const working = { workingSpec: old.spec, watch: make(v1.RevisionWatch, { workingVersion: 4 }) }
  const web = failed({ ...aService({ replicas: 1 }), ...working })
  const at = (state: TaskState) =>
    watch({ ...GOAL, action: 'keep' }, [[0, snapshot(web, [aTask(old, { state })])]]).outcome
  t.same(at(TaskState.STARTING), { kind: 'waiting' })
  t.match(at(TaskState.RUNNING), { exit: 5, verdict: { serving: 'working revision is serving' } })
})
