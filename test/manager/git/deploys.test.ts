// Goal: the newest commit is deployed exactly once, whatever fails, and its outcome is reported.
// Method: run the leader's loops and the Control API in virtual time, with a scripted repository.
import t, { type Test } from 'tap'
import { isUnknown } from '../../../manager/alerts/conditions.ts'
import type { GitDeployRequest } from '../../../manager/git/runner.ts'
import { make } from '../../../proto/codec.ts'
import {
  type GitLinkSpecInit,
  MountType,
  type ServiceSpec,
  type StreamFrame,
  type StreamRequest,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { linkFindings } from '../../../services/git/link-text.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { WATCH_MS } from '../../../services/release/working-revision.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP, web } from './fixture.ts'

async function deployed(t: Test, spec: GitLinkSpecInit = {}) {
  const s = await aLinkedStack(t)
  await s.push('c1', [web('v1')], 0)
  await s.link({ status: 'gitea', ...spec }, { secrets: { token: 'git-token' } })
  await s.run(15 * SECOND)
  return s
}

t.test('a push is deployed and reported, and idle polls write nothing', async t => {
  const s = await deployed(t, { everyMs: SECOND })
  await s.push('c2', [web('v2')])
  t.same([s.image(), await s.attempt()], ['v2', '2 c2 GIT_SUCCEEDED'])
  t.same(s.server.statuses, ['c1 pending', 'c1 success', 'c2 pending', 'c2 success'])
  t.match(await s.status(), { commit: 'c2', link: { attempt: { output: ['deploying c2'] } } })
  const { revisions } = await s.control.listStackRevisions({ name: 'shop' }, caller)
  t.match(revisions, [{ commit: 'c1' }, { commit: 'c2', message: 'subject of c2' }])
  t.same([s.tokens(), s.server.checkouts], [1, 0])

  await s.run(WATCH_MS)
  const [polls, version] = [s.server.polls, s.w.store.view(tx => tx.version)]
  await s.run(100 * SECOND)
  t.ok(s.server.polls - polls >= 60)
  t.equal(
    s.w.store.view(tx => tx.version),
    version,
  )
})

t.test('the output and problems of a link have no hidden value, whatever its role', async t => {
  const s = await deployed(t, { roles: ['admin'] })
  const withPassword = (image: string, password: string) =>
    aSpec('shop_web', {
      task: { container: { image, args: [password], labels: { password } } },
      rollout: { before: { command: [password] } },
    })
  await s.push('c2', [withPassword('v2', 'hunter-one')], 30 * SECOND)
  await s.push('c3', [withPassword('bad', 'hunter-two')], 120 * SECOND)
  const problems = await s.control.listProblems(make(v1.ListProblemsRequest, {}), caller)
  const text = JSON.stringify([s.server.plans, await s.status(), problems, s.w.store.events])
  t.match(text, 'task.container.args: (hidden) → (changed)')
  t.match(text, 'hook failed')
  t.notMatch(text, 'hunter')
})

t.test('a bad commit is rolled back once, and a revert makes the link healthy', async t => {
  const s = await deployed(t)
  await s.push('c2', [web('bad')], 120 * SECOND)
  await s.changeLeader()
  await s.run(60 * SECOND)
  t.same([s.image(), await s.attempt()], ['v1', '2 c2 GIT_ROLLED_BACK'])
  t.same([s.server.statuses.at(-1), (await s.status()).commit], ['c2 failure', 'c1'])
  t.same(await s.problems(), ['git-rolled-back'])
  t.match((await s.status()).link?.attempt?.output.at(-1), /^Task shop_web.1.* failed/)
  t.same((await s.control.listAlerts({}, caller)).alerts, [], 'the rollback is its only alert')
  await s.push('c3', [web('v1')])
  t.same([await s.attempt(), (await s.status()).commit], ['3 c3 GIT_SUCCEEDED', 'c3'])
  t.same(await s.problems(), [])
})

