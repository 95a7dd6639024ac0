// Goal: a cancel or a sync ends a build, but never a migration.
// Method: run the leader's loops and the Control API in virtual time, with a scripted repository.
import t, { type Test } from 'tap'
import type { GitDeployRequest } from '../../../manager/git/runner.ts'
import { TaskState } from '../../../proto/index.ts'
import { linkFindings } from '../../../services/git/link-text.ts'
import { isRunnable } from '../../../services/task/task.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP, web } from './fixture.ts'

async function deployed(t: Test) {
  const s = await aLinkedStack(t)
  await s.push('c1', [web('v1')], 0)
  await s.link({ status: 'gitea' }, { secrets: { token: 'git-token' } })
  await s.run(15 * SECOND)
  return s
}

/** The build of c2 never ends. Later builds do. */
async function hanging(t: Test) {
  const s = await deployed(t)
  s.startBuild()
  await s.push('c2', [web('v2')], 2 * SECOND)
  s.server.building = Promise.resolve()
  return { ...s, build: s.server.deploys.at(-1) as GitDeployRequest }
}

t.test('a cancelled commit is not tried again, until a sync', async t => {
  const s = await hanging(t)
  await t.rejects(s.control.cancelGit({ ...SHOP, attempt: 1 }, caller), /not in progress/)
  await s.control.cancelGit(SHOP, caller)
  await t.rejects(s.send(s.build, [web('v2')]))
  await s.run(2 * SECOND)
  t.same([s.server.checkouts, s.tokens(), s.server.statuses.at(-1)], [0, 1, 'c2 error'])
  await s.changeLeader()
  await s.control.pauseGit(SHOP, caller)
  await s.control.resumeGit(SHOP, caller)
  await s.run(40 * SECOND)
  t.same([s.image(), await s.attempt(), await s.problems()], ['v1', '2 c2 GIT_CANCELLED', []])
  t.same(linkFindings(await s.status()), ['commit c2 cancelled: stopped by a user'])
  await t.resolves(s.control.cancelGit(SHOP, caller), 'a repeated call does nothing')
  await s.control.syncGit(SHOP, caller)
  await t.rejects(s.control.cancelGit(SHOP, caller), /not started yet.*git pause shop/)
  await s.run(20 * SECOND)
  t.equal(s.image(), 'v2')
})

for (const method of ['syncGit', 'cancelGit'] as const)
  t.test(`${method} lets the fix of a hanging build deploy`, async t => {
    const s = await hanging(t)
    await s.push('c3', [web('v3')], 2 * SECOND)
    t.match(linkFindings(await s.status()), [/c3 is waiting for the previous build.*git sync shop/])
    await s.control[method](SHOP, caller)
    await t.rejects(s.send(s.build, [web('v2')]))
    await s.run(20 * SECOND)
    t.same([s.image(), await s.attempt(), s.server.checkouts], ['v3', '3 c3 GIT_SUCCEEDED', 0])
  })

const task = { container: { image: 'migrating' } }
const hooked = aSpec('shop_web', { task, rollout: { before: { command: ['migrate'] } } })
const job = aSpec('shop_job', { task, replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } })

for (const [kind, services, busy, done] of [
  ['a hook', [hooked], TaskState.RUNNING, TaskState.COMPLETE],
  ['a job', [web('v1'), job], TaskState.RUNNING, TaskState.COMPLETE],
  [
    'an entrypoint',
    [web('v1'), aSpec('shop_app', { task })],
    TaskState.STARTING,
    TaskState.RUNNING,
  ],
] as const)
  for (const isLate of [false, true])
    t.test(`${kind} that starts ${isLate ? 'after' : 'before'} a sync finishes`, async t => {
      const s = await deployed(t)
      const agent = s.w.agent('n1')
      const usual = agent.outcome
      const migration = () =>
        s.w.store
          .view(tx => tx.list('task'))
          .filter(each => each.spec?.container?.image === 'migrating' && isRunnable(each))
      agent.outcome = () => busy
      agent.hangs = isLate
      await s.push('c2', services, 5 * SECOND)
      await t.rejects(s.control.cancelGit(SHOP, caller), /may be migrating data/)
      const finishBuild = s.startBuild()
      await s.push('c3', [web('v3')], 0)
      await s.control.syncGit(SHOP, caller)
      await s.run(2 * SECOND)
      t.equal(await s.attempt(), isLate ? '3 c3 GIT_DEPLOYING' : '2 c2 GIT_ROLLING_OUT')
      for (const each of migration()) agent.report(each, busy)
      await s.run(2 * SECOND)
      finishBuild()
      await s.run(150 * SECOND)
      t.equal(migration().length, 1)
      t.match(linkFindings(await s.status()).join(), /waiting for shop_\S+, which may be migrating/)
      t.ok(((await s.status()).wait?.deadlineMs ?? 0) > s.w.clock.now(), 'the wait has a deadline')
      t.same(await s.problems(), ['update-waiting'])
      agent.outcome = usual
      agent.hangs = false
      for (const each of migration()) agent.report(each, done)
      await s.run(40 * SECOND)
      t.same([s.image(), await s.attempt()], ['v3', '3 c3 GIT_SUCCEEDED'])
      t.same((await s.status()).link?.attempt?.output, ['deploying c3'])
    })
