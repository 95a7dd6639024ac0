// Goal: every manager keeps a link's last 20 attempts with their output, outside the store.
// Method: run a leader in virtual time, and a second history that copies from it to its own disk.
import t, { type Test } from 'tap'
import type { AttemptHistory } from '../../../manager/git/history/history.ts'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import { make } from '../../../proto/codec.ts'
import { type GitLink, GitState, TaskState, v1 } from '../../../proto/index.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP, web } from './fixture.ts'
import { aHistory } from './history.ts'

async function linked(t: Test) {
  const s = await aLinkedStack(t)
  const manager = make(v1.ManagerStatus, { address: 'leader:2377' })
  await s.w.store.update(tx => tx.update('node', { ...tx.resolve('node', 'n1'), manager }))
  await s.push('c1', [web('v1')], 0)
  await s.link()
  await s.run(15 * SECOND)
  const [fs, leader] = [new MemoryFs(), { isDown: false, calls: 0 }]
  const stored = () => s.w.store.view(tx => tx.list('link'))[0] as GitLink
  return {
    ...s,
    fs,
    leader,
    stored,
    follower: () =>
      aHistory(t, s.w.deps, fs, async (_address, known) => {
        leader.calls++
        if (leader.isDown) throw new Error('connection refused')
        return s.gitHistory.missingFrom(known)
      }),
    print: (line: string) => s.server.deploys.at(-1)?.onLine(line),
    list: async () => (await s.control.listGitAttempts(SHOP, caller)).attempts ?? [],
    log: async (attempt: number) =>
      (await s.control.getGitLog({ ...SHOP, attempt }, caller)).status?.link?.attempt,
    async earlier(history: AttemptHistory) {
      const all = history.earlier(stored()).map(each => history.withOutput(stored().id, each))
      return (await Promise.all(all)).map(each => `${GitState[each.state]} ${each.output.join()}`)
    },
  }
}

t.test(
  'the last line of a hanging build is visible, and no line is written to the store',
  async t => {
    const s = await linked(t)
    s.startBuild()
    await s.push('c2', [web('v2')], 5 * SECOND)
    const before = s.stored()
    for (let line = 1; line <= 2_500; line++) s.print(`step ${line}`)
    t.match(await s.log(2), { droppedLines: 501, output: { length: 2_000, 1999: 'step 2500' } })
    for (let line = 0; line < 500; line++) s.print('x'.repeat(5_000))
    await s.run(5 * SECOND)
    t.equal((await s.log(2))?.output?.length, 262)
    t.equal(s.stored(), before)
  },
)

t.test('the last 20 attempts are kept until the link is removed', async t => {
  const s = await linked(t)
  await s.follower()
  for (let number = 2; number <= 22; number++) await s.push(`c${number}`, 'invalid', 3 * SECOND)
  await s.run(15 * SECOND)
  const attempts = await s.list()
  t.match(attempts, { length: 20, 0: { commit: 'c22' }, 19: { commit: 'c3', message: 'invalid' } })
  t.same([(await s.log(3))?.output, attempts.flatMap(each => each.output)], [['deploying c3'], []])
  await t.rejects(s.log(2), { code: 'NotFound' })
  t.equal(s.fs.files.size, 20)
  t.notMatch(Buffer.concat([...s.fs.files.values()]).toString(), 'deploying')
  const { calls } = s.leader
  await s.run(60 * SECOND)
  t.equal(s.leader.calls, calls, 'idle managers copy nothing')

  await s.control.unlinkGit(SHOP, caller)
  await s.link()
  t.strictSame(await s.list(), [], 'a new link with the same name inherits nothing')
  await s.run(5 * SECOND)
  t.same([(await s.list()).length, s.fs.files.size], [1, 1])
})

t.test('a follower has the output of a lost leader, even after a restart', async t => {
  const s = await linked(t)
  const first = await s.follower()
  s.startBuild()
  await s.push('c2', [web('v2')], 20 * SECOND)
  s.print('hanging')
  await s.run(7 * SECOND)
  s.leader.isDown = true
  await first.stop()
  const replaying = await aHistory(t, { ...s.w.deps, store: createMemoryStore(s.w.deps) }, s.fs)
  await s.changeLeader()
  await s.run(5 * SECOND)
  await replaying.stop()
  const { history } = await s.follower()
  const expected = ['GIT_CANCELLED deploying c2,hanging', 'GIT_SUCCEEDED deploying c1']
  t.same(await s.earlier(history), expected)
  t.equal(history.keysInUse.size, 1)
})

t.test('a manager that was down catches up, and repairs damaged files', async t => {
  const s = await linked(t)
  await (await s.follower()).stop()
  for (const path of [...s.fs.files.keys(), '/attempts/a.1.tmp']) await s.fs.write(path, 'damaged')
  for (const id of ['c2', 'c3']) await s.push(id, 'invalid', 3 * SECOND)
  s.leader.isDown = true
  const { history, stop } = await s.follower()
  await s.run(10 * SECOND)
  s.leader.isDown = false
  await s.run(30 * SECOND)
  t.same(await s.earlier(history), ['GIT_REJECTED deploying c2', 'GIT_SUCCEEDED deploying c1'])
  await stop()
  await s.control.unlinkGit(SHOP, caller)
  await s.follower()
  await s.run(5 * SECOND)
  t.equal(s.fs.files.size, 0)
})

t.test('the output that a 0.4 leader stored stays readable', async t => {
  const s = await linked(t)
  const old = { number: 2, output: ['stored'], droppedLines: 7 }
  const attempt = { ...s.stored().attempt!, ...old }
  await s.w.store.update(tx => tx.update('link', { ...s.stored(), attempt }))
  await s.push('c2', 'invalid', 5 * SECOND)
  t.match(await s.log(2), old)
})

t.test('an attempt that is rolled back during the next build is listed as such', async t => {
  const s = await linked(t)
  await s.push('c2', [web('v2')])
  s.startBuild()
  await s.push('c3', [web('v3')], 2 * SECOND)
  for (let crashes = 0; crashes < 2; crashes++) {
    for (const task of s.w.running(s.service('shop_web').id))
      s.w.agent('n1').report(task, TaskState.FAILED)
    await s.run(20 * SECOND)
  }
  t.same(
    (await s.list()).map(({ state }) => GitState[state ?? 0]),
    ['GIT_DEPLOYING', 'GIT_ROLLED_BACK', 'GIT_SUCCEEDED'],
  )
})
