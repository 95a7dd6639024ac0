// Goal: a drain does exactly what its plan says, with and without moving the data.
// Method: fill random clusters with services that compete for capacity, ports and nodes, plan and
// run a drain with the leader's real loops, and compare where each task ends up.
import t from 'tap'
import { type DrainStep, NodeAvailability, type Task } from '../../../../proto/index.ts'
import { SECOND, type World } from '../../world.ts'
import { randomCluster } from './random-cluster.ts'

const { DRAIN_SEEDS = '16' } = process.env

/** Returns the nodes on which the plan says that the task's slot will run. */
function promised({ action, toNodeId }: DrainStep, nodeId: string): string {
  return action === 'stay' ? nodeId : toNodeId
}

function actual(world: World, { serviceId, slot, nodeId }: Task): string {
  return world
    .running(serviceId)
    .filter(task => task.slot === slot && (slot !== 0 || task.nodeId === nodeId))
    .map(task => task.nodeId)
    .join()
}

t.test('every task ends up where the plan says', async t => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= Number(DRAIN_SEEDS); seed++) {
    const { world, nodes, below, cluster } = await randomCluster(seed)
    const [id = '', moveData] = [nodes[below(nodes.length)], seed % 2 === 0]
    const before = new Map(world.store.view(tx => tx.tasksOnNode(id)).map(task => [task.id, task]))
    const { steps, volumes } = await cluster.plan(id, moveData)
    await cluster.drain(id, moveData)
    await world.run(6 * SECOND)
    const isStuck = volumes.some(({ obstacle }) => obstacle !== '')
    const isDrained = cluster.node(id).spec?.availability === NodeAvailability.DRAIN
    const expected = steps.filter(step => !isStuck || step.followsVolume)
    const homes = (volumeId: string) => world.store.view(tx => tx.get('volume', volumeId))?.copies
    t.same(
      {
        isDrained,
        tasks: expected.map(({ name, taskId }) => [
          name,
          actual(world, before.get(taskId) as Task),
        ]),
        volumes: volumes.filter(
          ({ volumeId, toNodeId }) =>
            !homes(volumeId)?.some(({ nodeId }) => nodeId === (toNodeId || id)),
        ),
      },
      {
        isDrained: !isStuck,
        tasks: expected.map(step => [step.name, promised(step, id)]),
        volumes: [],
      },
      `seed ${seed}`,
    )
    for (const { action, blocked } of expected) seen.add(blocked ? `${action}, blocked` : action)
    if (isStuck) seen.add('obstacle')
    await world.stop()
  }
  t.same(
    [...seen].toSorted(),
    ['move', 'obstacle', 'stay, blocked', 'stop', 'stop, blocked', 'stop-then-move'],
    'the random clusters cover every outcome',
  )
})
