// Partitions a host until after its leases have expired. Other nodes must take over its exclusive
// volumes, with only one writer at a time.
import { TaskState } from '../../proto/index.ts'
import { seededRandom } from '../../runtime/random.ts'
import { FENCED_AFTER_MS } from '../../services/data/fencing.ts'
import { isDesired, observedState, taskName } from '../../services/task/task.ts'
import type { World } from './cluster.ts'
import { Feasibility } from './feasibility.ts'
import { partitionHost, type PartitionShape } from './partitions.ts'

/**
 * Duration of the partition. It exceeds the eviction pause, the lease duration and the task restart
 * delay.
 */
const CUT_MS = FENCED_AFTER_MS + 60_000

/** Time allowed for the last changes from the fault period to complete. */
const SETTLE_MS = 10_000

/**
 * Partitions a host that runs a task with an exclusive volume, if there is one.
 * @throws Error if a task is still waiting for the lost host
 */
export async function cutOff(world: World, shapes: readonly PartitionShape[]): Promise<void> {
  const dice = seededRandom(world.seed)
  const { volumes, tasks } = world.invariants
  await world.run(SETTLE_MS)
  const holders = world.hosts.filter(({ engine }) =>
    [...engine.containers.values()].some(({ taskId, phase }) => {
      const task = tasks.get(taskId)
      return phase === 'running' && task && isDesired(task) && volumes.isExclusive(taskId)
    }),
  )
  const host = holders[Math.floor(dice.next() * holders.length)]
  if (!host) return
  volumes.cutOff += 1
  world.trace(`calm: ${host.id} is cut off`)
  partitionHost(world, host, world.pick(shapes))
  // A restarted daemon cannot tell how long it has been disconnected.
  if (dice.next() < 0.5)
    world.timeline.after(dice.next() * FENCED_AFTER_MS, () => {
      host.kill()
      world.begin(host)
    })
  await world.run(CUT_MS)
  const feasibility = new Feasibility(world.invariants)
  for (const task of tasks.values()) {
    const isWaiting = isDesired(task) && observedState(task) < TaskState.ASSIGNED
    const node = isWaiting && volumes.isExclusive(task.id) ? feasibility.nodeFor(task) : undefined
    if (node)
      throw new Error(
        `task ${taskName(task)} waits (${task.status?.error}) although ${host.id} is lost and it could run on ${node}`,
      )
  }
  world.network.heal()
}
