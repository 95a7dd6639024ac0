// Goal: a failed rollback leaves the newer image serving, and deploys wait for running migrations.
// Method: run the leader's loops in virtual time, with tasks that end when the test says so.
import t, { type Test } from 'tap'
import {
  DependencyCondition,
  MountType,
  RestartCondition,
  TaskState,
  WaitReason,
} from '../../../../proto/index.ts'
import { HOOK_LIMIT_MS } from '../../../../services/release/rollout.ts'
import { caller } from '../../api/fixture.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, HOOK, spec } from './fixture.ts'
import { updateWait } from '../../../../services/wait/stored.ts'

const mounts = [{ type: MountType.BIND, source: '/srv/data', target: '/data' }]
const site = (image: string) => [
  spec('web', image, { ...HOOK, task: { container: { mounts } } }),
  spec('worker', image),
]

async function aShop(t: Test) {
  const s = await aStack(t)
  s.failing.delete('web-before v2')
  const agent = s.w.agent('n1')
  const end = (name: string, state: TaskState): void => {
    for (const task of s.w.tasks(s.service(name).id))
      if (task.status?.state === TaskState.RUNNING) agent.report(task, state)
  }
  return { ...s, agent, end }
}

for (const [seconds, atomic] of [
  [4, false],
  [80, false],
  [20, true],
] as const)
  t.test(`the newer image returns if a rollback after ${seconds} s fails on its data`, async t => {
    const s = await aShop(t)
    await s.deploy(site('v1'))
    await s.start(site('v2'), { atomic })
    await s.run(seconds * SECOND)
    t.equal(s.running()['web'], 'v2')
    s.failing.add('web v1').add('worker v2')
    if (atomic) s.end('worker', TaskState.FAILED)
    else await s.back(1)
    await s.run(40 * SECOND)
    t.same(s.running(), { web: 'v2', worker: 'v1' })
    t.match(s.results()[2], /^failed: web failed/)
  })

t.test('the older image does not return if a rollback to a newer one fails', async t => {
  const s = await aShop(t)
  for (const image of ['v1', 'v2']) await s.deploy(site(image))
  await s.back(1)
  s.failing.add('web v2')
  await s.back(2)
  await s.run(30 * SECOND)
  t.equal(s.running()['web'], '')
})

t.test('an atomic rollback waits for a hook, and keeps the task that serves', async t => {
  const s = await aShop(t)
  await s.deploy(site('v1'))
  const serving = () => s.w.running(s.service('web').id).map(({ id }) => id)
  const [usual, before] = [s.agent.outcome, serving()]
  s.agent.outcome = task => (task.serviceName === 'web-before' ? TaskState.RUNNING : usual(task))
  s.failing.add('worker v2')
  await s.start(site('v2'), ATOMIC)
  await s.run(20 * SECOND)
  t.match(s.results()[1], /^in progress: the rollback is waiting for web/)
  s.end('web-before', TaskState.COMPLETE)
  await s.settle()
  t.match(s.results(), ['succeeded', /^rolled back/, /^succeeded/])
  t.same(serving(), before)
})

const dependsOn = [{ service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }]
const release = (image: string) => [
  spec('migrate', image, { task: { restart: { condition: RestartCondition.NONE } } }),
  spec('web', image, { rollout: { dependsOn } }),
]

for (const until of ['ends', 'times out', 'is forced'])
  t.test(`a second deploy waits until the running migration ${until}`, async t => {
    const s = await aShop(t)
    for (const image of ['v1', 'v2']) {
      await s.start(release(image))
      await s.run(40 * SECOND)
    }
    t.equal(s.running()['migrate'], 'v1')
    t.equal(updateWait(s.service('migrate'))?.reason, WaitReason.WAIT_MIGRATION)
    if (until === 'ends') s.end('migrate', TaskState.COMPLETE)
    else if (until === 'times out') await s.run(HOOK_LIMIT_MS - 80 * SECOND)
    else {
      const { id, spec: stored } = s.service('migrate')
      const forced = stored?.task ? { ...stored, task: { ...stored.task, forceUpdate: 1 } } : null
      await s.control.updateService({ id, specVersion: 0, spec: forced, rollback: false }, caller)
    }
    await s.run(10 * SECOND)
    t.equal(s.running()['migrate'], 'v2')
    s.end('migrate', TaskState.COMPLETE)
    await s.run(10 * SECOND)
    t.equal(s.running()['web'], 'v2')
    if (until !== 'is forced') t.match(s.results()[1], /^succeeded/)
  })

t.test('a migration runs again when its release is deployed after a rollback', async t => {
  const s = await aShop(t)
  s.agent.outcome = task =>
    task.serviceName === 'migrate' ? TaskState.COMPLETE : TaskState.RUNNING
  for (const image of ['v1', 'v2']) await s.deploy(release(image))
  await s.back(1)
  for (const _ of [1, 2]) await s.deploy(release('v2'))
  t.equal(s.w.tasks(s.service('migrate').id).length, 3)
  t.match(s.results()[3], /^succeeded/)
})

t.test('a scheduled job keeps running while its new revision waits for a migration', async t => {
  const s = await aShop(t)
  const more = { replicatedJob: {}, schedule: { cron: '* * * * *' }, rollout: { dependsOn } }
  await s.start([...release('v1'), spec('report', 'v1', more)])
  await s.run(2 * SECOND)
  s.end('migrate', TaskState.COMPLETE)
  await s.settle()
  await s.start([...release('v2'), spec('report', 'v2', more)])
  await s.run(130 * SECOND)
  t.ok((s.service('report').runs?.ended.length ?? 0) >= 2)
  t.equal(s.service('report').spec?.task?.container?.image, 'v2')
})

for (const [what, services, changer] of [
  ['a migration', release, 'migrate'],
  ['a hook', (image: string) => [spec('web', image, HOOK)], 'web'],
  ['a writer', (image: string) => [spec('web', image, { task: { container: { mounts } } })], 'web'],
  ['unchanged code', () => release('v1'), undefined],
] as const)
  t.test(`status says whether an atomic rollback of ${what} may have left newer data`, async t => {
    const s = await aShop(t)
    const usual = s.agent.outcome
    s.agent.outcome = task => (task.serviceName === 'migrate' ? TaskState.COMPLETE : usual(task))
    await s.deploy([...services('v1'), spec('worker', 'v1')])
    await s.deploy([...services('v2'), spec('worker', 'v2')], ATOMIC)
    s.failing.add('worker v2')
    s.end('worker', TaskState.FAILED)
    await s.run(40 * SECOND)
    t.match(s.results()[1], /^rolled back/)
    const named = async () =>
      (await problemsIn(s.w)).map(({ message }) => /changes that (\w+) may/.exec(message)?.[1])
    t.same(await named(), changer ? [changer] : [])
    await s.deploy([...services('v3'), spec('worker', 'v3')])
    t.same(await named(), [])
  })
