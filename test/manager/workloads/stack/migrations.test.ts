// Goal: an automatic rollback never interrupts a migration, and an old one cannot fail it.
// Method: run the leader's loops in virtual time, with a migration that ends when the test says so.
import t, { type Test } from 'tap'
import { migratingService } from '../../../../manager/git/migration.ts'
import { DependencyCondition, RestartCondition, TaskState } from '../../../../proto/index.ts'
import { isPaused } from '../../../../services/release/update.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, HOOK, spec } from './fixture.ts'

const dependsOn = [{ service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }]
const release = (image: string, web = image) => [
  spec('migrate', image, { task: { restart: { condition: RestartCondition.ON_FAILURE } } }),
  spec('web', web, { rollout: { dependsOn } }),
  spec('worker', image),
]

async function deployed(t: Test) {
  const s = await aStack(t)
  const end = (name: string, state: TaskState): void => {
    for (const task of s.w.running(s.service(name).id)) s.w.agent('n1').report(task, state)
  }
  await s.start(release('v1'))
  await s.run(2 * SECOND)
  end('migrate', TaskState.COMPLETE)
  await s.settle()
  return { ...s, end }
}

for (const [web, result] of [
  ['v2', TaskState.COMPLETE],
  ['v2', TaskState.FAILED],
  ['v1', TaskState.COMPLETE],
] as const)
  t.test(`the rollback waits until the migration ends (web ${web}, state ${result})`, async t => {
    const s = await deployed(t)
    await s.start(release('v2', web), ATOMIC)
    await s.run(15 * SECOND)
    s.failing.add('worker v2')
    s.end('worker', TaskState.FAILED)
    await s.run(30 * SECOND)
    t.same(s.running(), { migrate: 'v2', web: 'v1', worker: 'v1' })
    t.match(s.results()[1], /^in progress: the rollback is waiting for migrate.*\nworker: /)
    t.equal(
      s.w.store.view(tx => migratingService(tx, 'shop', s.w.clock.now())),
      'migrate',
    )
    s.failing.add('migrate v1').add('migrate v2')
    s.end('migrate', result)
    await s.settle()
    t.match(s.results(), ['succeeded', /^rolled back to revision 1/, /^succeeded/])
    t.same(s.running(), { migrate: '', web: 'v1', worker: 'v1' })
  })

t.test('the rollback waits for a migration for ten minutes at most', async t => {
  const s = await deployed(t)
  await s.start(release('v2'), ATOMIC)
  await s.run(15 * SECOND)
  s.failing.add('worker v2')
  s.end('worker', TaskState.FAILED)
  await s.run(30 * SECOND)
  s.w.clock.advance(480 * SECOND)
  await s.run(10 * SECOND)
  t.match(s.results()[1], /the rollback is waiting for migrate/)
  await s.run(90 * SECOND)
  t.match(s.results()[1], /^rolled back to revision 1/)
})

t.test('an old migration that fails on the newer schema does not fail the rollback', async t => {
  const s = await deployed(t)
  s.failing.add('migrate v1').add('migrate v2')
  await s.deploy(release('v2'), ATOMIC)
  await s.run(30 * SECOND)
  t.match(s.results(), ['succeeded', /^rolled back to revision 1/, /^succeeded/])
  t.same(s.running(), { migrate: '', web: 'v1', worker: 'v1' })
})

t.test('a failed rollback says which services it has restored', async t => {
  const s = await aStack(t)
  for (const image of ['v1', 'v2']) await s.deploy(s.both(image, {}))
  s.failing.add('web v1')
  await s.back(1)
  t.match(s.results()[2], /^failed: web failed; api rolled back\n/)
})

for (const [name, more] of [
  ['added', { replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } }],
  ['added-before', HOOK],
] as const)
  t.test(`the rollback does not remove the running job ${name}`, async t => {
    const s = await deployed(t)
    s.w.agent('n1').outcome = task =>
      task.spec?.container?.image === 'bad' ? TaskState.FAILED : TaskState.RUNNING
    await s.start([spec('worker', 'bad'), spec('added', 'v1', more)], ATOMIC)
    await s.run(20 * SECOND)
    t.match(s.results()[1], /waiting for added/)
    for (const task of s.w.tasks(s.service(name).id))
      s.w.agent('n1').report(task, TaskState.COMPLETE)
    await s.settle()
    t.match(s.results()[1], /^rolled back/)
  })

t.test("a user's rollback stops the migration, and runs no other", async t => {
  const s = await deployed(t)
  await s.start(release('v2'))
  await s.run(90 * SECOND)
  const count = (): number => s.w.tasks(s.service('migrate').id).length
  const before = count()
  await s.back(1)
  await s.run(60 * SECOND)
  t.same([s.running()['migrate'], count()], ['', before])
  t.notOk(isPaused(s.service('migrate')))
})

t.test('a corrected migration that ends quickly succeeds after one that hung', async t => {
  const s = await deployed(t)
  const [, ...others] = release('v1')
  await s.start([...release('hangs').slice(0, 1), ...others])
  await s.run(600 * SECOND)
  await s.start([...release('fixed').slice(0, 1), ...others], ATOMIC)
  for (let ms = 0; ms < 30 * SECOND && s.running()['migrate'] !== 'fixed'; ms += 50) await s.run(50)
  s.end('migrate', TaskState.COMPLETE)
  await s.run(90 * SECOND)
  t.match(s.results().slice(2), [/^succeeded/])
})
