import type { Task } from '../../proto/index.ts'
import { capacityInputs, hasOwnRequirements, ownInputs } from './filters/capacity-filters.ts'
import type { NetworksById } from './filters/networks.ts'
import { rankingKey } from './ranking.ts'

/**
 * Returns a key shared by tasks that are equivalent for scheduling, or undefined if the task must
 * be placed individually.
 */
export function groupKey(task: Task, networks: NetworksById): string | undefined {
  // A task that falls back may reserve less than the others of its revision.
  const { nanoCpus, memoryBytes } = task.spec?.resources?.reservations ?? {}
  return isAlone(task)
    ? undefined
    : `${task.serviceId}/${task.specVersion}/${nanoCpus}/${memoryBytes}${ownInputs(task, networks)}`
}

/**
 * Returns a key shared by task groups that can run on the same nodes, even across services. If one
 * such group cannot be placed, neither can the others. Returns undefined if the task must be placed
 * individually.
 */
export function shapeKey(task: Task, networks: NetworksById): string | undefined {
  return isAlone(task) ? undefined : `${capacityInputs(task, networks)} ${rankingKey(task)}`
}

/**
 * Groups tasks by key, in order of first appearance. Each task without a key forms a separate
 * group.
 */
export function grouped(
  tasks: readonly Task[],
  keyOf: (task: Task, networks: NetworksById) => string | undefined,
  networks: NetworksById,
): readonly (readonly Task[])[] {
  return [...Map.groupBy(tasks, task => keyOf(task, networks) ?? `alone/${task.id}`).values()]
}

function isAlone(task: Task): boolean {
  return task.nodeId !== '' || task.serviceId === '' || hasOwnRequirements(task)
}
