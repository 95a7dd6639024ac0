// Goal: a deploy changes a service's mode without a gap in service, a second writer or lost data.
// Method: deploy to in-memory agents, and sample the running tasks in virtual time.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  MountType,
  PublishMode,
  type ServiceSpecInit,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aStack, LISTENING, spec, withClients } from './fixture.ts'

const { INTERRUPTION, DATA_LEFT_BEHIND } = v1.StepMark.Kind
const ONE = { replicated: { replicas: 1 } }
const GLOBAL = { global: {} }
const JOB = { replicatedJob: { totalCompletions: 1, maxConcurrent: 1 } }
const DATA = {
  mounts: [{ type: MountType.VOLUME, source: 'shop_data', target: '/data', volumeDriver: 'local' }],
}

const web = (mode: object, container: object = {}, constraints: string[] = []) =>
  ({
    annotations: { name: 'shop_web' },
    task: { container: { image: 'v1', ...container }, placement: { constraints } },
    ...mode,
  }) as ServiceSpecInit

async function aShop(t: Test) {
  const stack = withClients(await aStack(t, ['n1', 'n2', 'n3']))
  const { w, run } = stack
  const service = () => stack.service('shop_web')
  const live = (): readonly Task[] =>
    w.tasks(service().id).filter(({ status }) => status?.state === TaskState.RUNNING)
  const layout = (): string =>
    live()
      .map(({ slot, nodeId }) => (slot ? `slot ${slot}` : nodeId))
      .sort()
      .join()
  const watch = async () => {
    const seen = { gap: false, overlap: false }
    for (let step = 0; step < 150; step++) {
      await run(200)
      seen.gap ||= !live().some(task => task.desiredState === TaskState.RUNNING)
      seen.overlap ||= new Set(live().map(({ slot }) => slot === 0)).size > 1
    }
    return seen
  }
  const change = async (next: ServiceSpecInit) => {
    const { steps } = make(v1.DeployStackResponse, await stack.start([next]))
    const marks = steps.flatMap(step => step.marks.map(({ kind }) => kind))
    return { marks, ...(await watch()) }
  }
  return { ...stack, service, live, layout, watch, change }
}

const SEAMLESS = { marks: [], gap: false, overlap: true }

t.test('changes between replicated and global without a gap, and rolls back', async t => {
  const { deploy, change, layout, service, control, watch, w } = await aShop(t)
  await deploy([web(ONE)])
  const { id } = service()
  t.same(await change(web(GLOBAL)), SEAMLESS)
  t.equal(layout(), 'n1,n2,n3')
  t.equal(w.tasks(id).length, 3)
  await control.updateService({ id, specVersion: 0, spec: null, rollback: true }, caller)
  t.same(await watch(), { gap: false, overlap: true })
  t.equal(layout(), 'slot 1')
  await control.rollBackStack({ name: 'shop', revision: 2, dryRun: false, message: '' }, caller)
  t.same(await watch(), { gap: false, overlap: true })
  t.same(await change(web({ replicated: { replicas: 2 } })), SEAMLESS)
  t.same([layout(), service().id], ['slot 1,slot 2', id])
})

t.test('a failed change keeps the old tasks, and restores the old mode', async t => {
  const { deploy, change, live, service } = await aShop(t)
  await deploy([web(ONE)])
  const before = live().map(({ id }) => id)
  t.match(await change(web(GLOBAL, { image: 'bad' })), { gap: false })
  t.equal(service().spec?.mode, 'replicated')
  t.match(await change(web(GLOBAL, {}, ['node.hostname == none'])), { gap: false })
  t.match(service().updateStatus?.message, /constraints/)
  t.same(
    live().map(({ id }) => id),
    before,
  )
})

t.test('a host-mode port makes the change stop-first', async t => {
  const { deploy, change, layout } = await aShop(t)
  const endpoint = { ports: [{ target: 80, published: 8080, mode: PublishMode.HOST }] }
  await deploy([web({ ...GLOBAL, endpoint })])
  t.match(await change(web({ ...ONE, endpoint })), { marks: [INTERRUPTION], overlap: false })
  t.equal(layout(), 'slot 1')
  t.match(await change(web({ ...GLOBAL, endpoint })), { marks: [INTERRUPTION], overlap: false })
  t.equal(layout(), 'n1,n2,n3')
})

t.test('a stop-first change whose tasks fail returns to the old mode', async t => {
  const { deploy, change, layout } = await aShop(t)
  const endpoint = { ports: [{ target: 80, published: 8080, mode: PublishMode.HOST }] }
  await deploy([web({ ...ONE, endpoint })])
  t.match(await change(web({ ...GLOBAL, endpoint }, { image: 'bad' })), { overlap: false })
  t.equal(layout(), 'slot 1')
})

