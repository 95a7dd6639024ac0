// Helpers for scripted checks that run after the fault period and deploy a dedicated service.
import { type Service, TaskState } from '../../proto/index.ts'
import { observedState } from '../../services/task/task.ts'
import type { World } from './cluster.ts'

/** A timeout longer than all the delays in a service update. */
const LIMIT_MS = 40_000
const LOOK_MS = 20

export function serviceOf({ invariants }: World, name: string): Service | undefined {
  return [...invariants.services.values()].find(({ spec }) => spec?.annotations?.name === name)
}

/** Returns the ID of the newest task that is running according to the managers. */
export function runningTask(world: World, name: string): string | undefined {
  const id = serviceOf(world, name)?.id
  return [...world.invariants.tasks.values()].findLast(
    task =>
      task.serviceId === id &&
      task.desiredState === TaskState.RUNNING &&
      observedState(task) === TaskState.RUNNING,
  )?.id
}

/**
 * Runs the simulation until `isSo` returns true. The wait is capped at LIMIT_MS, because the
 * condition may never hold if no node is accepting tasks.
 */
export async function finished(
  world: World,
  work: Promise<void>,
  isSo: () => boolean,
): Promise<boolean> {
  work.catch((error: unknown) => world.fail(error as Error))
  const dueMs = world.timeline.monotonic() + LIMIT_MS
  while (!isSo() && world.timeline.monotonic() < dueMs) await world.run(LOOK_MS)
  return isSo()
}