t.test('a rollback that fails is not reported as rolled back', async t => {
  const s = await deployed(t)
  for (const agent of s.w.agents.values()) agent.outcome = () => TaskState.FAILED
  await s.push('c2', [web('v2')], 180 * SECOND)
  t.same([await s.attempt(), await s.problems()], ['2 c2 GIT_FAILED', ['git-deploy-failed']])
  t.match((await s.status()).link?.attempt?.message, /rollback to revision 1 failed: shop_web/)
})

t.test('an attempt that changes nothing keeps its token until its command has ended', async t => {
  const s = await deployed(t)
  s.server.hasStalled = true
  await s.push('c2', [web('v1')], 2 * SECOND)
  t.same([await s.attempt(), s.tokens()], ['2 c2 GIT_ROLLING_OUT', 2])
  await s.changeLeader()
  await s.run(2 * SECOND)
  t.same([await s.attempt(), s.tokens()], ['2 c2 GIT_SUCCEEDED', 1])
})

t.test('the link says why its newest commit is not running', async t => {
  const s = await deployed(t)
  for (const id of ['c2', 'c3']) await s.push(id, [web(id)], 2 * SECOND)
  t.match(linkFindings(await s.status()), [/c3 is waiting for the previous deploy.*git sync shop/])
  t.match(linkFindings(await s.status(), s.w.clock.now()), [/deploy \(at most 9m5\ds more\)/])
  await s.run(40 * SECOND)
  t.strictSame(linkFindings(await s.status()), [])
  await s.control.rollBackStack({ name: 'shop', revision: 1, dryRun: false, message: '' }, caller)
  await s.control.resumeGit(SHOP, caller)
  await s.run(20 * SECOND)
  t.match(linkFindings(await s.status()), [/rolled back to commit c1.*git sync shop/])
})

t.test('a commit that changes nothing does not hide a failed stack', async t => {
  const s = await aLinkedStack(t)
  await s.link()
  await s.push('c1', [web('bad')], 120 * SECOND)
  await s.push('c2', [web('bad')], 60 * SECOND)
  t.same([await s.attempt(), (await s.status()).commit], ['2 c2 GIT_FAILED', ''])
  t.same(await s.problems(), ['git-deploy-failed'])
})

t.test('an invalid file, a missing branch or a stopped server changes nothing', async t => {
  const s = await deployed(t)
  await s.push('c2', 'compose.yaml:3: unknown key', 70 * SECOND)
  t.same([await s.attempt(), s.server.deploys.length], ['2 c2 GIT_REJECTED', 2])
  t.same(await s.problems(), ['git-deploy-failed'])
  const key = `link/${(await s.status()).link?.id}/git-deploy-failed`
  await s.push('c2b', [web('bad')], 60 * SECOND)
  t.ok(
    s.w.store.view(tx => isUnknown(tx, key)),
    'a rollback does not resolve the alert',
  )
  await s.push('c3', [web('v1')])
  t.notOk(s.w.store.view(tx => isUnknown(tx, key)))
  const { head } = s.server
  for (const [change, error] of [
    [{ isDown: true }, /refused/],
    [{ head: undefined }, /branch main not found/],
  ] as const) {
    Object.assign(s.server, change)
    await s.run(35 * SECOND)
    t.match((await s.status()).link?.checkError, error)
    t.same(await s.problems(), ['git-check-failed'])
    const version = s.w.store.view(tx => tx.version)
    await s.run(65 * SECOND)
    t.equal(
      s.w.store.view(tx => tx.version),
      version,
    )
    Object.assign(s.server, { isDown: false, head })
    await s.run(35 * SECOND)
    t.same([await s.problems(), s.image(), s.server.deploys.length], [[], 'v1', 4])
  }
})

t.test('a sync learns of a failure, and is carried out when the server returns', async t => {
  const s = await deployed(t)
  s.server.isDown = true
  await s.run(35 * SECOND)
  const generation = (await s.control.syncGit(SHOP, caller)).status?.link?.generation
  await s.run(2 * SECOND)
  t.equal((await s.status()).link?.errorGeneration, generation)
  s.server.isDown = false
  await s.run(35 * SECOND)
  t.same([await s.attempt(), await s.problems()], ['2 c1 GIT_SUCCEEDED', []])
})

