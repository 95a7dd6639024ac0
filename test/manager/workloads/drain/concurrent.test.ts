// Goal: when two nodes are drained at once, neither receives the other's volumes.
// Method: in a simulated cluster, drain a node, and then the node that its volume is moving to.
import t, { type Test } from 'tap'
import { NodeAvailability } from '../../../../proto/index.ts'
import { aWorld, SECOND } from '../../world.ts'
import { drainCluster, mounting } from './cluster.ts'

/** Runs a database on each node, and starts to drain n1. */
async function whileDraining(t: Test, nodeIds: string[], delayMs: number) {
  const world = await aWorld(t, nodeIds)
  const cluster = drainCluster(world)
  const ids: string[] = []
  for (const name of nodeIds) {
    ids.push((await cluster.add(`db-${name}`, mounting(`data-${name}`))).id)
    await world.run(SECOND)
  }
  const homes = () => ids.flatMap(id => world.running(id).map(task => task.nodeId)).sort()
  t.strictSame(homes(), nodeIds)
  const { plan } = await cluster.drain('n1', true)
  await world.run(delayMs)
  return { ...cluster, world, homes, second: plan?.volumes?.[0]?.toNodeId ?? '' }
}

for (const delayMs of [0, 100, 600])
  t.test(`all volumes reach the third node if the drains are ${delayMs} ms apart`, async t => {
    const { world, drain, node, homes, second } = await whileDraining(
      t,
      ['n1', 'n2', 'n3'],
      delayMs,
    )
    await drain(second, true)
    await world.run(30 * SECOND)
    const third = second === 'n2' ? 'n3' : 'n2'
    t.strictSame(homes(), [third, third, third])
    for (const id of ['n1', second]) t.equal(node(id).spec?.availability, NodeAvailability.DRAIN)
  })

t.test('without a third node, both drains fail and the databases keep running', async t => {
  const { world, drain, node, homes } = await whileDraining(t, ['n1', 'n2'], 0)
  const { plan } = await drain('n2', true)
  t.match(plan?.volumes, [{ obstacle: 'n1 is being drained' }])
  await world.run(30 * SECOND)
  t.strictSame(homes(), ['n1', 'n2'])
  t.strictSame([node('n1').drain?.failed, node('n2').drain?.failed], [true, true])
})

for (const [one, two] of [
  ['n1', 'n2'],
  ['n2', 'n1'],
] as const)
  t.test(`the copy on ${two} waits while ${one} moves its copy of the same volume`, async t => {
    const world = await aWorld(t, ['n1', 'n2', 'n3', 'n4'])
    const { add, drain, node } = drainCluster(world)
    const { id } = await add('db', mounting('data'), { replicated: { replicas: 2 } })
    await world.run(10 * SECOND)
    const homes = () =>
      world
        .running(id)
        .map(task => task.nodeId)
        .sort()
    t.strictSame(homes(), ['n1', 'n2'])
    await drain(one, true)
    t.equal((await drain(two, true)).plan?.volumes?.[0]?.obstacle, '')
    await world.run(30 * SECOND)
    t.strictSame(homes(), ['n3', 'n4'])
    for (const id of [one, two]) t.equal(node(id).spec?.availability, NodeAvailability.DRAIN)
  })
