// Goal: a release is a commit plus the link's variables, and either can change without the other.
// Method: run the leader's loops and the Control API in virtual time, with a scripted repository.
import t, { type Test } from 'tap'
import { withAttempt, withPin } from '../../../manager/git/attempt.ts'
import type { GitDeployRequest } from '../../../manager/git/runner.ts'
import { RESTORED } from '../../../manager/cluster-backup/restore/state.ts'
import { make } from '../../../proto/codec.ts'
import { type GitLink, GitState, v1 } from '../../../proto/index.ts'
import { linkFindings, linkOutcome } from '../../../services/git/link-text.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP } from './fixture.ts'

const [A, B, C] = ['a'.repeat(40), 'b'.repeat(40), 'c'.repeat(40)]
const BACK = { name: 'shop', revision: 1, dryRun: false, message: '' }

const app =
  (image: string, more = {}) =>
  ({ PASSWORD, KEY = '' }: GitDeployRequest['variables']) => [
    aSpec('shop_web', {
      task: {
        container: { image, env: [`PASSWORD=${PASSWORD}`], args: [`--key=${KEY}`] },
        ...more,
      },
    }),
  ]

/** Commits A and B have been deployed. */
async function start(t: Test) {
  const s = await aLinkedStack(t)
  const set = async (variables: Record<string, string>, spec = {}) => {
    const secrets = { token: 'git-token', variables }
    const { warnings } = await s.link({ status: 'gitea', ...spec }, { secrets })
    await s.run(20 * SECOND)
    return warnings?.join() ?? ''
  }
  await s.push(A, app('v1'), 0)
  await set({ PASSWORD: 'old' })
  await s.push(B, app('v2'))
  return {
    ...s,
    set,
    release: () => `${s.image()} ${s.service('shop_web').spec?.task?.container?.env.join()}`,
    async sync(request = {}, waitMs = 20 * SECOND) {
      await s.control.syncGit({ ...SHOP, ...request }, caller)
      await s.run(waitMs)
    },
    edit: (change: (link: GitLink) => GitLink) =>
      s.w.store.update(tx => tx.update('link', change(tx.resolve('link', 'shop')))),
  }
}

t.test('an older commit gets the current variables, and stays until a push or a sync', async t => {
  const s = await start(t)
  await s.set({ PASSWORD: 'new' })
  await s.sync({ commit: 'AAAAAAA' })
  await s.changeLeader()
  await s.run(65 * SECOND)
  t.same([s.release(), await s.attempt()], ['v1 PASSWORD=new', `4 ${A} GIT_SUCCEEDED`])
  t.equal(linkOutcome(await s.status()), 'succeeded for aaaaaaa')
  t.match(linkFindings(await s.status()).join(), /^stays at commit a{7} until the next push.*shop$/)
  await s.set({ PASSWORD: 'newer' })
  await s.set({}, { everyMs: 10 * SECOND })
  await s.control.pauseGit(SHOP, caller)
  await s.set({})
  await s.control.resumeGit(SHOP, caller)
  await s.run(20 * SECOND)
  t.equal(s.release(), 'v1 PASSWORD=newer')
  await s.sync()
  t.same([s.release(), linkFindings(await s.status())], ['v2 PASSWORD=newer', []])
  await s.sync({ commit: A })
  await s.push(C, app('v3'))
  t.same([s.image(), linkFindings(await s.status())], ['v3', []])
})

t.test('a push before the sync does not undo it, but one during its build follows it', async t => {
  const s = await start(t)
  s.server.head = { id: C, services: app('v3'), digest: C }
  await s.sync({ commit: A }, 65 * SECOND)
  t.equal(s.image(), 'v1')
  const finishBuild = s.startBuild()
  await s.sync({ commit: B }, 2 * SECOND)
  await s.push('d', app('v4'), 2 * SECOND)
  await s.changeLeader()
  await s.run(2 * SECOND)
  t.match(await s.attempt(), `${B} GIT_DEPLOYING`)
  finishBuild()
  await s.run(40 * SECOND)
  t.equal(s.image(), 'v4')
})

t.test('a commit that is not in the branch changes nothing, and gets no status', async t => {
  const s = await start(t)
  await s.sync({ commit: A })
  for (const commit of ['', 'abc', 'refs/pull/1/head'])
    await t.rejects(s.sync({ commit }), { code: 'InvalidArgument' })
  await s.sync({ commit: C }, 65 * SECOND)
  t.same([s.image(), await s.attempt()], ['v1', `4 ${C} GIT_REJECTED`])
  t.notMatch(s.server.statuses.join(), C)
})

t.test('--force confirms the requested commit, not the newest', async t => {
  for (const request of [{ force: true }, { force: true, commit: 'ccccccc' }]) {
    const s = await start(t)
    await s.push(C, app('v3', { placement: { constraints: ['node.role==none'] } }), 2 * SECOND)
    await s.push('d', app('v4'))
    await s.sync({ commit: 'ccccccc' }, 2 * SECOND)
    t.match(await s.attempt(), `${C} GIT_REJECTED`)
    await s.sync(request, 2 * SECOND)
    t.match(await s.attempt(), `${C} GIT_ROLLING_OUT`)
  }
})