t.test("a new leader repeats an unfinished build, and fences the former leader's", async t => {
  const s = await deployed(t)
  const finishBuild = s.startBuild()
  await s.push('c2', [web('v2')], 2 * SECOND)
  const former = s.server.deploys.at(-1) as GitDeployRequest
  await s.changeLeader()
  await s.push('c3', [web('v3')], 2 * SECOND)
  await t.rejects(s.send(former, [web('v2')]), { code: 'Unauthenticated' })
  finishBuild()
  await s.run(20 * SECOND)
  t.same([s.image(), await s.attempt()], ['v3', '3 c3 GIT_SUCCEEDED'])
  t.same(s.server.statuses.slice(-3), ['c2 error', 'c3 pending', 'c3 success'])
})

t.test('a deploy that was accepted is not repeated by a new leader', async t => {
  const s = await deployed(t)
  s.server.hasStalled = true
  await s.push('c2', [web('bad')], 2 * SECOND)
  await s.changeLeader()
  await s.run(120 * SECOND)
  t.same([await s.attempt(), s.server.deploys.length], ['2 c2 GIT_ROLLED_BACK', 2])
})

t.test('pushes during a build or a rollout wait, and only the newest is deployed', async t => {
  const s = await deployed(t)
  const finishBuild = s.startBuild()
  for (const id of ['c2', 'c3']) await s.push(id, [web(id)], 2 * SECOND)
  finishBuild()
  await s.push('c4', [web('c4')], 2 * SECOND)
  t.equal(await s.attempt(), '2 c2 GIT_ROLLING_OUT')
  await s.run(40 * SECOND)
  t.same([s.image(), await s.attempt()], ['c4', '3 c4 GIT_SUCCEEDED'])
  t.ok(s.server.statuses.includes('c2 success'))
})

t.test('only a change of the watched paths is deployed', async t => {
  const s = await deployed(t, { watch: ['./app/'] })
  await s.push('c2', [web('v2')], 5 * SECOND, 'c1')
  t.same([s.image(), await s.attempt()], ['v1', '1 c1 GIT_SUCCEEDED'])
  await s.push('c3', [web('v3')])
  t.equal(s.image(), 'v3')
  await s.link({ watch: ['gone'] })
  await s.run(5 * SECOND)
  await s.push('c4', [web('v4')], 20 * SECOND, 'c3')
  t.equal(s.image(), 'v4', 'a path that does not exist filters nothing')
  t.match((await s.status()).link?.attempt?.output, [/watched path gone does not exist/])
})

t.test('a manual rollback, stop or removal pauses the link', async t => {
  const back = { name: 'shop', revision: 1, dryRun: false, message: '' }
  const service = { id: 'shop_web', specVersion: 0, spec: null, rollback: true }
  for (const name of ['rollBackStack', 'updateService', 'stopStack', 'removeStack'] as const) {
    const s = await deployed(t)
    await s.push('c2', [web('v2')])
    await s.control.rollBackStack({ ...back, dryRun: true }, caller)
    t.equal((await s.status()).link?.paused, '')
    const { warnings } = await s.control[name]({ ...back, ...service } as never, caller)
    t.match(warnings?.join(), /now paused/, name)
    await s.push('c3', [web('v3')])
    t.equal(await s.attempt(), '2 c2 GIT_SUCCEEDED', name)
    t.equal((await s.status()).link?.head, 'c3')
    await t.rejects(s.control.syncGit(SHOP, caller), /git resume shop/)
    await s.control.resumeGit(SHOP, caller)
    await s.run(20 * SECOND)
    t.same([s.image(), (await s.status()).commit], ['v3', 'c3'], name)
  }
})