t.test("a replica starts on a global service's copy of a volume, after its writer", async t => {
  const { deploy, change, live } = await aShop(t)
  await deploy([web(GLOBAL, DATA, ['node.hostname == n3'])])
  const { marks, overlap } = await change(web(ONE, DATA))
  t.same([marks, overlap], [[INTERRUPTION], false])
  t.same(
    live().map(({ slot, nodeId }) => [slot, nodeId]),
    [[1, 'n3']],
  )
  t.match(await change(web(GLOBAL, DATA)), { overlap: false })
  t.same((await change(web(ONE, DATA))).marks, [DATA_LEFT_BEHIND, INTERRUPTION])
  t.same(
    live().map(({ slot, nodeId }) => [slot, nodeId]),
    [[1, 'n3']],
  )
})

t.test('anonymous volumes pass between a slot and its node', async t => {
  const { deploy, change, live, w } = await aShop(t)
  const volumeOf = (task: Task): string => task.storage?.inheritedVolumes['/data'] ?? task.id
  for (const agent of w.agents.values())
    agent.details = (task, state) =>
      state >= TaskState.RUNNING
        ? { container: LISTENING, anonymousVolumes: { names: { '/data': volumeOf(task) } } }
        : {}
  const data = () => live().map(task => `${task.nodeId} ${volumeOf(task)}`)
  await deploy([web(ONE, {}, ['node.hostname == n2'])])
  const [first = ''] = data()
  t.match(await change(web(GLOBAL)), { marks: [INTERRUPTION], overlap: false })
  t.same([data().length, data().includes(first)], [3, true])
  t.match(await change(web(ONE)), { overlap: false })
  t.same(data(), [first])
})

const THREE = { replicated: { replicas: 3 } }
const OWN_DATA = { mounts: [{ ...DATA.mounts[0], volumeShared: false }] }

for (const [from, to, expected] of [
  [THREE, GLOBAL, 'n1,n2,n3'],
  [GLOBAL, THREE, 'slot 1,slot 2,slot 3'],
] as const)
  t.test(`the members of a group change their mode one at a time: ${expected}`, async t => {
    const { deploy, start, run, live, layout } = await aShop(t)
    await deploy([web(from, OWN_DATA)])
    const { steps } = make(v1.DeployStackResponse, await start([web(to, OWN_DATA)]))
    const step = steps.find(({ kind }) => kind === 'service')
    t.same([step?.effects?.order, step?.marks], [v1.ServiceEffects.Order.BY_MEMBER, []])
    let [least, sharesNode] = [3, false]
    for (let count = 0; count < 300; count++) {
      await run(200)
      least = Math.min(least, live().filter(isDesired).length)
      sharesNode ||= new Set(live().map(({ nodeId }) => nodeId)).size < live().length
    }
    t.same([least, sharesNode, layout()], [2, false, expected])
  })

t.test('a task of the old mode is restarted while the change waits', async t => {
  const { deploy, start, run, live, layout, w } = await aShop(t)
  await deploy([web(ONE, DATA)])
  for (const agent of w.agents.values())
    agent.pull = ({ spec }) => (spec?.container?.image === 'v2' ? 'slow' : 'done')
  await start([web(GLOBAL, { ...DATA, image: 'v2' })])
  await run(5 * SECOND)
  const [crashed] = live()
  if (crashed) w.agent(crashed.nodeId).report(crashed, TaskState.FAILED)
  await run(15 * SECOND)
  t.same(
    live().map(({ slot, nodeId, spec }) => [slot, nodeId, spec?.container?.image]),
    [[1, crashed?.nodeId, 'v1']],
  )
  for (const agent of w.agents.values()) agent.finishPulls()
  await run(15 * SECOND)
  t.equal(layout(), 'n1,n2,n3')
})

const DEPENDENT = { rollout: { dependsOn: [{ service: 'db' }] } }
for (const [title, phases] of Object.entries({ 'without phases': {}, 'after a wait': DEPENDENT }))
  t.test(`changes to a job and back, ${title}`, async t => {
    const { deploy, run, layout, service, w } = await aShop(t)
    const db = spec('db', 'v1')
    await deploy([db, web(ONE)])
    await deploy([db, web({ ...JOB, ...phases })])
    await run(15 * SECOND)
    t.same(
      w.tasks(service().id).map(({ status }) => status?.state),
      [TaskState.COMPLETE],
    )
    await deploy([db, web({ ...ONE, ...phases })])
    await run(15 * SECOND)
    t.same([layout(), w.tasks(service().id).length, service().jobStatus], ['slot 1', 1, null])
  })

t.test('a service update still cannot change the mode', async t => {
  const { deploy, control, service } = await aShop(t)
  await deploy([web(ONE)])
  const global = make(v1.ServiceSpec, web(GLOBAL))
  await t.rejects(
    control.updateService(
      { id: service().id, specVersion: 0, spec: global, rollback: false },
      caller,
    ),
    /mode change is not allowed/,
  )
})
