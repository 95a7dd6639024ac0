// Goal: planned changes take one member of a group at a time, and say whom they wait for.
// Method: run the leader's loops in virtual time, and count the running members after every commit.
import t from 'tap'
import { hostLossText } from '../../../cli/output/host-loss.ts'
import { itemOf } from '../../../manager/alerts/conditions.ts'
import { HostLossAdvisor } from '../../../manager/workloads/host-loss/advisor.ts'
import { make } from '../../../proto/codec.ts'
import {
  DependencyCondition,
  NodeAvailability,
  type ServiceSpecInit,
  type Task,
  TaskState,
  UpdateOrder,
  v1,
  WaitReason,
} from '../../../proto/index.ts'
import { problemsIn } from '../../services/status/support.ts'
import { caller } from '../api/fixture.ts'
import { DataWorld } from '../data/volumes/data-world.ts'
import { drainCluster } from '../workloads/drain/cluster.ts'
import { spec } from '../workloads/stack/fixture.ts'
import { SECOND } from '../world.ts'
import { aGroup, FORMS, labelled, member } from './group-fixture.ts'
import { backupWait } from '../../../manager/api/volume/backup-wait.ts'

for (const [form, of] of Object.entries(FORMS)) {
  t.test(`${form}: members are spread even over busy nodes, and shown in the plan`, async t => {
    const task = { placement: { constraints: ['node.id==n1'] } }
    const g = await aGroup(t, of('db:1'), [
      spec('web', 'web', { task, replicated: { replicas: 9 } }),
    ])
    t.equal(new Set(g.tasks().map(({ nodeId }) => nodeId)).size, 3)
    t.match(g.steps?.at(-1), { kind: 'group', name: 'db', location: /^3 members/ })
  })

  t.test(`${form}: an update waits for each member`, async t => {
    const g = await aGroup(t, of('db:1'))
    g.startAs(TaskState.STARTING)
    await g.start(of('db:2'))
    await g.run(10 * SECOND)
    t.same([g.versions(), g.waits()], [['db:1', 'db:1'], []])
    g.startAs(TaskState.RUNNING)
    await g.settle()
    t.same([g.versions(), g.seen.fewest], [['db:2', 'db:2', 'db:2'], 2])
  })

  t.test(`${form}: a second drain waits until it is overridden`, async t => {
    const g = await aGroup(t, of('db:1'))
    for (const id of ['n1', 'n2']) await g.set(id, NodeAvailability.DRAIN)
    await g.run(30 * SECOND)
    t.equal(g.seen.fewest, 2)
    t.match(
      g.waits().join(),
      /^waiting for db\d?\.\d of group db, which is not running; .*unavailable=2 db/,
    )
    await g.start(of('db:1', labelled({ 'skein.group.max-unavailable': '2' })))
    await g.run(5 * SECOND)
    t.same([g.tasks().length, g.waits()], [1, []])
  })

  for (const remedy of ['--move-data', 'max-unavailable=2'])
    t.test(`${form}: a drain stops neither of two members on a node until ${remedy}`, async t => {
      const g = await aGroup(t, of('db:1'), [], ['n1', 'n2'])
      const { drain, disks } = drainCluster(g.w)
      disks.write()
      const on = (id: string) => g.tasks().filter(({ nodeId }) => nodeId === id).length
      const shared = on('n1') === 2 ? 'n1' : 'n2'
      t.match((await drain(shared)).plan?.steps, [{ action: 'stay' }, { action: 'stay' }])
      await g.run(3 * SECOND)
      t.match([g.seen.fewest, ...g.waits()], [3, remedy, remedy])
      const movesData = remedy === '--move-data'
      if (movesData) await drain(shared, true)
      else await g.start(of('db:1', labelled({ 'skein.group.max-unavailable': '2' })))
      await g.run(20 * SECOND)
      t.same([on(shared), g.tasks().length, g.seen.fewest], movesData ? [0, 3, 2] : [0, 1, 1])
    })

  t.test(`${form}: members that do not work are all replaced`, async t => {
    const g = await aGroup(t, of('db:1'))
    g.startAs(TaskState.STARTING)
    for (const task of g.tasks().slice(1)) g.w.agent(task.nodeId).report(task, TaskState.FAILED)
    await g.run(10 * SECOND)
    await g.start(of('db:2'))
    await g.run(5 * SECOND)
    t.same(
      g.tasks(TaskState.STARTING).map(task => task.spec?.container?.image),
      ['db:2', 'db:2'],
    )
    t.same(g.versions(), ['db:1'])
  })

  t.test(`${form}: an explicit parallelism is honoured`, async t => {
    const g = await aGroup(t, of('db:1'))
    g.startAs(TaskState.STARTING)
    await g.start(of('db:2', { update: { parallelism: 2 } }))
    await g.run(5 * SECOND)
    t.equal(g.seen.fewest, 1)
  })

  t.test(`${form}: volumes that move at the same time stop one member`, async t => {
    const g = await aGroup(t, of('db:1'))
    const disks = new DataWorld(g.w)
    disks.write()
    g.startAs(TaskState.STARTING)
    await g.changeVolumes(({ id, copies: [copy] }) => {
      const toNodeId = copy?.nodeId === 'n1' ? 'n2' : 'n1'
      return { move: make(v1.VolumeMove, { id, fromNodeId: copy?.nodeId ?? '', toNodeId }) }
    })
    await g.run(30 * SECOND)
    t.equal(
      g
        .volumes()
        .filter(
          ({ move }) =>
            move?.groupWait?.includes('not healthy yet') &&
            move.wait?.reason === WaitReason.WAIT_GROUP,
        ).length,
      2,
    )
    g.startAs(TaskState.RUNNING)
    await g.run(20 * SECOND)
    t.same([g.volumes().map(({ lastMove }) => lastMove?.error), g.seen.fewest], [['', '', ''], 2])
  })

  t.test(`${form}: status advises a rebalance if that spreads the members`, async t => {
    const g = await aGroup(t, of('db:1'))
    new DataWorld(g.w).write()
    const advisor = new HostLossAdvisor({
      ...g.w.deps,
      addresses: undefined,
      onlyCopies: () => new Map(),
    })
    const advice = async () => /^Group .*/m.exec(hostLossText(await advisor.assess()))?.[0] ?? ''
    await g.control.drainNode(make(v1.DrainNodeRequest, { id: 'n1', moveData: true }), caller)
    await g.run(10 * SECOND)
    t.equal(await advice(), '', 'no other node accepts a member')
    await g.set('n1', NodeAvailability.ACTIVE)
    const [text, names = ''] = (await advice()).split(' skein rebalance --move-data ')
    t.match(text, /^Group db has 2 of its 3 members on n[23];/)
    t.same(await problemsIn(g.w), [])
    const services = names.split(' ')
    await g.control.rebalance({ dryRun: false, maxMoves: 0, services, moveData: true }, caller)
    await g.run(10 * SECOND)
    t.same([new Set(g.tasks().map(({ nodeId }) => nodeId)).size, await advice()], [3, ''])
  })

  t.test(`${form}: backups stop one member`, async t => {
    const g = await aGroup(t, of('db:1'))
    const disks = new DataWorld(g.w)
    g.startAs(TaskState.STARTING)
    await g.changeVolumes(({ id }) => ({
      backup: make(v1.VolumeBackup, { repository: `/to/${id}`, runId: id, stop: true }),
    }))
    await g.run(10 * SECOND)
    t.equal(disks.backupOrders.length, 1)
    g.startAs(TaskState.RUNNING)
    await g.run(20 * SECOND)
    t.same([disks.backupOrders.length, g.seen.fewest], [3, 2])
  })
}