t.test('a pause cancels a build, and resume deploys its commit', async t => {
  const s = await deployed(t)
  const finishBuild = s.startBuild()
  await s.push('c2', [web('v2')], 2 * SECOND)
  await s.control.pauseGit(SHOP, caller)
  await t.rejects(s.send(s.server.deploys.at(-1) as GitDeployRequest, [web('v2')]))
  await s.run(5 * SECOND)
  t.same([await s.attempt(), s.tokens(), s.server.checkouts], ['2 c2 GIT_CANCELLED', 1, 0])
  finishBuild()
  await s.control.resumeGit(SHOP, caller)
  await s.run(20 * SECOND)
  t.equal(s.image(), 'v2')
})

t.test('a manual change is shown, and lasts until the next deploy', async t => {
  const s = await deployed(t)
  const spec = { ...s.service('shop_web').spec!, task: web('patched').task }
  await s.control.updateService({ id: 'shop_web', specVersion: 0, spec, rollback: false }, caller)
  await s.run(65 * SECOND)
  t.same([s.image(), (await s.status()).changed], ['patched', ['shop_web']])
  await s.control.syncGit(SHOP, caller)
  await s.run(20 * SECOND)
  t.same([s.image(), (await s.status()).changed], ['v1', []])
  const scaled = { ...s.service('shop_web').spec!, replicated: { replicas: 2 } } as ServiceSpec
  const request = { id: 'shop_web', specVersion: 0, spec: scaled, rollback: false }
  await s.control.updateService(request, caller)
  t.same((await s.status()).changed, ['shop_web'])
})

t.test('after an unlink, a bad rollout is still rolled back, and no token remains', async t => {
  const s = await deployed(t)
  await s.push('c2', [web('bad')], 2 * SECOND)
  await s.control.unlinkGit(SHOP, caller)
  await s.run(180 * SECOND)
  t.same([s.image(), s.tokens()], ['v1', 0])
})

t.test('a commit cannot abandon anonymous volumes', async t => {
  const s = await deployed(t)
  await s.push('c2', [web('v1'), aSpec('shop_db')])
  const slots = [{ slot: 1, nodeId: 'n1', volumes: { '/data': 'a1b2' } }]
  const keptVolumes = make(v1.KeptVolumes, { slots })
  await s.w.store.update(tx => tx.update('service', { ...s.service('shop_db'), keptVolumes }))
  await s.push('c3', [web('v1')])
  t.match((await s.status()).link?.attempt?.message, /a1b2 \(\/data\)[^]*git sync shop --force/)
  t.ok(s.service('shop_db'))
})

t.test('a renamed volume is deployed only when that commit is forced', async t => {
  const withVolume = (name: string, source: string) => {
    const volumeLabels = { [STACK_LABEL]: 'shop' }
    const mounts = [
      { type: MountType.VOLUME, source: `shop_${source}`, target: '/data', volumeLabels },
    ]
    const endpoint = { ports: [{ published: 8080, target: 80 }] }
    return aSpec(name, { task: { container: { image: 'v1', mounts } }, endpoint })
  }
  for (const [renamed, message] of [
    [withVolume('shop_web', 'other'), /volume shop_data is no longer mounted/],
    [withVolume('shop_app', 'other'), /no service mounts shop_data/],
    [{ ...withVolume('shop_app', 'other'), endpoint: null }, /removed at once/],
  ] as const) {
    const s = await deployed(t)
    await s.push('c2', [withVolume('shop_web', 'data')])
    await s.push('c3', [renamed])
    t.match((await s.status()).link?.attempt?.message, message)
    await s.control.syncGit(SHOP, caller)
    await s.run(5 * SECOND)
    t.equal(await s.attempt(), '4 c3 GIT_REJECTED')
    await s.control.syncGit({ ...SHOP, force: true }, caller)
    await s.run(20 * SECOND)
    t.equal(await s.attempt(), '5 c3 GIT_SUCCEEDED')
    await s.push('c4', [withVolume('shop_third', 'data')])
    t.equal(await s.attempt(), '6 c4 GIT_REJECTED')
  }
})