t.test('a requested commit stays deployed in a link that was stored without its pin', async t => {
  const s = await start(t)
  await s.sync({ commit: A })
  await s.edit(link => withPin(link, undefined))
  await s.run(35 * SECOND)
  t.equal(s.image(), 'v1')
  t.ok((await s.status()).syncsCommits, 'clients of 0.6 check this field')
})

t.test('a variable applies to the running commit while the newest is broken', async t => {
  for (const broken of ['invalid file', app('bad')]) {
    const s = await start(t)
    await s.push(C, broken, 120 * SECOND)
    t.equal(await s.set({ PASSWORD: 'new' }), '')
    await s.run(35 * SECOND)
    t.same([s.release(), await s.attempt()], ['v2 PASSWORD=new', `4 ${B} GIT_SUCCEEDED`])
    s.server.head = { id: 'd', services: app('v4'), digest: 'd' }
    await s.set({ PASSWORD: 'newer' })
    await s.run(20 * SECOND)
    t.equal(s.release(), 'v4 PASSWORD=newer', 'a fix that was not polled yet is not skipped')
  }
})

t.test('a variable does not wait for an image that CI never builds', async t => {
  const s = await start(t)
  s.startBuild()
  await s.push(C, app('v3'), 2 * SECOND)
  await s.edit(link => withAttempt(link, { state: GitState.GIT_AWAITING_IMAGE }, 0))
  s.server.building = Promise.resolve()
  s.server.head = { id: C, services: 'no such image', digest: C }
  await s.set({ PASSWORD: 'new' })
  await s.run(20 * SECOND)
  t.same([s.release(), await s.attempt()], ['v2 PASSWORD=new', `5 ${C} GIT_REJECTED`])
})

t.test('a commit that lacked a variable is tried again with it', async t => {
  const s = await start(t)
  s.server.unsetVariables = ['KEY']
  await s.push(C, given => (given['KEY'] ? app('v3')(given) : '"KEY" is not set'))
  await s.set({ KEY: 'k' })
  t.equal(s.image(), 'v3')
})

t.test('a variable applies during a pause, and keeps a rollback that has just begun', async t => {
  const s = await start(t)
  await s.control.rollBackStack(BACK, caller)
  await s.push(C, app('v3'), SECOND)
  t.equal(await s.set({ PASSWORD: 'new' }), '')
  await s.run(35 * SECOND)
  t.equal(s.release(), 'v1 PASSWORD=new')
  t.match(await s.status(), { commit: A, link: { paused: 'rolled back' } })
  await s.control.resumeGit(SHOP, caller)
  await s.run(20 * SECOND)
  t.equal(s.release(), 'v3 PASSWORD=new')
})

t.test('a variable does not undo a service rollback, a stop, a removal or a restore', async t => {
  const request = { ...BACK, id: 'shop_web', specVersion: 0, spec: null, rollback: true }
  for (const [name, reason] of [
    ['updateService', 'manual changes to shop_web'],
    ['stopStack', 'is stopped'],
    ['removeStack', 'not running a commit'],
    ['restore', RESTORED],
  ] as const) {
    const s = await start(t)
    if (name === 'restore') await s.edit(link => ({ ...link, paused: RESTORED }))
    else await s.control[name](request as never, caller)
    t.match(await s.set({ PASSWORD: 'new' }), new RegExp(`not deployed.*${reason}.*--commit`))
    t.equal(s.server.deploys.length, 2)
  }
})

t.test('a rollback cancels a deploy that was requested during the pause', async t => {
  const s = await start(t)
  await s.control.pauseGit(SHOP, caller)
  const finishBuild = s.startBuild()
  await s.set({ PASSWORD: 'new' })
  await s.control.rollBackStack(BACK, caller)
  finishBuild()
  await s.run(20 * SECOND)
  t.same([s.release(), await s.attempt()], ['v1 PASSWORD=old', `3 ${B} GIT_CANCELLED`])
  await s.control.resumeGit(SHOP, caller)
  await s.run(20 * SECOND)
  t.equal(s.release(), 'v1 PASSWORD=new')
})

t.test('a delayed deploy does not replace a later hotfix during the pause', async t => {
  for (const method of ['deployStack', 'updateService'] as const) {
    const s = await start(t)
    await s.control.pauseGit(SHOP, caller)
    s.server.isDown = true
    await s.set({ PASSWORD: 'new' })
    const services = app('hotfix')({ PASSWORD: 'new' })
    const { id, meta } = s.service('shop_web')
    const update = { id, specVersion: meta?.specVersion, spec: services[0] }
    const request = { ...make(v1.DeployStackRequest, { name: 'shop' }), services, ...update }
    const { warnings } = await s.control[method](request as never, caller)
    s.server.isDown = false
    await s.run(65 * SECOND)
    t.equal(s.image(), 'hotfix')
    t.match(warnings?.join(), /cancels the deploy of commit b{7}/)
  }
})

