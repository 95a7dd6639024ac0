// Goal: a successor is ranked without its predecessor, and a standby shares only its slot's room.
// Method: store running tasks and pending successors, and call the scheduler's decision functions.
import t from 'tap'
import type { Tx } from '../../../manager/state/store/types.ts'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { explain } from '../../../manager/scheduler/explain.ts'
import { placeAll } from '../../../manager/scheduler/place-all.ts'
import { toAssignedTask } from '../../../manager/scheduler/place.ts'
import { planEviction } from '../../../manager/scheduler/priority/plan.ts'
import { capacityOutlook } from '../../../manager/scheduler/room.ts'
import { isPending, PendingQueue } from '../../../manager/scheduler/waiting.ts'
import {
  MountType,
  NodeAvailability,
  NodeState,
  PublishMode,
  RolloutStage,
  type Service,
  type Task,
  TaskState,
  v1,
  VolumeLocality,
} from '../../../proto/index.ts'
import { aNode, aTask, type SpecInit, World } from '../world.ts'
import { GIB, sized } from '../workloads/priority/world.ts'
import { mounting, volumeOn } from './data-world.ts'
import { make } from '../../../proto/codec.ts'

const { READY, RUNNING, PENDING, SHUTDOWN } = TaskState
const NODES = ['n1', 'n2', 'n3']
const { store } = new World()

class Scene {
  readonly tx: Tx = store.draft()

  constructor(nodes: number) {
    for (const id of NODES.slice(0, nodes)) this.tx.create('node', aNode(id))
  }

  add(service: Service, init: Parameters<typeof aTask>[1] = {}): Task {
    if (!this.tx.get('service', service.id)) this.tx.create('service', { ...service, meta: null })
    const task = aTask(service, init)
    this.tx.create('task', task)
    return task
  }

  pending(service: Service, init: Parameters<typeof aTask>[1] = {}): Task {
    return this.add(service, {
      nodeId: '',
      desiredState: READY,
      status: { state: PENDING },
      ...init,
    })
  }

  get view(): ClusterView {
    return ClusterView.of(this.tx)
  }

  /** Assigns the pending tasks, and returns their nodes. */
  place(view = this.view): readonly string[] {
    const tasks = this.tx.list('task').filter(isPending)
    const { assigned } = placeAll(tasks, view, { nowMs: 1 })
    for (const each of assigned) this.tx.update('task', toAssignedTask(each.task, each, 1))
    return tasks.map(task => assigned.find(each => each.task === task)?.nodeId ?? '-')
  }

  outlooks(): readonly string[] {
    const { tx } = this
    const others = ({ id, serviceId, slot }: Task) =>
      tx.tasksOfSlot(serviceId, slot).filter(other => other.id !== id)
    return tx
      .list('task')
      .filter(isPending)
      .map(task => capacityOutlook(task, others(task), tx))
  }
}

const port = (published: number): SpecInit => ({
  endpoint: { ports: [{ target: 80, published, mode: PublishMode.HOST }] },
})
const on = (id: string) => ({ placement: { constraints: [`node.id==${id}`] } })
const volume = (more: object) => ({
  container: {
    image: 'db',
    mounts: [{ type: MountType.VOLUME, source: 'd', target: '/d', ...more }],
  },
})
const EXCLUSIVE = volume({ volumeExclusive: true })

t.test('only a standby of the same slot shares the room', async t => {
  const limited = { task: { placement: { maxReplicasPerNode: 1 } } }
  for (const service of [
    sized('memory', 6),
    sized('port', 0, port(80)),
    sized('limit', 0, limited),
    sized('exclusive', 0, { task: EXCLUSIVE }),
  ])
    for (const desiredState of [READY, RUNNING]) {
      const scene = new Scene(1)
      scene.add(service)
      scene.pending(service, { slot: 2 })
      scene.pending(service, { desiredState })
      t.same(scene.outlooks(), ['none', desiredState === READY ? 'soon' : 'instead'], service.id)
      t.same(scene.place(), ['-', desiredState === READY ? 'n1' : '-'], service.id)
    }
})