t.test('a mistyped constraint or reservation stops no task', async t => {
  const s = await deployed(t)
  for (const [id, mistake] of [
    ['c2', { placement: { constraints: ['node.role==manger'] } }],
    ['c3', { resources: { reservations: { memoryBytes: 2 ** 40 } } }],
  ] as const) {
    await s.push(id, [aSpec('shop_web', { task: { container: { image: 'v2' }, ...mistake } })])
    t.equal(s.image(), 'v1')
    t.match((await s.status()).link?.attempt?.message, /no node satisfies/, id)
  }
  await s.control.syncGit({ ...SHOP, force: true }, caller)
  await s.run(10 * SECOND)
  t.match((await s.status()).link?.attempt?.message, /shop_web is waiting .*insufficient resources/)
})

t.test('a commit waits for its image, for 30 minutes or until the next commit', async t => {
  const images = new Set(['v1'])
  const openStream = async (_node: string, request: StreamRequest) => {
    const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
    const [, name = ''] =
      /^\/images\/(\w+)/.exec(request.kind === 'engine' ? request.engine.path : '') ?? []
    const found = { httpStatus: 200, data: Buffer.from(JSON.stringify({ Id: name })) }
    const answer = images.has(name) ? found : { httpStatus: 404 }
    node.send(make(v1.StreamFrame, { streamId: request.id, ...answer, end: true }))
    return manager
  }
  const s = await aLinkedStack(t, { openStream })
  await s.w.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    const engine = make(v1.EngineDescription, { version: '28.5.2', storageDriver: 'overlay2' })
    tx.update('node', { ...node, description: node.description && { ...node.description, engine } })
  })
  await s.link()
  await s.push('c1', [web('v1')])
  await s.push('c2', [web('v2')], 15 * SECOND)
  t.same(await s.problems(), [])
  await s.run(15 * SECOND)
  t.same([s.image(), await s.attempt()], ['v1', '2 c2 GIT_AWAITING_IMAGE'])
  t.match(await s.control.listProblems(make(v1.ListProblemsRequest, {}), caller), {
    problems: [{ code: 'git-deploy-waiting', output: [/image v2 is not available/] }],
  })
  images.add('v2')
  await s.run(30 * SECOND)
  t.same([s.image(), await s.attempt()], ['v2', '2 c2 GIT_SUCCEEDED'])
  await s.push('c3', [web('v3')])
  await s.push('c4', [web('v4')], 5 * SECOND)
  t.equal(await s.attempt(), '4 c4 GIT_AWAITING_IMAGE')
  await s.run(31 * 60 * SECOND, 2 * SECOND)
  t.same([s.image(), await s.attempt()], ['v2', '4 c4 GIT_REJECTED'])
})

t.test('a commit status survives an outage, and a rejected one is shown', async t => {
  const s = await deployed(t)
  await s.push('c2', [web('v2')], 2 * SECOND)
  s.server.isDown = true
  await s.run(20 * SECOND)
  s.server.isDown = false
  await s.run(20 * SECOND)
  t.same([s.server.statuses.at(-1), (await s.status()).link?.reportError], ['c2 success', ''])
  s.server.statusCode = 403
  await s.push('c3', [web('v3')])
  t.match((await s.status()).link, { reportError: /status 403/, reports: { length: 1 } })
})

t.test('a commit that fails while it is watched is rolled back and reported', async t => {
  const s = await deployed(t)
  await s.push('c2', [web('v2')])
  await s.changeLeader()
  for (let crashes = 0; crashes < 2; crashes++) {
    for (const task of s.w.running(s.service('shop_web').id))
      s.w.agent('n1').report(task, TaskState.FAILED)
    await s.run(20 * SECOND)
  }
  t.same([s.image(), await s.attempt()], ['v1', '2 c2 GIT_ROLLED_BACK'])
  t.same(s.server.statuses.slice(-2), ['c2 success', 'c2 failure'])
  t.equal((await s.status()).commit, 'c1')
})