t.test('services that opt out are updated together', async t => {
  const of = (image: string) => FORMS['three services'](image, labelled({ 'skein.group': 'false' }))
  const g = await aGroup(t, of('db:1'))
  g.startAs(TaskState.STARTING)
  await g.start(of('db:2'))
  await g.run(5 * SECOND)
  t.equal(g.seen.fewest, 0)
})

t.test('a rebalance is not advised with two nodes, where one has a majority anyway', async t => {
  const g = await aGroup(t, FORMS['three services']('db:1'), [], ['n1', 'n2'])
  new DataWorld(g.w).write()
  await g.control.drainNode(make(v1.DrainNodeRequest, { id: 'n1', moveData: true }), caller)
  await g.run(20 * SECOND)
  await g.set('n1', NodeAvailability.ACTIVE)
  const deps = { ...g.w.deps, addresses: undefined, onlyCopies: () => new Map() }
  const { crowdedGroups } = await new HostLossAdvisor(deps).assess()
  t.same([g.tasks().map(({ nodeId }) => nodeId), crowdedGroups], [['n2', 'n2', 'n2'], []])
})

t.test('draining the only node stops all members', async t => {
  const g = await aGroup(t, FORMS['three services']('db:1'), [], ['n1'])
  await g.set('n1', NodeAvailability.DRAIN)
  await g.run(10 * SECOND)
  t.equal(g.seen.fewest, 0)
})

