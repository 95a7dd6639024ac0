// A scenario in which one-way and partial partitions follow each other, and many outlast a lease.
// Unlike in other scenarios, the seed chooses the faults.
import { FENCED_AFTER_MS, LEASE_MS } from '../../../services/data/fencing.ts'
import { deployFailoverService } from '../failover.ts'
import { ALL_SHAPES, cutRandomLinks, partitionHost } from '../partitions.ts'
import { runningReplicas } from '../promises/observer.ts'
import { routeTo } from '../specs.ts'
import { BIND_SERVICE, EXCLUSIVE_SERVICE, mountsOf } from '../volumes.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

const ROUNDS = 3
/** A partition ends near the time at which a node is down, loses its lease or is fenced. */
const DURATIONS_MS = [1_000, 1_000, LEASE_MS - 4_000, FENCED_AFTER_MS]
const SPREAD_MS = 10_000

async function deployServices(stage: Stage): Promise<void> {
  const published = (name: string, port: number, replicas: number): Promise<void> =>
    stage.deploy(name, {
      ...replicated(replicas, { container: { mounts: mountsOf(name, 'replicated') } }),
      routes: [routeTo(`${name}.test`)],
      endpoint: { ports: [{ target: 80, published: port }] },
    })
  await published('web', 8000, 2)
  await published(BIND_SERVICE, 8001, 1)
  await published(EXCLUSIVE_SERVICE, 8002, 2)
  await deployFailoverService(stage.world)
  await stage.settle()
}

async function partition({ world, nemesis }: Stage): Promise<void> {
  const writers = runningReplicas(world).filter(({ task }) => task.spec?.container?.mounts.length)
  const host = world.pick(writers.length > 0 ? writers.map(each => each.host) : world.hosts)
  if (world.chance(0.4)) cutRandomLinks(world)
  else partitionHost(world, host, world.pick(ALL_SHAPES))
  const ms = world.pick(DURATIONS_MS) + world.below(SPREAD_MS)
  const beforeMs = world.below(ms)
  await world.run(beforeMs)
  const fault = world.below(6)
  if (fault === 0) nemesis.transfer()
  else if (fault === 1) nemesis.crash(world.pick([host, world.leader()]), world.below(2_000))
  else if (fault === 2) nemesis.containerExits(host)
  await world.run(ms - beforeMs)
}

export const PARTITIONS = {
  partitions: {
    async play(stage) {
      const { world } = stage
      await deployServices(stage)
      for (let round = 0; round < ROUNDS; round++) {
        await partition(stage)
        if (world.chance(0.2)) continue
        world.trace('partition: healed')
        world.network.heal()
        await world.run(world.below(world.pick([100, 5_000])))
      }
    },
  },
} satisfies Record<string, Scenario>
