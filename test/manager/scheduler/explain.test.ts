// Goal: scheduling explanations use the same checks as placement, and suggested fixes are verified
// by simulating them.
// Method: use stores with hand-built objects. brute-force.slow.test.ts compares explanations with
// placement decisions in 2,000 small clusters.
import t from 'tap'
import { explain } from '../../../manager/scheduler/explain.ts'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import {
  type Explanation,
  type Node,
  NodeAvailability,
  PlacementStrategy,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aNode, aService, aTask, aTaskSpec } from '../world.ts'

const NOW_MS = 1_000_000

async function why(
  task: Task,
  nodes: readonly Node[],
  others: readonly Task[] = [],
): Promise<Explanation> {
  const [clock, random] = [new SimClock(), seededRandom(1)]
  const store = createMemoryStore({ clock, random, log: silentLog })
  await store.update(tx => {
    for (const node of nodes) tx.create('node', node)
    for (const each of [task, ...others]) tx.create('task', each)
  })
  return store.view(tx => explain(task, tx, NOW_MS))
}

const waiting = (service: Service, slot: number): Task =>
  aTask(service, { slot, nodeId: '', status: { state: TaskState.PENDING } })
const parts = ({ scores }: Explanation): object =>
  Object.fromEntries(
    scores.map(score => [
      score.nodeId,
      Object.fromEntries(score.parts.map(({ name, value }) => [name, value])),
    ]),
  )
const inZone = (id: string, zone: string): Node =>
  aNode(id, { spec: { annotations: { name: id, labels: { zone } } } })

t.test(
  'a placed task is explained by its node, the next best one and the deciding criterion',
  async t => {
    const web = aService('web')
    const other = aService('db')
    const nodes = ['n1', 'n2', 'n3'].map(id => aNode(id))
    const others = [
      aTask(web, { slot: 2, nodeId: 'n2' }),
      aTask(web, { slot: 3, nodeId: 'n3' }),
      ...['n1', 'n1', 'n3'].map((nodeId, at) => aTask(other, { nodeId, slot: at + 1 })),
    ]
    const told = await why(aTask(web, { nodeId: 'n1' }), nodes, others)
    t.match(told, {
      summary:
        'the task can run on 3 of 3 nodes; n1 ranks highest (deciding factor: service tasks)',
      decidedBy: 'service tasks',
    })
    t.same(parts(told), {
      n1: {
        'recent failures': 0,
        'service tasks': 0,
        'estimated utilization': 0.05,
        'total tasks': 2,
      },
      n2: {
        'recent failures': 0,
        'service tasks': 1,
        'estimated utilization': 0.025,
        'total tasks': 1,
      },
    })
    const stays = await why(aTask(web, { nodeId: 'n2' }), nodes, others)
    t.match(stays, {
      summary:
        'the task can run on 3 of 3 nodes; it would now be scheduled on n1 (deciding factor: service tasks)',
      scores: [{ nodeId: 'n2' }, { nodeId: 'n1' }],
    })
  },
)

t.test('spread preferences have priority; binpack prefers the fullest node', async t => {
  const preferences = [{ spread: 'node.labels.zone' }]
  const web = aService('web', { task: aTaskSpec({ placement: { preferences } }) })
  const nodes = [inZone('n1', 'a'), inZone('n2', 'a'), inZone('n3', 'b')]
  const spread = await why(aTask(web, { nodeId: 'n3' }), nodes, [
    aTask(web, { nodeId: 'n1', slot: 2 }),
  ])
  t.match(spread, { decidedBy: 'service tasks in the same zone', summary: /n3 ranks highest/ })
  const packed = aService('web', {
    task: aTaskSpec({ placement: { strategy: PlacementStrategy.BINPACK } }),
  })
  const full = aTask(aService('db'), { nodeId: 'n2' })
  t.match(await why(aTask(packed, { nodeId: 'n2' }), nodes, [full]), {
    decidedBy: 'total tasks',
    summary: /n2 ranks highest/,
    scores: [{ nodeId: 'n2' }, { nodeId: 'n1' }],
  })
})

t.test('the explanation reports when there was no choice of node', async t => {
  const placement = { constraints: ['node.labels.zone == a'] }
  const web = aService('web', { task: aTaskSpec({ placement }) })
  const nodes = [inZone('n1', 'a'), inZone('n2', 'b')]
  const { summary, scores } = await why(aTask(web, { nodeId: 'n1' }), nodes)
  t.equal(summary, 'n1 is the only node that can run the task (2 nodes checked)')
  t.equal(scores.length, 1)
  t.match(await why(aTask(web, { nodeId: 'n2' }), nodes), {
    summary:
      'the task would no longer be scheduled on n2: constraint not satisfied: node.labels.zone == a',
  })
  const global = aService('agent', { global: {} })
  t.match(await why(aTask(global, { slot: 0, nodeId: 'n1' }), nodes), {
    summary: 'the service runs one task on every eligible node',
  })
})

t.test(
  'a waiting task is explained by the closest node, and by the number of tasks that each suggestion would place',
  async t => {
    const web = aService('web', {
      task: aTaskSpec({
        placement: { constraints: ['node.labels.zone == a'] },
        resources: { reservations: { nanoCpus: 1.5e9 } },
      }),
    })
    const spec = { annotations: { name: 'n2', labels: { zone: 'a' } } }
    const small = aNode('n3', { description: { hostname: 'n3', resources: { nanoCpus: 1e9 } } })
    const nodes = [
      small,
      aNode('n2', { spec: { ...spec, availability: NodeAvailability.DRAIN } }),
      inZone('n1', 'b'),
    ]
    const [first, ...more] = [1, 2, 3].map(slot => waiting(web, slot))
    if (!first) throw new Error('no task')
    const busy = aTask(
      aService('db', { task: aTaskSpec({ resources: { reservations: { nanoCpus: 2e9 } } }) }),
      { nodeId: 'n2' },
    )
    const told = await why(first, nodes, [...more, busy])
    t.match(told.closest, { nodeId: 'n1', failures: [{ filter: 'constraints' }] })
    t.same(
      new Set(told.suggestions.map(({ command, wouldPlace }) => `${command}: ${wouldPlace}`)),
      new Set([
        'skein node update --label-add zone=a n1: 2',
        'skein node update --availability active n2: 1',
      ]),
      'each suggestion reports how many of the three tasks it would place',
    )
  },
)
