// Removes all services after the faults have stopped. Nothing blocks the tasks at that point, so
// each task must stop after its drain delay. This reveals control loops that miss a wake-up.
import { taskName } from '../../services/task/task.ts'
import { Client } from './client.ts'
import type { World } from './cluster.ts'

/** Without faults, drain delays, grace periods and task deletion all complete within this time. */
const LIMIT_MS = 20_000
const LOOK_MS = 100

export async function removeAll(world: World): Promise<void> {
  world.trace('calm: all services are removed')
  const client = new Client(world)
  for (const { id } of world.invariants.services.values())
    client
      .call((control, caller) => control.removeService({ id }, caller))
      .catch((error: unknown) => world.fail(error as Error))
  const { tasks } = world.invariants
  const dueMs = world.timeline.monotonic() + LIMIT_MS
  while (tasks.size > 0 && world.timeline.monotonic() < dueMs) await world.run(LOOK_MS)
  const [left] = tasks.values()
  if (left === undefined) return
  const after = `${LIMIT_MS / 1_000} s after the removal of its service`
  throw new Error(`${after} task ${taskName(left)} (${left.id}) is still there`)
}
