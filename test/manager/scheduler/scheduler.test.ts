// Goal: placement follows Swarm's rules and volume locations, is deterministic and fast, and
// explains rejections.
// Method: place tasks on views of hand-built objects, including one large group.
import t from 'tap'
import * as fc from 'fast-check'
import { explain } from '../../../manager/scheduler/explain.ts'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { placeGroup, placeOne } from '../../../manager/scheduler/place.ts'
import { grouped, groupKey, shapeKey } from '../../../manager/scheduler/shape.ts'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import { make, type InitOf } from '../../../proto/codec.ts'
import {
  MountType,
  NodeAvailability,
  NodeState,
  type Node,
  PublishMode,
  type Service,
  type Task,
  TaskState,
  v1,
  VolumeLocality,
} from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aDescription } from '../fake-agent.ts'
import { aNode, aService, aTask, aTaskSpec } from '../world.ts'

async function storeOf(
  nodes: readonly Node[],
  tasks: readonly Task[] = [],
  volumes: readonly InitOf<typeof v1.Volume>[] = [],
): Promise<Store> {
  const store = createMemoryStore({
    clock: new SimClock(),
    random: seededRandom(1),
    log: silentLog,
  })
  await store.update(tx => {
    for (const node of nodes) tx.create('node', node)
    for (const task of tasks) tx.create('task', task)
    for (const volume of volumes) tx.create('volume', make(v1.Volume, volume))
  })
  return store
}
async function viewOf(...args: Parameters<typeof storeOf>): Promise<ClusterView> {
  return (await storeOf(...args)).view(tx => ClusterView.of(tx))
}
const waiting = (service: Service, slot = 1, init: InitOf<typeof v1.Task> = {}): Task =>
  aTask(service, { slot, nodeId: '', status: { state: TaskState.PENDING }, ...init })
const waitingMany = (service: Service, count: number): Task[] =>
  Array.from({ length: count }, (_, at) => waiting(service, at + 1))
const counts = (tasks: readonly { readonly nodeId: string }[]): Record<string, number> => {
  const found: Record<string, number> = {}
  for (const task of tasks) found[task.nodeId] = (found[task.nodeId] ?? 0) + 1
  return found
}
const at = { nowMs: 1_000_000 }
const labelled = (id: string, zone: string): Node =>
  aNode(id, { spec: { annotations: { name: id, labels: { zone } } } })

t.test("spreads by the service's task count, then by the total task count", async t => {
  const service = aService('web')
  const other = aService('db')
  const view = await viewOf(
    [aNode('n1'), aNode('n2'), aNode('n3')],
    [aTask(service, { nodeId: 'n1' }), aTask(other, { nodeId: 'n2' })],
  )
  t.same(counts(placeGroup(waitingMany(service, 5), view, at).assigned), { n3: 2, n2: 2, n1: 1 })
})

t.test('a node with 16 CPUs gets eight times as many tasks as one with 2', async t => {
  const sized = (id: string, cpus: number): Node =>
    aNode(id, {
      description: {
        ...aDescription(id),
        resources: { nanoCpus: cpus * 1e9, memoryBytes: cpus * 2 ** 32 },
      },
    })
  const nodes = [sized('large', 16), sized('small', 2)]
  for (const nanoCpus of [0, 0.25e9]) {
    const view = await viewOf(nodes)
    const resources = { reservations: { nanoCpus } }
    const placed = Array.from({ length: 45 }, (_, n) => {
      const service = aService(`s${n}`, { task: aTaskSpec({ resources }) })
      return placeGroup([waiting(service)], view, at).assigned
    })
    t.same(counts(placed.flat()), { large: 40, small: 5 }, `${nanoCpus / 1e9} CPUs reserved`)
  }
})

t.test('tasks without reservations also go to nodes with reservations', async t => {
  const db = aService('db', { task: aTaskSpec({ resources: { reservations: { nanoCpus: 1e9 } } }) })
  const view = await viewOf([aNode('n1'), aNode('n2')], [aTask(db, { nodeId: 'n1' })])
  const placed = Array.from(
    { length: 30 },
    (_, n) => placeGroup([waiting(aService(`s${n}`))], view, at).assigned,
  )
  t.same(counts(placed.flat()), { n1: 10, n2: 20 }, 'both nodes end up equally loaded')
})