t.test('a rollback is exact, and names the variables that it reverts', async t => {
  const s = await start(t)
  const rollBack = async (dryRun: boolean) =>
    (await s.control.rollBackStack({ ...BACK, dryRun }, caller)).warnings?.join()
  t.notMatch(await rollBack(true), /these variables/)
  await s.set({ PASSWORD: 'new', KEY: 'in-a-command', UNUSED: '2' })
  for (const dryRun of [true, false])
    t.match(await rollBack(dryRun), /variables: KEY, PASSWORD; .*git sync shop --commit a{7},/)
  await s.run(20 * SECOND)
  t.equal(s.release(), 'v1 PASSWORD=old')
  await s.sync({ commit: 'aaaaaaa' })
  t.equal(s.release(), 'v1 PASSWORD=new', 'the advice works although the link is paused')
  await rollBack(false)
  t.match(await s.set({ UNUSED: '3' }), /were rolled back: KEY, PASSWORD$/)
})

t.test("a deploy can read the stack's own addresses, and the hosts of others", async t => {
  const s = await start(t)
  await s.push(
    C,
    [aSpec('shop_web', { routes: [{ host: 'shop.example.com', port: 80 }] })],
    5 * SECOND,
  )
  t.same(s.server.deploys.at(-1)?.addresses?.(), ['shop.example.com/'])
  const spec = aSpec('blog', { routes: [{ host: 'blog.example.com', path: '/k3y', port: 80 }] })
  await s.control.createService({ spec }, caller)
  t.same(s.server.deploys.at(-1)?.addresses?.(), ['shop.example.com/', 'blog.example.com'])
})

t.test('a variable does not wait for a build that hangs', async t => {
  const s = await start(t)
  s.startBuild()
  await s.push(C, 'the build timed out', 2 * SECOND)
  s.server.building = Promise.resolve()
  await s.set({ PASSWORD: 'new' })
  await s.run(20 * SECOND)
  t.match(s.service('shop_web').spec?.task?.container?.env, ['PASSWORD=new'])
})

t.test('a failed deploy names the variables that it changed', async t => {
  const s = await start(t)
  await s.push(C, variables => app(variables['PASSWORD'] === 'typo' ? 'bad' : 'v3')(variables))
  await s.set({ PASSWORD: 'typo' })
  await s.run(60 * SECOND)
  t.match((await s.status()).link?.attempt?.message, /changed the link's variables \(PASSWORD\)/)
})

t.test('a link that was paused before a restore only stores a variable', async t => {
  const s = await start(t)
  await s.control.pauseGit(SHOP, caller)
  const restores = [make(v1.RestoreRecord, { atMs: s.w.clock.now() })]
  await s.w.store.update(tx => tx.update('cluster', { ...tx.cluster(), restores }))
  t.match(await s.set({ PASSWORD: 'new' }), RESTORED)
  t.equal(s.server.deploys.length, 2)
})

t.test('a removed service stays removed during the pause, and a pushed fix follows', async t => {
  const s = await start(t)
  await s.control.pauseGit(SHOP, caller)
  s.server.isDown = true
  await s.set({ PASSWORD: 'new' })
  await s.control.removeService({ id: 'shop_web' }, caller)
  s.server.isDown = false
  await s.run(35 * SECOND)
  t.match(linkFindings(await s.status()).join(), 'are deployed when the link is resumed')
  await s.push(C, app('v3'), 0)
  await s.control.resumeGit(SHOP, caller)
  await s.run(20 * SECOND)
  t.same([s.release(), await s.attempt()], ['v3 PASSWORD=new', `3 ${C} GIT_SUCCEEDED`])
})

t.test("the outage of a needed submodule's server is retried like a failed fetch", async t => {
  const s = await start(t)
  s.server.unreachable = ['docs', 'lib']
  await s.push(C, app('v3'), 70 * SECOND)
  await s.changeLeader()
  await s.run(5 * SECOND)
  t.same([await s.attempt(), await s.problems()], [`3 ${C} GIT_DEPLOYING`, ['git-check-failed']])
  s.server.unreachable = ['docs']
  await s.run(50 * SECOND)
  t.same([s.image(), await s.problems(), s.server.checkouts], ['v3', [], 0])
  s.server.unreachable = ['lib']
  await s.sync({ commit: A })
  await s.push('d', app('v4'))
  t.equal(await s.attempt(), '6 d GIT_DEPLOYING', 'a requested commit does not block a push')
})

t.test('a push that an outage has hidden does not undo a later sync', async t => {
  const s = await start(t)
  s.server.isDown = true
  await s.push(C, app('v3'), 2 * SECOND)
  await s.sync({ commit: A }, 2 * SECOND)
  s.server.isDown = false
  await s.run(65 * SECOND)
  t.equal(s.image(), 'v1')
  t.match(linkFindings(await s.status()).join(), /stays at commit a{7}.*skein git sync shop/)
  await s.push('d', app('v4'))
  t.equal(s.image(), 'v4')
})