t.test('a pair occupies the larger reservation', async t => {
  for (const own of [{ slot: 1 }, { slot: 0, nodeId: 'n1' }]) {
    const scene = new Scene(1)
    const old = scene.add(sized('web', 6), own)
    scene.pending(sized('web', 5), own)
    const { view } = scene
    const free = (of: ClusterView) => (of.nodes.get('n1')?.freeMemory ?? 0) / GIB
    t.same(scene.place(view), ['n1'])
    t.same([free(view), free(scene.view), view.nodes.get('n1')?.activeOf(old.serviceId)], [2, 2, 1])
    view.removeTask(old.id)
    t.equal(free(view), 3)
  }
})

t.test("a standby takes its predecessor's GPU", async t => {
  const scene = new Scene(0)
  const gpus = (...names: string[]) => ({ generic: [{ kind: 'gpu', names }] })
  scene.tx.create('node', aNode('n1', { description: { resources: gpus('a', 'b') } }))
  const resources = { reservations: { generic: [{ kind: 'gpu', count: 1 }] } }
  const service = sized('train', 0, { task: { resources } })
  const old = scene.add(service, { assignedGeneric: gpus('b') })
  scene.pending(service)
  const { view } = scene
  scene.place(view)
  t.same(view.nodes.get('n1')?.freeGeneric[0]?.names, ['a'])
  view.removeTask(old.id)
  t.same(view.nodes.get('n1')?.freeGeneric[0]?.names, ['a'])
})

t.test('a parked standby wakes when the rest of its room is free', async t => {
  const scene = new Scene(1)
  scene.add(sized('web', 4))
  const before = scene.add(sized('other', 4))
  const next = scene.pending(sized('web', 6))
  const { view } = scene
  const queue = new PendingQueue(view)
  queue.park([next])
  t.match(JSON.stringify(explain(next, scene.tx, 1)), '4096 MiB available')
  view.removeTask(before.id)
  queue.notice({ kind: 'task', before, after: undefined })
  t.equal(queue.take().length, 1)
})

t.test('an update keeps one replica on each node', async t => {
  for (const [desiredState, gib] of [
    [READY, 0],
    [READY, 6],
    [RUNNING, 0],
    [RUNNING, 3],
  ] as const)
    for (const batches of [[[3], [2], [1]], [[3, 2], [1]], [[3, 2, 1]]]) {
      const scene = new Scene(3)
      const web = sized('web', gib)
      for (const [at, nodeId] of NODES.entries()) scene.add(web, { slot: at + 1, nodeId })
      const nodes = batches.flatMap(slots => {
        for (const slot of slots) scene.pending(web, { slot, desiredState })
        return scene.place()
      })
      t.same(nodes, NODES.toReversed())
    }
})

t.test('an exclusive volume is not shared with a lost node', async t => {
  for (const [node, expected] of [
    [{}, 'n2'],
    [{ status: { state: NodeState.DOWN } }, '-'],
  ] as const) {
    const scene = new Scene(2)
    scene.tx.update('node', aNode('n1', node))
    scene.add(sized('db', 0, { task: EXCLUSIVE }))
    scene.pending(sized('db', 0, { task: { ...EXCLUSIVE, ...on('n2') } }))
    t.same(scene.place(), [expected])
  }
})

t.test('a successor leaves local data only if a drain discards it', async t => {
  const scene = new Scene(2)
  const task = volume({ volumeLocality: VolumeLocality.PREFERRED })
  scene.tx.create('volume', volumeOn('d', 'n1'))
  scene.add(sized('db', 4, { task }))
  scene.add(sized('other', 4))
  const next = scene.pending(sized('db', 6, { task }))
  t.same([scene.place(), scene.outlooks()], [['-'], ['none']])
  t.match(explain(next, scene.tx, 1).summary, 'volume d is on node n1; to move it')
  const drained = aNode('n1', { spec: { availability: NodeAvailability.DRAIN } })
  scene.tx.update('node', drained)
  t.same([scene.place(), scene.outlooks()], [['-'], ['none']])
  scene.tx.update('node', {
    ...drained,
    dispensable: { slots: [next.serviceId], emptyVolumes: [] },
  })
  t.same([scene.outlooks(), scene.place()], [['soon'], ['n2']])
})