t.test(
  'a preference divides tasks equally between its values, unless a branch is full',
  async t => {
    const service = aService('web', {
      task: aTaskSpec({ placement: { preferences: [{ spread: 'node.labels.zone' }] } }),
    })
    const nodes = [labelled('a1', 'a'), labelled('b1', 'b'), labelled('b2', 'b')]
    t.same(counts(placeGroup(waitingMany(service, 4), await viewOf(nodes), at).assigned), {
      a1: 2,
      b1: 1,
      b2: 1,
    })
    const limited = aService('web', {
      task: aTaskSpec({
        placement: { maxReplicasPerNode: 1, preferences: [{ spread: 'node.labels.zone' }] },
      }),
    })
    const placed = placeGroup(waitingMany(limited, 4), await viewOf(nodes), at)
    t.same([counts(placed.assigned), placed.unplaced.length], [{ a1: 1, b1: 1, b2: 1 }, 1])
  },
)

t.test('reservations never exceed a node’s capacity', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 30 }), { maxLength: 30 }), async quarters => {
      const view = await viewOf([aNode('n1'), aNode('n2')])
      const used: Record<string, number> = {}
      for (const quarter of quarters) {
        const nanoCpus = quarter * 0.25e9
        const service = aService(`s${quarter}`, {
          task: aTaskSpec({ resources: { reservations: { nanoCpus } } }),
        })
        for (const task of placeGroup([waiting(service)], view, at).assigned)
          used[task.nodeId] = (used[task.nodeId] ?? 0) + nanoCpus
      }
      return Object.values(used).every(sum => sum <= 4e9)
    }),
    { numRuns: 60 },
  )
})

t.test('named resources are assigned once', async t => {
  const gpu = {
    description: {
      ...aDescription('n1'),
      resources: {
        nanoCpus: 4e9,
        memoryBytes: 2 ** 33,
        generic: [{ kind: 'gpu', names: ['a', 'b', 'c'] }],
      },
    },
  }
  const service = aService('ml', {
    task: aTaskSpec({ resources: { reservations: { generic: [{ kind: 'gpu', count: 2 }] } } }),
  })
  const placed = placeGroup(waitingMany(service, 2), await viewOf([aNode('n1', gpu)]), at)
  t.same(
    placed.assigned.map(x => x.generic?.[0]?.names),
    [['a', 'b']],
  )
})

t.test('host-mode ports separate tasks until the old one has stopped', async t => {
  const service = aService('web', {
    endpoint: { ports: [{ target: 80, published: 80, mode: PublishMode.HOST }] },
  })
  const view = await viewOf(
    [aNode('n1'), aNode('n2')],
    [aTask(service, { nodeId: 'n1', desiredState: TaskState.SHUTDOWN })],
  )
  const placed = placeGroup(waitingMany(service, 2), view, at)
  t.same(counts(placed.assigned), { n2: 1 })
  t.equal(placed.unplaced.length, 1)
})

t.test('a node where the version failed five times has the lowest priority', async t => {
  const service = aService('web')
  const failed = Array.from({ length: 5 }, () =>
    aTask(service, {
      nodeId: 'n1',
      desiredState: TaskState.SHUTDOWN,
      status: { state: TaskState.FAILED, appliedAtMs: at.nowMs - 1_000 },
    }),
  )
  const busy = [aTask(service, { nodeId: 'n2' }), aTask(service, { nodeId: 'n2' })]
  t.same(
    counts(
      placeGroup(
        [waiting(service)],
        await viewOf([aNode('n1'), aNode('n2')], [...failed, ...busy]),
        at,
      ).assigned,
    ),
    { n2: 1 },
  )
  const later = { nowMs: at.nowMs + 10 * 60_000 }
  t.same(
    counts(
      placeGroup(
        [waiting(service)],
        await viewOf([aNode('n1'), aNode('n2')], [...failed, ...busy]),
        later,
      ).assigned,
    ),
    { n1: 1 },
  )
})