t.test("a backup that waits for another member's backup is reported as queued", async t => {
  const g = await aGroup(t, FORMS['three services']('db:1'))
  new DataWorld(g.w).stalled.push('/to')
  await g.changeVolumes(({ id }) => ({
    backup: make(v1.VolumeBackup, { repository: `/to/${id}`, runId: id, pause: true }),
  }))
  await g.run(5 * SECOND)
  const reasons = g.w.store.view(tx =>
    g
      .volumes()
      .flatMap(each => backupWait(tx, each, g.w.clock.now(), g.w.parts.backups)?.reason ?? []),
  )
  t.same(reasons, [WaitReason.WAIT_BACKUP_QUEUE, WaitReason.WAIT_BACKUP_QUEUE])
})

t.test(
  'the alert for a backup that its group prevents names the member and the remedies',
  async t => {
    const of = (more = {}) => FORMS['three services']('db:1', more)
    const g = await aGroup(t, of())
    const disks = new DataWorld(g.w)
    const backUp = (runId: string) =>
      g.changeVolumes(volume =>
        volume.spec?.annotations?.name === 'data1'
          ? { backup: make(v1.VolumeBackup, { repository: '/to', runId, stop: true }) }
          : {},
      )
    await g.set(g.w.running(g.service('db3').id)[0]?.nodeId ?? '', NodeAvailability.DRAIN)
    await g.run(5 * SECOND)
    await backUp('first')
    const limitMs = g.w.clock.now() + 300 * SECOND
    const waits = () =>
      g
        .volumes()
        .flatMap(
          each =>
            g.w.store.view(tx => backupWait(tx, each, g.w.clock.now(), g.w.parts.backups)) ?? [],
        )
    await g.run(60 * SECOND)
    t.match(waits(), [{ reason: WaitReason.WAIT_GROUP, subject: 'db3.1' }])
    t.ok(
      Math.abs((waits()[0]?.deadlineMs ?? 0) - limitMs) < SECOND,
      'five minutes after the request',
    )
    await g.run(245 * SECOND)
    t.same(waits(), [])
    t.match(
      (await problemsIn(g.w)).map(itemOf).find(({ code }) => code === 'backup-failed'),
      {
        message: /waiting for db3\.1 of group db, .*max-unavailable=2 db1$/,
        remedy: /group: false.*skein volume backup data1$/,
      },
    )
    await g.start(of(labelled({ 'skein.group': 'false' })))
    await backUp('second')
    await g.run(5 * SECOND)
    t.equal(disks.backupOrders.length, 1)
  },
)

