// Random clusters whose services compete for capacity, ports and nodes.
import { PublishMode, RestartCondition } from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { SECOND, World } from '../../world.ts'
import { drainCluster, mounting } from './cluster.ts'

/** The caller stops `world`. */
export async function randomCluster(seed: number) {
  const random = seededRandom(seed)
  const below = (limit: number): number => Math.floor(random.next() * limit)
  const nodes = ['n1', 'n2', 'n3', 'n4'].slice(0, 2 + below(3))
  const world = new World()
  await world.start(nodes)
  return { world, nodes, below, cluster: await populate(world, nodes, below) }
}

async function populate(world: World, nodes: readonly string[], below: (limit: number) => number) {
  const cluster = drainCluster(world)
  for (let at = 0, count = 3 + below(6); at < count; at++) {
    const kind = below(9)
    const task = {
      resources: { reservations: { nanoCpus: below(4) * 5e8 } },
      placement: {
        constraints: below(4) === 0 ? [`node.id!=${nodes[below(nodes.length)]}`] : [],
        maxReplicasPerNode: below(4) === 0 ? 1 : 0,
      },
      ...(kind < 3 && mounting(`data${below(4)}`, ...(kind === 0 ? [`log${at}`] : []))),
      ...(kind === 3 && { restart: { condition: RestartCondition.NONE } }),
    }
    const ports = [{ target: 80, published: 8000 + at, mode: PublishMode.HOST }]
    await cluster.add(`s${at}`, task, {
      ...(kind === 4 ? { global: {} } : { replicated: { replicas: 1 + below(kind < 3 ? 2 : 3) } }),
      ...(kind === 5 && { endpoint: { ports } }),
    })
    await world.run(50)
  }
  await world.run(SECOND)
  // A restart discards the capacity that the scheduler holds for newly created data groups. Those
  // claims are not stored, so a plan cannot know about them.
  const scheduler = world.parts.loops.find(({ name }) => name === 'scheduler')
  await scheduler?.stop()
  scheduler?.start()
  await world.run(SECOND)
  return cluster
}
