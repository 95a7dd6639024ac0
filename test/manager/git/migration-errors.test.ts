// Goal: a link ignores migration errors or skips a checkpoint only for a commit that a user has
// chosen, and a task that may be migrating delays the next commit by ten minutes at most.
// Method: run the leader's loops and the Control API in virtual time, with a scripted repository.
import t, { type Test } from 'tap'
import { TaskState } from '../../../proto/index.ts'
import { isJobTask } from '../../../services/task/task.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP, web } from './fixture.ts'

const [C1, C2, C3] = ['1111111a', '2222222b', '3333333c']

async function aShop(t: Test) {
  const s = await aLinkedStack(t)
  const hooks = { fail: false }
  const agent = s.w.agent('n1')
  agent.details = (_, state) => (state === TaskState.FAILED ? { container: { exitCode: 1 } } : {})
  agent.outcome = task => {
    if (!isJobTask(task)) return TaskState.RUNNING
    return hooks.fail ? TaskState.FAILED : TaskState.COMPLETE
  }
  const push = (commit: string, image: string) =>
    s.push(commit, ({ KEY = '' }) => [
      aSpec('shop_web', {
        task: { container: { image, env: [`KEY=${KEY}`] } },
        rollout: { before: { command: ['migrate'] } },
      }),
    ])
  const result = async (): Promise<string> => {
    await s.run(30 * SECOND)
    return (await s.attempt()).replace(/^\d+ /, '')
  }
  const setKey = (KEY: string) => s.link({}, { secrets: { variables: { KEY } } })
  await push(C1, 'v1')
  await s.link()
  await result()
  await push(C2, 'v2')
  hooks.fail = true
  return { ...s, hooks, push, result, setKey }
}

t.test('a return to a commit that has worked ignores errors, as do its variables', async t => {
  const s = await aShop(t)
  await s.control.syncGit({ ...SHOP, commit: C1.slice(0, 7) }, caller)
  t.equal(await s.result(), `${C1} GIT_SUCCEEDED`)
  await s.setKey('rotated')
  t.equal(await s.result(), `${C1} GIT_SUCCEEDED`)
  t.same(s.service('shop_web').spec?.task?.container?.env, ['KEY=rotated'])
  await s.push(C3, 'v3')
  t.equal(await s.result(), `${C3} GIT_ROLLED_BACK`, 'a push does not')
})

t.test('a variable that breaks the migration of the newest commit fails', async t => {
  const s = await aShop(t)
  await s.setKey('typo')
  t.equal(await s.result(), `${C2} GIT_ROLLED_BACK`)
})

t.test('a commit that has never worked needs the option, which its error lists', async t => {
  const s = await aShop(t)
  await s.push(C3, 'v3')
  await s.control.syncGit({ ...SHOP, commit: C3 }, caller)
  t.equal(await s.result(), `${C3} GIT_ROLLED_BACK`)
  t.match((await s.status()).link?.attempt?.message, /--commit 3333333 --ignore-migration-errors/)
  await s.control.syncGit({ ...SHOP, commit: C3, ignoreMigrationErrors: true }, caller)
  t.equal(await s.result(), `${C3} GIT_SUCCEEDED`)
})

t.test('a container that never becomes healthy delays its fix by ten minutes', async t => {
  const s = await aLinkedStack(t)
  s.w.agent('n1').outcome = ({ spec }) =>
    spec?.container?.image === 'stuck' ? TaskState.STARTING : TaskState.RUNNING
  await s.push(C1, [web('stuck')], 0)
  await s.link()
  await s.run(10 * SECOND)
  await s.push(C2, [web('v2')], 0)
  await s.run(540 * SECOND, 2 * SECOND)
  t.equal(await s.attempt(), `1 ${C1} GIT_ROLLING_OUT`)
  await s.run(120 * SECOND, 2 * SECOND)
  t.match(await s.attempt(), `2 ${C2}`)
})

t.test('a sync skips the checkpoint of its own commit only', async t => {
  const s = await aLinkedStack(t)
  await s.push(C1, [web('v1')])
  await s.link()
  await s.run(20 * SECOND)
  await s.control.syncGit({ ...SHOP, noCheckpoint: true }, caller)
  await s.run(20 * SECOND)
  await s.push(C2, [web('v2')])
  const skips = s.server.deploys.map(({ skipsCheckpoint }) => skipsCheckpoint === true)
  t.same(skips, [false, true, false])
})
