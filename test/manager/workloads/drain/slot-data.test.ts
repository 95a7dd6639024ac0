// Goal: a slot starts without its preferred or anonymous volume only if the volume's node is lost,
// or a user discards the data. Otherwise the data moves, or the task stays and says why.
// Method: run the leader's loops in virtual time, with simulated disks.
import t, { type Test } from 'tap'
import {
  MountType,
  NodeAvailability,
  type NodeSpec,
  TaskState,
  VolumeLocality,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { isDesired, isServing, taskName } from '../../../../services/task/task.ts'
import { isDataGivenUp } from '../../../../manager/data/slot-data.ts'
import { aSpec } from '../../api/fixture.ts'
import { volumeCluster } from '../../data/anonymous/volume-cluster.ts'
import { aDescription } from '../../fake-agent.ts'
import { SECOND } from '../../world.ts'
import { LOCAL } from './cluster.ts'

const { ACTIVE, DRAIN, PAUSE } = NodeAvailability
const NODES = ['n1', 'n2', 'n3']
const ROWS = 42
const PREFERRED = {
  type: MountType.VOLUME,
  source: 'shop_data-{{.Task.Slot}}',
  target: '/data',
  volumeLabels: { [STACK_LABEL]: 'shop' },
  volumeLocality: VolumeLocality.PREFERRED,
}

async function rig(t: Test, kind: 'preferred' | 'anonymous', count = 1, mount = PREFERRED) {
  const cluster = await volumeCluster(t, NODES)
  const { w, control, disks, task, node } = cluster
  if (kind === 'preferred')
    for (const agent of w.agents.values())
      agent.details = () => ({ anonymousVolumes: { names: {} } })
  const deploy = ({ replicas = count, constraint = 'node.labels.db!=no', image = 'db:1' } = {}) => {
    const container = { image, mounts: kind === 'preferred' ? [mount] : [] }
    const task = { container, placement: { constraints: [constraint] } }
    return cluster.deploy(aSpec('shop_db', { task, replicated: { replicas } }))
  }
  await deploy()
  const first = task()
  const running = () => w.running(first.serviceId)
  const keys = () =>
    running().map(
      each =>
        `${kind === 'preferred' ? mount.source.replace('{{.Task.Slot}}', `${each.slot}`) : cluster.volumeOf(each)} on ${each.nodeId}`,
    )
  for (const key of keys()) disks.data.set(key, ROWS)
  return {
    ...cluster,
    deploy,
    first,
    running,
    home: first.nodeId,
    others: NODES.filter(id => id !== first.nodeId),
    /** What each running task finds in its volume. */
    rows: () => keys().map(key => disks.data.get(key) ?? 0),
    move: () => w.store.view(tx => tx.list('volume').find(({ move }) => move)?.move),
    reason: () =>
      w.store.view(
        tx => tx.list('task').find(each => isDesired(each) && !each.nodeId)?.status?.error,
      ),
    change(id: string, change: Partial<NodeSpec>) {
      const { spec, meta } = node(id)
      const specVersion = meta?.specVersion ?? 0
      return control.updateNode({ id, specVersion, spec: spec && { ...spec, ...change } }, LOCAL)
    },
    powerOff(id: string) {
      w.agent(id).silent = true
      w.agent(id).onStream = () => undefined
    },
    discard: (id: string, ...slots: string[]) =>
      control.drainNode({ id, moveData: false, cancel: false, discardData: { slots } }, LOCAL),
  }
}

const CAUSES: Record<string, (r: Awaited<ReturnType<typeof rig>>) => Promise<unknown>> = {
  'a drain': r => r.drain(r.home),
  'a drain with --move-data': r => r.drain(r.home, true),
  'a change of availability': r => r.change(r.home, { availability: DRAIN }),
  'a node label': r => r.change(r.home, { annotations: { name: '', labels: { db: 'no' } } }),
  'new constraints': r => r.deploy({ constraint: `node.id!=${r.home}`, image: 'db:2' }),
  async 'a crash during a drain'(r) {
    await r.drain(r.home)
    await r.w.run(100)
    r.w.agent(r.home).report(r.first, TaskState.FAILED)
  },
  async 'a start after a drain'(r) {
    await r.deploy({ replicas: 0 })
    await r.drain(r.home)
    await r.deploy()
  },
  async 'a drain of the destination'(r) {
    await r.drain(r.home)
    await r.w.run(200)
    await r.drain(r.move()?.toNodeId ?? 'no move')
  },
  async 'a drain during a paused update'(r) {
    for (const agent of r.w.agents.values()) {
      const report = agent.report.bind(agent)
      agent.report = (task, state) =>
        report(task, task.spec?.container?.image === 'db:2' ? TaskState.REJECTED : state)
    }
    await r.deploy({ image: 'db:2' })
    await r.drain(r.home)
  },
}

for (const kind of ['preferred', 'anonymous'] as const) {
  for (const [name, cause] of Object.entries(CAUSES))
    t.test(`${kind} data follows its slot after ${name}`, async t => {
      const r = await rig(t, kind)
      await cause(r)
      await r.w.run(8 * SECOND)
      t.not(r.task().nodeId, r.home)
      t.same([r.rows(), r.disks.data.size, r.losses(), r.reason()], [[ROWS], 1, [], undefined])
    })

  t.test(`${kind} data survives two drains at once`, async t => {
    const r = await rig(t, kind, 3)
    await Promise.all([r.drain('n1'), r.drain('n2')])
    await r.w.run(25 * SECOND)
    t.same(
      r.running().map(({ nodeId }) => nodeId),
      ['n3', 'n3', 'n3'],
    )
    t.same(r.rows(), [ROWS, ROWS, ROWS])
  })

  for (const ending of ['repaired', 'discarded'])
    t.test(
      `a task whose ${kind} data cannot move keeps running until that is ${ending}`,
      async t => {
        const r = await rig(t, kind)
        for (const id of r.others)
          r.disks.refusals.set(id, new StatusError('FailedPrecondition', 'no space left'))
        await r.drain(r.home)
        await r.w.run(10 * SECOND)
        t.equal(r.task().id, r.first.id)
        t.match(r.reason(), /cannot be moved: .*no space left.*node drain --discard-data/)
        if (ending === 'repaired') r.disks.refusals.clear()
        else await r.discard(r.home, 'shop_db')
        await r.w.run(28 * SECOND)
        t.not(r.task().nodeId, r.home)
        t.same(r.rows(), [ending === 'repaired' ? ROWS : 0])
        await r.change(r.home, { availability: ACTIVE })
        t.notOk(r.node(r.home).dispensable)
      },
    )

  t.test(`reactivating the node cancels the move of ${kind} data`, async t => {
    const r = await rig(t, kind)
    await r.drain(r.home)
    await r.w.run(200)
    t.ok(r.move())
    await r.change(r.home, { availability: ACTIVE })
    await r.w.run(5 * SECOND)
    t.same([r.task().id, r.rows(), r.move()], [r.first.id, [ROWS], undefined])
  })

  t.test(
    `a slot waits for ${kind} data on a paused node, and on a drained one that is down`,
    async t => {
      const r = await rig(t, kind)
      await r.change(r.home, { availability: PAUSE })
      r.w.agent(r.home).report(r.first, TaskState.FAILED)
      await r.w.run(8 * SECOND)
      t.match(r.reason(), `to move it, run: skein node drain --move-data ${r.home}`)
      r.powerOff(r.home)
      await r.drain(r.home)
      await r.w.run(50 * SECOND)
      t.match(r.reason(), `cannot be moved: ${r.home} is down`)
      await r.control.removeNode({ id: r.home, force: true }, LOCAL)
      await r.w.run(5 * SECOND)
      t.same(r.rows(), kind === 'preferred' ? [0] : [])
    },
  )
}

t.test('only an anonymous volume with data is recorded when its slot stops', async t => {
  const r = await rig(t, 'anonymous', 2)
  const [, other] = r.running()
  r.disks.data.delete(`of-${other?.id} on ${other?.nodeId}`)
  const recorded = () => r.w.store.view(tx => tx.list('volume').map(({ id }) => id))
  await r.deploy({ replicas: 0 })
  t.same(recorded(), [r.volumeOf(r.first)])
  await r.w.store.update(tx => tx.delete('service', r.first.serviceId))
  await r.w.run(SECOND)
  t.same(recorded(), [])
})

t.test('a rebalance with --move-data spreads a group again after a drain', async t => {
  const r = await rig(t, 'preferred', 3)
  await r.drain('n1')
  await r.w.run(8 * SECOND)
  await r.change('n1', { availability: ACTIVE })
  const rebalance = (moveData: boolean) =>
    r.control.rebalance({ dryRun: false, maxMoves: 0, services: [], moveData }, LOCAL)
  t.same((await rebalance(false)).moves, [])
  t.match(await rebalance(true), { begun: 1, moves: [{ toNodeId: 'n1' }] })
  t.match(await rebalance(true), { begun: 0, underWay: [{ toNodeId: 'n1' }] })
  await r.w.run(8 * SECOND)
  t.same(
    r
      .running()
      .map(({ nodeId }) => nodeId)
      .sort(),
    NODES,
  )
  t.same(r.rows(), [ROWS, ROWS, ROWS])
  t.same(await rebalance(true), { begun: 0, moves: [], underWay: [], staying: [] })
})

t.test('the advice for one replica discards the data of no other replica or service', async t => {
  const r = await rig(t, 'preferred', 0)
  for (const id of ['n2', 'n3']) await r.change(id, { availability: PAUSE })
  const add = (name: string) =>
    r.add(
      name,
      {
        container: {
          image: name,
          mounts: [{ ...PREFERRED, source: `${name}{{.Task.Slot}}`, volumeLabels: {} }],
        },
      },
      { replicated: { replicas: 2 } },
    )
  for (const name of ['a', 'b']) await add(name)
  await r.w.run(8 * SECOND)
  r.disks.refusals.set('n2', new StatusError('FailedPrecondition', 'no space left'))
  await r.change('n2', { availability: ACTIVE })
  await r.drain('n1')
  await r.w.run(10 * SECOND)
  const [, advised = ''] = /--discard-data (\w\.\d) n1/.exec(r.reason() ?? '') ?? []
  await t.rejects(r.discard('n1', 'typo'), { code: 'NotFound' })
  const { plan } = await r.discard('n1', advised)
  t.same(
    plan?.steps?.flatMap(({ name, text }) => (text?.includes('without the data') ? name : [])),
    [advised],
  )
  await r.w.run(10 * SECOND)
  t.same(
    r.w.store.view(tx => tx.tasksOnNode('n2').filter(isServing).map(taskName)),
    [advised],
  )
})

t.test('a replica whose volume is on every node stops, and returns with its data', async t => {
  const r = await rig(t, 'preferred', 3, { ...PREFERRED, source: 'shop_data' })
  t.match((await r.drain('n1')).plan?.steps, [{ action: 'stop' }])
  await r.w.run(8 * SECOND)
  t.same(r.rows(), [ROWS, ROWS])
  t.match(r.reason(), /already has a copy.*skein node update --availability active n1/)
  await r.change('n1', { availability: ACTIVE })
  await r.w.run(8 * SECOND)
  t.same(
    r
      .running()
      .map(({ nodeId }) => nodeId)
      .sort(),
    NODES,
  )
})

for (const rows of [0, ROWS])
  t.test(`a stopped slot waits for a drained node only if it has data: ${rows} rows`, async t => {
    const r = await rig(t, 'anonymous')
    if (rows === 0) r.disks.data.clear()
    await r.deploy({ replicas: 0 })
    await r.drain(r.home)
    await r.w.run(SECOND)
    r.powerOff(r.home)
    await r.w.run(50 * SECOND)
    await r.drain(r.home)
    await r.deploy()
    t.equal(r.running().length, rows === 0 ? 1 : 0)
  })

for (const cause of ['a drain', 'a change of availability'])
  t.test(`a lost node is still lost after ${cause}`, async t => {
    const r = await rig(t, 'preferred')
    await r.deploy({ replicas: 0 })
    r.powerOff(r.home)
    await r.w.run(50 * SECOND)
    await CAUSES[cause]?.(r)
    await r.deploy()
    t.same(r.rows(), [0])
    const node = r.node(r.home)
    const status = node.status && { ...node.status, sinceMs: r.w.clock.now() }
    t.notOk(isDataGivenUp({ ...node, status }, r.first), 'a later outage is a reboot')
  })

t.test('reactivating a drained node before it has booted gives up no data', async t => {
  const r = await rig(t, 'preferred')
  await r.deploy({ replicas: 0 })
  await r.drain(r.home)
  r.powerOff(r.home)
  await r.w.run(50 * SECOND)
  await r.deploy()
  for (const availability of [ACTIVE, DRAIN]) {
    await r.change(r.home, { availability })
    await r.w.run(2 * SECOND)
    t.same(r.rows(), [])
    t.match(r.reason(), /is down; to start shop_db.1 without its data/)
  }
})

t.test("a replica whose node is lost does not start on another replica's copy", async t => {
  const r = await rig(t, 'preferred', 3, { ...PREFERRED, source: 'shop_data' })
  r.powerOff('n1')
  await r.w.run(50 * SECOND)
  t.equal(r.running().filter(({ nodeId }) => nodeId !== 'n1').length, 2)
  t.match(r.reason(), /another replica's copy of volume shop_data/)
})

t.test('an update leaves no data behind that is in use on a node without an engine', async t => {
  const r = await rig(t, 'preferred')
  const problems = [{ part: 'engine', reason: 'timeout' }]
  r.w.agent(r.home).send({ description: { ...aDescription(r.home), problems } })
  await r.w.run(SECOND)
  await r.deploy({ image: 'db:2' })
  await r.w.run(130 * SECOND)
  t.same([r.running().map(({ id }) => id), r.rows()], [[r.first.id], [ROWS]])
})
