// Goal: a task that mounts a volume with data runs on the node that has the data.
// Method: test the rule on hand-built volumes, then test placement on hand-built clusters.
import t from 'tap'
import { ClusterView } from '../../../../manager/scheduler/cluster-view.ts'
import { explain } from '../../../../manager/scheduler/explain.ts'
import { placeOne } from '../../../../manager/scheduler/place.ts'
import { createMemoryStore } from '../../../../manager/state/store/memory-proposer.ts'
import { copiesAfter, homeOf, type VolumeConsumer } from '../../../../manager/data/volumes/home.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import {
  MountType,
  NodeState,
  type Service,
  type Task,
  TaskState,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'

type Copy = Partial<Volume['copies'][number]>

const aVolume = (copies: readonly Copy[], more: InitOf<typeof v1.Volume> = {}): Volume =>
  make(v1.Volume, {
    id: 'v1',
    spec: { annotations: { name: 'data' } },
    copies: copies.map(copy => ({ ...copy })),
    ...more,
  })
const slot = (owner: string, more: Partial<VolumeConsumer> = {}): VolumeConsumer => ({
  owner,
  kind: 'slot',
  slots: 1,
  isAlone: true,
  shared: undefined,
  ...more,
})

t.test("selects the nodes and the owner for a volume's data", async t => {
  const shared = aVolume([{ nodeId: 'h2' }])
  const container = slot('shell', { kind: 'container', isAlone: false })
  const cases: readonly (readonly [string, Volume | undefined, VolumeConsumer, object])[] = [
    [
      'a new volume does not restrict placement',
      undefined,
      slot('db.1'),
      { nodeIds: [], owner: 'db.1' },
    ],
    [
      'several services share a new volume',
      undefined,
      slot('db.1', { isAlone: false }),
      { owner: '' },
    ],
    ['a container shares a new volume', undefined, container, { nodeIds: [], owner: '' }],
    [
      'a task follows data written by a container',
      shared,
      slot('db.1'),
      { nodeIds: ['h2'], owner: '' },
    ],
    [
      'every slot follows the shared data',
      shared,
      slot('db.3', { slots: 3 }),
      { nodeIds: ['h2'], owner: '' },
    ],
    [
      'a slot prefers its own copy',
      aVolume([{ nodeId: 'h2' }, { nodeId: 'h3', owner: 'db.1' }]),
      slot('db.1'),
      { nodeIds: ['h3'] },
    ],
    [
      'another slot gets a separate copy',
      aVolume([{ nodeId: 'h3', owner: 'db.1' }]),
      slot('db.2'),
      { nodeIds: [], owner: 'db.2' },
    ],
    [
      'another service follows the existing copy',
      aVolume([{ nodeId: 'h3', owner: 'db.1' }]),
      slot('web.1'),
      { nodeIds: ['h3'], owner: 'web.1' },
    ],
    [
      'a service whose name has the same prefix is a different service',
      aVolume([{ nodeId: 'h3', owner: 'db.old.1' }]),
      slot('db.1'),
      { nodeIds: ['h3'] },
    ],
    [
      'a container follows the existing copy',
      aVolume([{ nodeId: 'h3', owner: 'db.1' }]),
      container,
      { nodeIds: ['h3'], owner: undefined },
    ],
    [
      'a global task uses a separate copy on each node',
      shared,
      slot('agent.h1', { kind: 'node' }),
      { nodeIds: [], owner: undefined },
    ],
    [
      'one pre-existing copy',
      aVolume([{ nodeId: 'h1', unclaimed: true }]),
      slot('db.1'),
      { nodeIds: ['h1'], owner: '' },
    ],
    [
      'two pre-existing copies',
      aVolume([
        { nodeId: 'h1', unclaimed: true },
        { nodeId: 'h2', unclaimed: true },
      ]),
      slot('db.1'),
      { nodeIds: ['h1', 'h2'], isUnsettled: true },
    ],
    [
      'a copy in use takes precedence over a pre-existing copy',
      aVolume([{ nodeId: 'h1', unclaimed: true }, { nodeId: 'h2' }]),
      slot('db.1'),
      { nodeIds: ['h2'] },
    ],
    [
      'NFS',
      aVolume([{ nodeId: 'h1' }], {
        spec: { annotations: { name: 'data' }, options: { type: 'nfs' } },
      }),
      slot('db.1'),
      { nodeIds: [], owner: undefined },
    ],
  ]
  for (const [name, volume, mounter, home] of cases) t.match(homeOf(volume, mounter), home, name)
})