const after = (service: string) => ({
  rollout: { dependsOn: [{ service, condition: DependencyCondition.DEPENDENCY_HEALTHY }] },
})

for (const dependency of ['db1', 'db2', 'proxy'])
  t.test(`a broken member is repaired before ${dependency}, which is waiting for it`, async t => {
    const of = (tag: number) => [
      member('db1', `db:${tag}`, 'data1', {}),
      member('db2', `db:${tag}`, 'data2', after('db1')),
      spec('proxy', `proxy:${tag}`, after('db1')),
      member('db3', `db:${tag}`, 'data3', after(dependency)),
    ]
    const g = await aGroup(t, of(1))
    g.failing.add('db3 db:1')
    for (const task of g.w.running(g.service('db3').id))
      g.w.agent(task.nodeId).report(task, TaskState.FAILED)
    const order = new Set<string>()
    g.w.store.watch(({ changes }) => {
      for (const { kind, after } of changes)
        if (kind === 'task' && after?.spec?.container?.image === 'db:2')
          order.add(after.serviceName)
    })
    await g.deploy(of(2))
    t.same([g.versions(), g.seen.fewest], [['db:2', 'db:2', 'db:2'], 2])
    t.same([...order], ['db1', 'db3', 'db2'], 'the healthy member still follows its dependency')
  })

const joining = (name: string) => ({ task: { container: { networkMode: `service:${name}` } } })
const JOINED = {
  'three services': (image: string, more: Pick<ServiceSpecInit, 'update'>) =>
    [1, 2, 3].flatMap(n => [
      spec(`vpn${n}`, image, more),
      member(`db${n}`, 'db:1', `data${n}`, joining(`vpn${n}`)),
    ]),
  'three replicas': (image: string, more: Pick<ServiceSpecInit, 'update'>) => [
    spec('vpn', image, { ...more, replicated: { replicas: 3 } }),
    ...FORMS['three replicas']('db:1', joining('vpn')),
  ],
}

for (const [form, of] of Object.entries(JOINED))
  for (const order of [UpdateOrder.START_FIRST, UpdateOrder.STOP_FIRST]) {
    const joinedImages = (g: Awaited<ReturnType<typeof aGroup>>) =>
      g
        .tasks()
        .map(
          task => g.w.store.view(tx => tx.get('task', task.joinedTaskId))?.spec?.container?.image,
        )

    t.test(`${form}, order ${order}: the tasks that members join stop in turn`, async t => {
      const update = { order, parallelism: 3 }
      const g = await aGroup(t, of('vpn:1', { update }))
      await g.run(20 * SECOND)
      const waits: string[] = []
      g.w.store.watch(({ changes }) => {
        for (const { kind, after } of changes)
          if (kind === 'task' && after?.groupWait) waits.push(after.groupWait)
      })
      await g.deploy(of('vpn:2', { update }))
      t.same(waits, [], 'short waits are not reported')
      await g.run(10 * SECOND)
      t.same([joinedImages(g), g.seen.fewest], [['vpn:2', 'vpn:2', 'vpn:2'], 2])
    })

    t.test(`${form}, order ${order}: the task that a broken member joins is replaced`, async t => {
      const update = { order, parallelism: 1 }
      const g = await aGroup(t, of('vpn:1', { update }))
      const broken = g.tasks().find(task => task.slot === 2 || task.serviceName === 'db2') as Task
      const agent = g.w.agent(broken.nodeId)
      agent.outcome = task =>
        task.joinedTaskId === broken.joinedTaskId ? TaskState.STARTING : TaskState.RUNNING
      agent.report(broken, TaskState.FAILED)
      await g.deploy(of('vpn:2', { update }))
      await g.run(10 * SECOND)
      t.same([joinedImages(g), g.seen.fewest], [['vpn:2', 'vpn:2', 'vpn:2'], 2])
    })
  }