t.test('failed containers do not affect containers with another name', async t => {
  const container = (containerWorkloadId: string, init: InitOf<typeof v1.Task>): Task =>
    aTask(aService('web'), { serviceId: '', containerWorkloadId, ...init })
  const failed = Array.from({ length: 5 }, (_, n) =>
    container(`failed-${n}`, {
      nodeId: 'n1',
      status: { state: TaskState.FAILED, appliedAtMs: at.nowMs - 1_000 },
    }),
  )
  const view = await viewOf(
    [aNode('n1'), aNode('n2')],
    [...failed, container('b', { nodeId: 'n2' })],
  )
  const next = container('c', { nodeId: '', status: { state: TaskState.PENDING } })
  t.same(counts(placeGroup([next], view, at).assigned), { n1: 1 })
})

t.test(
  'a slot follows its volume or waits for it; with a preference it may start elsewhere',
  async t => {
    const mount = (volumeLocality: VolumeLocality) =>
      aService('web', {
        task: aTaskSpec({
          container: {
            image: 'x',
            mounts: [
              {
                type: MountType.VOLUME,
                source: 'data-{{.Task.Slot}}',
                target: '/data',
                volumeLocality,
              },
            ],
          },
        }),
      })
    const volume = {
      id: 'v1',
      spec: { annotations: { name: 'data-1' } },
      copies: [{ nodeId: 'w3', owner: 'web.1' }],
    }
    const up = [aNode('w1'), aNode('w3')]
    const down = [aNode('w1'), aNode('w3', { status: { state: NodeState.DOWN } })]
    const required = mount(VolumeLocality.REQUIRED)
    const placed = async (service: Service, nodes: Node[], slot = 1) =>
      placeOne(
        waiting(service, slot),
        await viewOf(nodes, [aTask(service, { nodeId: 'w3', slot: 7 })], [volume]),
        at,
      ).assigned[0]?.nodeId
    t.equal(await placed(required, up), 'w3')
    t.equal(await placed(required, up, 2), 'w1', 'another slot can run on any node')
    t.equal(await placed(required, down), undefined)
    t.equal(await placed(mount(VolumeLocality.PREFERRED), up), 'w3')
    t.equal(await placed(mount(VolumeLocality.PREFERRED), down), 'w1')
    const store = await storeOf(down, [], [volume])
    t.match(
      store.view(tx => explain(waiting(required), tx, at.nowMs)).summary,
      /volume data-1 of web\.1 is on node w3, which is down/,
    )
  },
)

t.test('every node is explained, with suggestions that would help', async t => {
  const service = aService('web', {
    task: aTaskSpec({
      placement: { constraints: ['node.labels.zone == a'] },
      resources: { reservations: { memoryBytes: 6 * 2 ** 30 } },
    }),
  })
  const drained = aNode('w3', {
    spec: {
      annotations: { name: 'w3', labels: { zone: 'a' } },
      availability: NodeAvailability.DRAIN,
    },
  })
  const full = aTask(
    aService('big', {
      task: aTaskSpec({ resources: { reservations: { memoryBytes: 4 * 2 ** 30 } } }),
    }),
    { nodeId: 'w1' },
  )
  const store = await storeOf([labelled('w1', 'a'), aNode('w2'), drained], [full])
  const why = store.view(tx => explain(waiting(service), tx, at.nowMs))
  t.equal(
    why.summary,
    'no suitable node (insufficient resources on 1 node: w1; scheduling constraints not satisfied on 1 node: w2; 1 node not available for new tasks: w3)',
  )
  t.same(
    why.nodes.map(n => n.failures.map(f => f.reason)),
    [
      ['insufficient memory: 6144 MiB requested, 4096 MiB available'],
      ['constraint not satisfied: node.labels.zone == a'],
      ['node is drained'],
    ],
  )
  const commands = why.suggestions.map(({ command }) => command)
  t.same(commands, [
    'skein node update --label-add zone=a w2',
    'skein node update --availability active w3',
  ])
})

t.test('ten thousand tasks are spread over a thousand nodes', async t => {
  const nodes = Array.from({ length: 1_000 }, (_, n) => aNode(`n${n}`))
  const service = aService('web', {
    task: aTaskSpec({ resources: { reservations: { nanoCpus: 1e6, memoryBytes: 2 ** 20 } } }),
  })
  const view = await viewOf(nodes)
  const placed = placeGroup(waitingMany(service, 10_000), view, at)
  t.equal(placed.assigned.length, 10_000)
  t.same(new Set(Object.values(counts(placed.assigned))), new Set([10]))
})

