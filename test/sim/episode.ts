// For episodes after the storm that have a service of their own.
import { type Service, TaskState } from '../../proto/index.ts'
import { observedState } from '../../services/model/task.ts'
import type { World } from './cluster.ts'

/** Longer than all waits of an update. */
const LIMIT_MS = 40_000
const LOOK_MS = 20

export function serviceOf({ invariants }: World, name: string): Service | undefined {
  return [...invariants.services.values()].find(({ spec }) => spec?.annotations?.name === name)
}

/** Id of the newest task that runs as far as the managers know. */
export function runningTask(world: World, name: string): string | undefined {
  const id = serviceOf(world, name)?.id
  return [...world.invariants.tasks.values()].findLast(
    task =>
      task.serviceId === id &&
      task.desiredState === TaskState.RUNNING &&
      observedState(task) === TaskState.RUNNING,
  )?.id
}

/** Runs the world until `isSo`, or for LIMIT_MS: where no node takes tasks, none runs. */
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