t.test('updates the existing record when a copy is claimed', async t => {
  const { copies } = aVolume([
    { nodeId: 'h1', unclaimed: true },
    { nodeId: 'h2', owner: 'a.1' },
  ])
  t.equal(copiesAfter(copies, { owner: 'a.1' }, 'h2', 5), copies)
  t.equal(copiesAfter(copies, { owner: undefined }, 'h3', 5), copies)
  t.match(copiesAfter(copies, { owner: '' }, 'h1', 5), [
    { nodeId: 'h2', owner: 'a.1' },
    { nodeId: 'h1', owner: '', usedAtMs: 5, unclaimed: false },
  ])
})

const withData = (name: string, more: object = {}): Service =>
  aService(name, {
    task: aTaskSpec({
      container: {
        image: 'x',
        mounts: [{ type: MountType.VOLUME, source: 'data', target: '/data' }],
      },
      ...more,
    }),
  })
const waiting = (service: Service): Task =>
  aTask(service, { slot: 1, nodeId: '', status: { state: TaskState.PENDING } })

async function cluster(volume: Volume | undefined, services: readonly Service[], down = '') {
  const store = createMemoryStore({
    clock: new SimClock(),
    random: seededRandom(1),
    log: silentLog,
  })
  await store.update(tx => {
    for (const id of ['h1', 'h2', 'h3'])
      tx.create('node', aNode(id, id === down ? { status: { state: NodeState.DOWN } } : {}))
    for (const service of services) tx.create('service', service)
    if (volume) tx.create('volume', volume)
  })
  return store
}

t.test('two new services with one new volume land on one node in the same pass', async t => {
  const services = ['a', 'b', 'c'].map(name => withData(name))
  const store = await cluster(undefined, services)
  const view = store.view(tx => ClusterView.of(tx))
  const nodes = services.map(
    service => placeOne(waiting(service), view, { nowMs: 0 }).assigned[0]?.nodeId,
  )
  t.equal(new Set(nodes).size, 1)
  t.not(nodes[0], undefined)
})

t.test('a task that is waiting for its data reports the volume and its node', async t => {
  const service = withData('db')
  const summary = async (volume: Volume, more = {}, down = '') => {
    const bound = withData('db', more)
    const store = await cluster(volume, [bound], down)
    const view = store.view(tx => ClusterView.of(tx))
    const [placement] = placeOne(waiting(bound), view, { nowMs: 0 }).assigned
    if (placement) return placement.nodeId
    return store.view(tx => explain(waiting(bound), tx, 0)).summary
  }
  t.equal(service.spec?.annotations?.name, 'db')
  const shared = aVolume([{ nodeId: 'h2' }])
  t.equal(await summary(shared), 'h2')
  t.match(await summary(shared, {}, 'h2'), /volume data is on node h2, which is down/)
  const move = { fromNodeId: 'h2', toNodeId: 'h3' }
  const { COPYING, SETTLING } = v1.VolumeMove.Phase
  t.equal(await summary(aVolume([{ nodeId: 'h2' }], { move: { ...move, phase: COPYING } })), 'h2')
  t.match(
    await summary(aVolume([{ nodeId: 'h2' }], { move: { ...move, phase: SETTLING } })),
    /volume data is being moved to h3/,
  )
  const two = aVolume([
    { nodeId: 'h1', unclaimed: true },
    { nodeId: 'h3', unclaimed: true },
  ])
  t.match(await summary(two), /data on h1 and h3; choose the copy to use: skein volume settle data/)
  const placement = { constraints: ['node.hostname == h3'] }
  t.equal(await summary(two, { placement }), 'h3', 'a constraint selects the copy')
})
