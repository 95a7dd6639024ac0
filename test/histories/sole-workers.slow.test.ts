// Goal: a Compose file's sole replica that takes no outside traffic never runs twice when it moves.
// Method: run the real CLI against simulated nodes, and count the running tasks after every change.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { STACK_LABEL } from '../../services/compose/stack.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster, type SimulatedCluster } from './cluster.ts'

const IMAGE = { image: 'beat:1' }
const deployed = (services: object) => (cluster: SimulatedCluster) =>
  cluster.deploy({ 'compose.yml': JSON.stringify({ services }) })
const scheduler = (keys: object = {}) => deployed({ scheduler: { ...IMAGE, ...keys } })

/** Starts the tasks on n1, and then makes n2 available. */
async function onFirstNode(t: Test, start: ReturnType<typeof deployed>) {
  const cluster = await aCluster(t, { nodes: [{ labels: { role: 'jobs' } }, {}] })
  await cluster.skein('node', 'update', '--availability', 'pause', 'n2')
  t.match(await start(cluster), { exit: 0 })
  await cluster.skein('node', 'update', '--availability', 'active', 'n2')
  const nodes = () =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(({ status }) => status?.state === TaskState.RUNNING)
      .map(({ nodeId }) => nodeId)
  const counts = [nodes().length]
  t.teardown(cluster.store.watch(() => counts.push(nodes().length)))
  return { cluster, nodes, range: () => [Math.min(...counts), Math.max(...counts)] }
}

t.test('a drain stops it first, as its plan says', async t => {
  const { cluster, nodes, range } = await onFirstNode(t, scheduler())
  const output = 'stops first, then starts on n2: the update order is stop-first'
  t.match(await cluster.skein('node', 'drain', '--dry-run', 'n1'), { output })
  t.match(await cluster.skein('node', 'drain', 'n1'), { exit: 0, output })
  t.same([range(), nodes()], [[0, 1], ['n2']])
})

t.test('it keeps running while no other node can run it', async t => {
  const { cluster, range } = await onFirstNode(t, scheduler())
  await cluster.skein('node', 'update', '--availability', 'pause', 'n2')
  t.match(await cluster.skein('node', 'drain', 'n1'), { output: 'keeps running here' })
  t.same(range(), [1, 1])
})

t.test('it stops first if its node no longer satisfies its constraints', async t => {
  const deploy = { placement: { constraints: ['node.labels.role == jobs'] } }
  const { cluster, nodes, range } = await onFirstNode(t, scheduler({ deploy }))
  await cluster.skein('node', 'update', '--label-add', 'role=jobs', 'n2')
  await cluster.skein('node', 'update', '--label-rm', 'role', 'n1')
  await cluster.run(60 * SECOND)
  t.same([range(), nodes()], [[0, 1], ['n2']])
})

t.test('rebalancing neither interrupts it nor runs it twice', async t => {
  const { cluster, range } = await onFirstNode(t, deployed({ a: IMAGE, b: IMAGE, c: IMAGE }))
  t.match(await cluster.skein('rebalance'), { output: 'its only replica would stop first' })
  t.same(range(), [3, 3])
})

const created = (cluster: SimulatedCluster) =>
  cluster.skein('service', 'create', '--name=app_a', `--label=${STACK_LABEL}=app`, 'beat:1')

for (const [title, start, replicas] of [
  ['a route', scheduler({ 'x-skein': { routes: ['shop.example.com:80'] } }), 1],
  ['a published port', scheduler({ ports: ['80:80'] }), 1],
  ['start-first', scheduler({ deploy: { update_config: { order: 'start-first' } } }), 1],
  ['two replicas', scheduler({ deploy: { replicas: 2 } }), 2],
  ["a stack that was created through Swarm's API", created, 1],
] as const)
  t.test(`with ${title}, the replacement starts first`, async t => {
    const { cluster, range } = await onFirstNode(t, start)
    t.match(await cluster.skein('node', 'drain', 'n1'), {
      exit: 0,
      output: 'it stops once its replacement is running',
    })
    t.equal(range()[0], replicas)
  })
