// Goal: a deploy fails if its revision fails while it is watched, and never afterwards.
// Method: run the leader's loops in virtual time, and crash tasks after the deploy has succeeded.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  type ServiceSpecInit,
  TaskState,
  UpdateFailureAction,
  v1,
} from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { rollbackTarget } from '../../../../services/release/deploy-outcome.ts'
import { defaultUpdate } from '../../../../services/spec/defaults.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, spec } from './fixture.ts'

async function updated(t: Test, flags = {}, web: ServiceSpecInit = {}) {
  const s = await aStack(t)
  await s.deploy(s.both('v1', web))
  await s.deploy(s.both('v2', web), flags)
  t.same(s.results(), ['succeeded', 'succeeded'])
  const crash = async (): Promise<void> => {
    s.failing.add('web v2')
    for (const task of s.w.running(s.service('web').id))
      s.w.agent('n1').report(task, TaskState.FAILED)
    await s.run(25 * SECOND)
  }
  const states = () => s.results().map(text => text.split(':')[0])
  const events = () =>
    s.w.store.events.map(({ action }) => action).filter(action => action.startsWith('deploy-'))
  return { ...s, crash, states, events }
}

t.test('a late failure fails the deploy, and the same file tries again', async t => {
  const s = await updated(t)
  await s.crash()
  t.same(s.running(), { api: 'v2', web: 'v1' })
  t.match(s.results()[1], /^failed: web failed; api on the new revision/)
  t.same(s.events(), ['deploy-failed'])
  s.failing.clear()
  await s.deploy(s.both('v2', {}))
  t.same(s.running(), { api: 'v2', web: 'v2' })
  t.same(s.states(), ['succeeded', 'failed', 'succeeded'])
  t.equal(rollbackTarget(s.revisions(), 3)?.number, 1)
})

t.test('a late failure rolls an atomic deploy back', async t => {
  for (const web of [
    {},
    { update: { ...defaultUpdate(), failureAction: UpdateFailureAction.FAILURE_ROLLBACK } },
  ]) {
    const s = await updated(t, ATOMIC, web)
    await s.crash()
    t.same(s.running(), { api: 'v1', web: 'v1' })
    t.same(s.states(), ['succeeded', 'rolled back to revision 1', 'succeeded'])
    t.same(s.events(), ['deploy-rolled-back'])
  }
})

t.test('every deploy that contains the failed revision fails', async t => {
  const s = await updated(t)
  await s.deploy([spec('api', 'v3'), spec('web', 'v2')], ATOMIC)
  await s.crash()
  t.same(s.states(), ['succeeded', 'failed', 'rolled back to revision 1', 'succeeded'])
})

t.test('nothing is undone after the watch', async t => {
  const s = await updated(t, ATOMIC)
  await s.run(61 * SECOND)
  await s.crash()
  await s.control.restartService({ id: 'web' }, caller)
  await s.run(15 * SECOND)
  t.same(s.states(), ['succeeded', 'succeeded'])
})

t.test('a manual rollback of one service leaves the others alone', async t => {
  const s = await updated(t, ATOMIC)
  await s.control.updateService(
    make(v1.UpdateServiceRequest, { id: 'web', rollback: true }),
    caller,
  )
  await s.run(10 * SECOND)
  t.same(s.running(), { api: 'v2', web: 'v1' })
})

t.test('a service that has fallen back stops and starts with its working revision', async t => {
  const s = await updated(t)
  const shop = { name: 'shop' }
  await s.w.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  await s.crash()
  await t.rejects(s.control.restartStack(shop, caller), /failed update.*skein stack rollback shop/)
  t.same((await s.control.stopStack(shop, caller)).warnings, [])
  await s.run(10 * SECOND)
  t.same(s.running(), { api: '', web: '' })
  await s.control.startStack(shop, caller)
  await s.run(5 * SECOND)
  t.same(s.running(), { api: 'v2', web: 'v1' })
})

for (const registry of ['a.example', 'b.example'])
  t.test(`a pruned service from ${registry} has its credentials after a rollback`, async t => {
    const s = await aStack(t)
    const login = { task: { container: { pull: { registryAuth: 'secret' } } } }
    const web = (tag: string) => spec('web', `a.example/web:${tag}`, login)
    const flags = { ...ATOMIC, prune: true }
    s.failing.add('a.example/web:2')
    await s.deploy([web('1'), spec('worker', `${registry}/worker:1`, login)])
    await s.deploy([web('2')], flags)
    t.match(s.results()[1], /^rolled back/)
    t.equal(s.service('worker').spec?.task?.container?.pull?.registryAuth, 'secret')
    await s.deploy([web('3')], flags)
    await s.run(70 * SECOND)
    t.same(s.running(), { web: 'a.example/web:3' })
  })

const withLogin = (name: string, image: string, registryAuth: string, more = {}) =>
  spec(name, image, { ...more, task: { container: { pull: { registryAuth } } } })

t.test('a rollback has the credentials of a registry that the stack has left', async t => {
  const s = await aStack(t)
  const job = withLogin('job', 'c.example/job', 'secret-c', { replicatedJob: {} })
  await s.deploy([withLogin('web', 'a.example/web', 'secret-a'), job])
  for (const tag of [1, 2])
    await s.deploy([withLogin('web', `b.example/web:${tag}`, 'secret-b')], { prune: true })
  const responses = [await s.start([spec('other', 'v1')]), await s.control.listStacks({}, caller)]
  t.notMatch(JSON.stringify(responses), /secret-/)
  await s.back(1)
  t.same(
    ['web', 'job'].map(name => s.service(name).spec?.task?.container?.pull?.registryAuth),
    ['secret-a', 'secret-c'],
  )
})

t.test('a service returns with its latest credentials', async t => {
  const { FAILURE_PAUSE, FAILURE_ROLLBACK } = UpdateFailureAction
  for (const failureAction of [FAILURE_PAUSE, FAILURE_ROLLBACK]) {
    const s = await aStack(t)
    const update = { ...defaultUpdate(), failureAction }
    s.failing.add('web:2')
    await s.deploy([withLogin('web', 'web:1', 'expired')])
    await s.deploy([withLogin('web', 'web:2', 'fresh', { update })])
    await s.run(10 * SECOND)
    const [task] = s.w.running(s.service('web').id)
    t.has(task?.spec?.container, { image: 'web:1', pull: { registryAuth: 'fresh' } })
  }
})

t.test('a stack rollback that no longer works fails, and falls back', async t => {
  const s = await updated(t)
  await s.back(1)
  s.failing.add('web v1')
  for (const task of s.w.running(s.service('web').id))
    s.w.agent('n1').report(task, TaskState.FAILED)
  await s.run(25 * SECOND)
  t.same([s.running(), s.states()[2]], [{ api: 'v1', web: 'v2' }, 'failed'])
})