t.test('an empty directory is left only after its writer has stopped', async t => {
  const { EMPTY, CONTENT } = v1.PathCopy.State
  for (const state of [EMPTY, CONTENT]) {
    const scene = new Scene(2)
    const copies = [{ nodeId: 'n1', state, users: ['db.1'] }]
    scene.tx.create('path', make(v1.HostPath, { id: '/srv/db', copies, surveyedAtMs: 1 }))
    scene.add(mounting('db', ['/srv/db']))
    scene.pending(mounting('db', ['/srv/db'], { on: '==n2' }))
    t.same([scene.place(), scene.outlooks()], [['-'], [state === EMPTY ? 'instead' : 'none']])
  }
})

t.test('an eviction counts a pair once, and removes both of its tasks', async t => {
  const scene = new Scene(1)
  const [old, next] = [scene.add(sized('low', 5)), scene.pending(sized('low', 5))]
  scene.place()
  const victims = (gib: number) => {
    const urgent = scene.pending(sized(`urgent${gib}`, gib, { priority: 1 }))
    return planEviction(urgent, { view: scene.view, tx: scene.tx })?.victims.map(({ id }) => id)
  }
  t.same([victims(3), victims(4)], [[], [old.id, next.id]])
  scene.tx.update('task', { ...old, desiredState: SHUTDOWN })
  t.same(victims(5), [next.id])
})

t.test('a predecessor gives way only in a cycle whose successors all fit', async t => {
  const exchange = (b: Service) => {
    const scene = new Scene(1)
    scene.add(sized('a', 1, port(80)))
    scene.add(sized('b', 1, port(81)))
    scene.pending(sized('a', 1, port(81)))
    scene.pending(b)
    return scene.outlooks()
  }
  t.same(exchange(sized('b', 1, port(80))), ['instead', 'instead'])
  t.same(exchange(sized('b', 1, port(82))), ['none', 'soon'], 'a chain')
  t.same(exchange(sized('b', 8, port(80))), ['none', 'none'], 'too large together')
  const scene = new Scene(2)
  for (const [name, nodeId, to] of [
    ['a', 'n1', 'n2'],
    ['b', 'n2', 'n1'],
  ] as const) {
    scene.add(sized(name, 6), { nodeId })
    scene.pending(sized(name, 6, { task: on(to) }))
  }
  t.same(scene.outlooks(), ['instead', 'instead'], 'nodes')
})

t.test('a cycle waits for the room that a prepared handover will free', async t => {
  const outlooks = (gib: number) => {
    const scene = new Scene(3)
    scene.add(sized('a', 6), { nodeId: 'n1' })
    scene.add(sized('b', 6), { nodeId: 'n2' })
    scene.add(sized('c', 6), { nodeId: 'n3' })
    scene.pending(sized('c', gib, { task: on('n3') }))
    t.same(scene.place(), ['n3'])
    scene.pending(sized('a', 6, { task: on('n2') }))
    scene.pending(sized('b', 6, { task: { placement: { constraints: ['node.id!=n2'] } } }))
    return scene.outlooks()
  }
  t.same(outlooks(1), ['none', 'none'])
  t.same(outlooks(6), ['instead', 'instead'], 'unless it frees none')
})

t.test('a rollback prefers a node that ran its build, unless that harms the spread', async t => {
  const built = (imageId: string) =>
    sized('web', 1, { task: { container: { image: 'web', imageId } } })
  const placed = (stage: RolloutStage, occupant?: Service) => {
    const scene = new Scene(3)
    const good = { ...built('good'), rollout: make(v1.Rollout, { stage }) }
    const status = { state: SHUTDOWN, runningAtMs: 1 }
    scene.add(good, { nodeId: 'n3', desiredState: SHUTDOWN, status })
    scene.add(built('bad'))
    if (occupant) scene.add(occupant, { nodeId: 'n3', slot: 2 })
    scene.pending(good)
    return scene.place()
  }
  t.same(placed(RolloutStage.STAGE_ROLLING_BACK, sized('busy', 4)), ['n3'])
  t.same(placed(RolloutStage.STAGE_ROLLING_BACK, sized('full', 8)), ['n1'])
  t.same(placed(RolloutStage.STAGE_ROLLING_BACK, built('good')), ['n1'])
  t.same(placed(RolloutStage.STAGE_ROLLED_BACK), ['n1'])
})
