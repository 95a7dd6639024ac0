// Removes and recreates a service while the host of its volume is unreachable. When the host
// returns, it receives a new task while the old task is still writing. volumes.ts checks that the
// two tasks never write concurrently.
import { make } from '../../proto/codec.ts'
import { MountType, v1 } from '../../proto/index.ts'
import { Client } from './client.ts'
import type { World } from './cluster.ts'
import { finished, runningTask, serviceOf } from './episode.ts'
import { ISOLATING_SHAPES, partitionHost } from './partitions.ts'

const NAME = 'writer'
/** Longer than it takes for a node to be marked as down. */
const LOST_MS = 15_000
/** Longer than any host needs to start a task. */
const STOP_MS = 900

export async function loseWriter(world: World): Promise<void> {
  world.trace('calm: a service is created again while its volume is away')
  const client = new Client(world)
  const mounts = [{ type: MountType.VOLUME, source: `${NAME}-{{.Task.Slot}}`, target: '/data' }]
  const spec = make(v1.ServiceSpec, {
    annotations: { name: NAME },
    replicated: { replicas: 1 },
    task: { container: { image: 'web:1', mounts, stopGraceMs: 1_000 } },
  })
  const create = async (): Promise<void> => {
    await client.call((control, caller) => control.createService({ spec }, caller))
  }
  const remove = async (): Promise<void> => {
    await client.call((control, caller) =>
      control.removeService(make(v1.RemoveServiceRequest, { id: NAME }), caller),
    )
  }
  const exists = (): boolean => serviceOf(world, NAME) !== undefined
  if (!(await finished(world, create(), () => runningTask(world, NAME) !== undefined))) return
  const task = world.invariants.tasks.get(runningTask(world, NAME) ?? '')
  const host = world.hosts.find(({ id }) => id === task?.nodeId)
  if (!host) return
  host.engine.setTimes({ stopMs: STOP_MS })
  partitionHost(world, host, world.pick(ISOLATING_SHAPES))
  await world.run(LOST_MS)
  if (await finished(world, remove(), () => !exists())) await finished(world, create(), exists)
  world.network.heal()
}
