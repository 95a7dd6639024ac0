// Goal: a placement that no node satisfies stops no running task, and a valid one moves the tasks
// at the update's pace.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t, { type Test } from 'tap'
import { make } from '../../../proto/codec.ts'
import {
  MountType,
  NodeAvailability,
  type ServiceSpecInit,
  type TaskSpecInit,
  TaskState,
  UpdateOrder,
  v1,
} from '../../../proto/index.ts'
import { isUpdating } from '../../../services/release/update.ts'
import { Exit } from '../../../cli/failure.ts'
import { GOAL, snapshot, watch } from '../../cli/waits.ts'
import { problemsIn } from '../../services/status/support.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { aCluster, THREE } from '../workloads/rollout/cluster.ts'
import { SECOND, settle } from '../world.ts'

const STEP_MS = 250
const NODES = ['n1', 'n2', 'n3']
const on = (...constraints: string[]): TaskSpecInit => ({ placement: { constraints } })
const TYPO = on('node.role==manger')
const LABELLED = on('node.labels.web==yes')
const WRONG_PLATFORM = {
  container: { image: 'web:3' },
  placement: { platforms: [{ os: 'linux', architecture: 's390x' }] },
}
const TOO_LARGE = { resources: { reservations: { memoryBytes: 2 ** 40 } } }
const GLOBAL = { global: {} }
const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
const SHAPES: Readonly<Record<string, ServiceSpecInit>> = {
  'one replica': {},
  'three replicas': THREE,
  'a volume': { task: { container: { mounts } } },
  global: GLOBAL,
}

async function aWeb(t: Test, shape: ServiceSpecInit, order = UpdateOrder.STOP_FIRST) {
  const { w, control, service } = await aCluster(t, NODES)
  const update = { order, parallelism: 1, monitorMs: 100, ...shape.update }
  /** Advances virtual time in larger steps than World does, which takes less real time. */
  const run = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= STEP_MS) {
      w.clock.advance(STEP_MS)
      await settle()
    }
  }
  let changes = 0
  /** Sets the labels of all nodes, which also makes the enforcer check them. */
  const label = async (labels: Record<string, string> = {}): Promise<void> => {
    const annotations = { labels: { ...labels, change: String(changes++) } }
    await w.store.update(tx => {
      for (const node of tx.list('node'))
        tx.update('node', { ...node, spec: make(v1.NodeSpec, { ...node.spec, annotations }) })
    })
    await run(6 * SECOND)
  }
  const deploy = async (task: TaskSpecInit, rollback = false): Promise<void> => {
    const container = { image: 'web:1', ...shape.task?.container, ...task.container }
    const spec = aSpec('web', { ...shape, update, rollback: update, task: { ...task, container } })
    if (service('web'))
      await control.updateService({ id: 'web', specVersion: 0, spec, rollback }, caller)
    else await control.createService({ spec }, caller)
    await run(3 * SECOND)
  }
  const running = () => w.running(service('web').id)
  const waitOutcome = () => {
    const nodes = w.store.view(tx => tx.list('node'))
    const seen = snapshot(service('web'), w.tasks(service('web').id), nodes)
    const steps = [0, 60 * SECOND].map(atMs => [atMs, seen] as const)
    return watch({ ...GOAL, version: 0, action: 'keep' }, steps).outcome
  }
  return {
    w,
    run,
    label,
    deploy,
    waitOutcome,
    ids: () =>
      running()
        .map(({ id }) => id)
        .toSorted(),
    nodes: () => running().map(({ nodeId }) => nodeId),
    isUpdating: () => isUpdating(service('web')),
  }
}