t.test('similar tasks form one group, unless their addresses are in different subnets', async t => {
  const [one, two] = ['10.1.0.0/24', '10.2.0.0/24']
  const networkOf = (...subnets: string[]) =>
    make(v1.Network, {
      id: 'blue',
      subnet: one,
      spec: { ipam: subnets.map(subnet => ({ subnet })) },
    })
  const tasks = ['10.1.0.5', '10.2.0.5', '10.1.0.6'].map((address, i) =>
    waiting(aService('web'), i + 1, { networks: [{ networkId: 'blue', address }] }),
  )
  for (const keyOf of [groupKey, shapeKey]) {
    const sizes = (...subnets: string[]) =>
      grouped(tasks, keyOf, new Map([['blue', networkOf(...subnets)]])).map(group => group.length)
    t.same(sizes(one), [3])
    t.same(sizes(one, two), [2, 1])
  }
})

t.test(
  'an exclusive volume belongs to one task until that task has definitely stopped',
  async t => {
    const mount = {
      type: MountType.VOLUME,
      source: 'data',
      target: '/data',
      volumeOptions: { type: 'nfs' },
      volumeExclusive: true,
    }
    const spec = aTaskSpec({ container: { image: 'x', mounts: [mount] } })
    const first = aTask(aService('old', { task: spec }), { nodeId: 'w3' })
    const next = waiting(aService('new', { task: spec }))
    const tried = async (
      status: InitOf<typeof v1.NodeStatus>,
      state = TaskState.RUNNING,
      init = {},
    ) => {
      const old = { ...first, status: make(v1.TaskStatus, { state }) }
      const store = await storeOf([aNode('w1'), aNode('w3', { status, ...init })], [old, next])
      const view = store.view(tx => ClusterView.of(tx))
      const nodeId = placeOne(next, view, at).assigned[0]?.nodeId
      return nodeId ?? store.view(tx => explain(next, tx, at.nowMs)).summary
    }
    t.match(await tried({ state: NodeState.NODE_READY }), /volume data is in use by old\.1 on w3/)
    t.match(
      await tried({ state: NodeState.DOWN }),
      /old\.1 on w3, which is down; that task will stop/,
    )
    t.match(await tried({ state: NodeState.DOWN, unattended: true }), /skein node rm w3/)
    t.equal(await tried({ state: NodeState.DOWN, fenced: true }), 'w1')
    const description = { hostname: 'w3', problems: [{ part: 'engine', reason: 'timed out' }] }
    t.match(
      await tried({ state: NodeState.DOWN, fenced: true }, TaskState.RUNNING, { description }),
      /whose engine was not responding .* skein node rm w3/,
    )
    t.equal(await tried({ state: NodeState.DOWN }, TaskState.SHUTDOWN), 'w1')
    const view = await viewOf([aNode('w1')])
    const both = [next, waiting(aService('new', { task: spec }), 2)]
    t.same(
      both.map(task => placeOne(task, view, at).assigned.length),
      [1, 0],
      'planned tasks count',
    )
  },
)

t.test('a task on an overlay network prefers the nodes with the fewest broken paths', async t => {
  const cutOff = (id: string, ...peers: string[]) =>
    aNode(id, {
      description: { ...aDescription(id), unreachablePeers: peers.map(nodeId => ({ nodeId })) },
    })
  const placed = async (nodes: Node[], networks: { networkId: string }[]) =>
    placeOne(waiting(aService('web'), 1, { networks }), await viewOf(nodes), at).assigned[0]?.nodeId
  const blue = [{ networkId: 'blue' }]
  const nodes = [cutOff('w1', 'w2', 'w3'), cutOff('w2', 'w1'), cutOff('w3', 'w1')]
  t.equal(await placed(nodes, blue), 'w2')
  t.equal(await placed(nodes, []), 'w1', 'a task without a network is not affected')
  t.equal(await placed(nodes.slice(0, 1), blue), 'w1', 'the node is still used as a last resort')
})