for (const order of [UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST]) {
  for (const [name, shape] of Object.entries(SHAPES))
    t.test(`a mistyped placement stops no task: ${name}, order ${order}`, async t => {
      const web = await aWeb(t, shape, order)
      await web.deploy({})
      const ids = web.ids()
      const mistakes = { constraint: TYPO, platform: WRONG_PLATFORM, resources: TOO_LARGE }
      for (const [word, mistake] of Object.entries(mistakes)) {
        await web.deploy(mistake)
        await web.label()
        t.same(web.ids(), ids, word)
        t.match(await problemsIn(web.w), [{ message: new RegExp(`${word}|s390x`) }])
        t.match(web.waitOutcome(), { exit: Exit.UNPLACEABLE })
        await web.deploy({}, true)
        t.same([web.ids(), web.waitOutcome()], [ids, { kind: 'done' }], 'rolled back')
      }
      await web.deploy(TYPO)
      await web.deploy({ ...on('node.role!=manger'), container: { image: 'web:2' } })
      await web.run(10 * SECOND)
      t.same([web.ids().length, web.waitOutcome()], [ids.length, { kind: 'done' }], 'corrected')
    })

  for (const shape of [{ replicated: { replicas: 2 } }, GLOBAL])
    t.test(`a valid constraint moves one task at a time, order ${order}`, async t => {
      const web = await aWeb(t, { ...shape, update: { delayMs: 10 * SECOND } }, order)
      await web.deploy(on('node.id!=n3'))
      await web.deploy(on('node.id==n3'))
      await web.label()
      t.equal(web.nodes().filter(id => id !== 'n3').length, 1)
      await web.run(20 * SECOND)
      t.same([new Set(web.nodes()), web.isUpdating()], [new Set(['n3']), false])
    })

  t.test(`a kept task leaves a node that loses the new label, order ${order}`, async t => {
    const web = await aWeb(t, {}, order)
    await web.deploy(on('node.id==n1'))
    await web.deploy(LABELLED)
    await web.label({ web: 'yes' })
    await web.run(10 * SECOND)
    t.same([web.ids().length, web.isUpdating()], [1, false])
    await web.label()
    await web.run(6 * SECOND)
    t.match(await problemsIn(web.w), [{ code: 'tasks-pending' }])
    t.same([web.ids().length, web.isUpdating()], [1, false], 'as in a drain, not an update')
  })
}

for (const shape of [THREE, GLOBAL]) {
  t.test('a constraint that was removed no longer applies to the tasks that were kept', async t => {
    const web = await aWeb(t, shape)
    await web.label({ web: 'yes' })
    await web.deploy(LABELLED)
    const ids = web.ids()
    for (const task of [{}, LABELLED, {}, TYPO]) {
      await web.deploy(task)
      await web.label()
      t.same(web.ids(), ids)
    }
  })

  t.test('without its own label and a successor, only a global task stops', async t => {
    const web = await aWeb(t, shape)
    await web.label({ web: 'yes' })
    await web.deploy(LABELLED)
    await web.deploy(on('node.labels.web==yes', 'node.role==manger'))
    const ids = web.ids()
    await web.label()
    t.same(web.ids(), shape === GLOBAL ? [] : ids)
  })
}

t.test('a revert skips a waiting update that never ran', async t => {
  const { w, control, service, deploy } = await aCluster(t, ['n1'])
  await deploy('web', 'web:1', {})
  const update = { order: UpdateOrder.START_FIRST }
  const spec = aSpec('web', { update, task: { ...TYPO, container: { image: 'web:2' } } })
  await control.updateService({ id: 'web', specVersion: 0, spec, rollback: false }, caller)
  await w.run(SECOND)
  await deploy('web', 'web:3', { dependsOn: [{ service: 'db' }], waitLimitMs: SECOND })
  await w.run(2 * SECOND)
  t.equal(service('web').spec?.task?.container?.image, 'web:1')
  t.notOk(isUpdating(service('web')))
})

t.test('the CLI keeps waiting for an update that lacks only capacity', async t => {
  const web = await aWeb(t, THREE)
  await web.deploy({})
  await web.w.store.update(tx => {
    const availability = NodeAvailability.PAUSE
    for (const node of tx.list('node'))
      tx.update('node', { ...node, spec: make(v1.NodeSpec, { ...node.spec, availability }) })
  })
  await web.deploy({ container: { image: 'web:2' } })
  t.same(web.waitOutcome(), { kind: 'waiting' })
})

t.test('scaling down keeps a failed update paused, and its last healthy replica', async t => {
  const { w, service, deploy } = await aCluster(t, ['n1'])
  const replicas = (count: number) => ({ replicated: { replicas: count } })
  w.agent('n1').outcome = ({ spec }) =>
    spec?.container?.image === 'bad' ? TaskState.FAILED : TaskState.RUNNING
  for (const [image, count] of [
    ['good', 2],
    ['bad', 2],
    ['bad', 1],
  ] as const) {
    await deploy('web', image, null, replicas(count))
    await w.run(8 * SECOND)
  }
  const { id, previousSpec } = service('web')
  const specs = [...w.running(id).map(task => task.spec), previousSpec?.task]
  t.same(
    specs.map(spec => spec?.container?.image),
    ['good', 'good'],
  )
})
