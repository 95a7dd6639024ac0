// Pure functions for task decisions that depend on the other tasks on the same node.
import { type Node, type Task, TaskState } from '../../proto/index.ts'
import {
  isStandalone,
  isTerminal,
  isDesired,
  observedState,
  taskName,
} from '../../services/task/task.ts'
import { writtenSources } from '../../services/data/selections.ts'
import type { TaskManager } from './task-manager.ts'
import { isSystemPath } from '../../services/data/host-path.ts'

/**
 * Returns a description of a stopping task that is still writing to one of `task`'s volumes, or an
 * empty string if there is none. Such a task belongs to the same slot or to an earlier service.
 * Managers usually wait for a slot's old task to stop, but if they have lost contact with this
 * node, they send the old and new tasks together.
 */
export function earlierWriter(
  task: Task,
  node: Node,
  others: Iterable<{ readonly manager: TaskManager; readonly dropped?: boolean }>,
): string {
  const volumes = writtenSources(task, node)
  const inherited = Object.values(task.storage?.inheritedVolumes ?? {})
  if (volumes.length + inherited.length === 0) return ''
  for (const { manager, dropped = false } of others) {
    const { task: other, seen } = manager
    if (other.id === task.id) continue
    const anonymous = Object.values(seen.anonymousVolumes ?? {})
    // A one-off command shares the volumes with the slot's task, as it does with named volumes.
    const isShared = task.oneOffSource || other.oneOffSource
    if (!isShared && seen.phase === 'running' && anonymous.some(name => inherited.includes(name)))
      return `task ${other.id}, which writes to the same anonymous volume,`
    if (isDesired(other)) continue
    if (seen.phase !== 'running' && isTerminal(observedState(other))) continue
    // Several services may share a host directory, so a shared host path counts as a conflict only
    // between tasks with the same name, or with a removed task of a possibly renamed service.
    const isRemoved =
      (dropped || other.desiredState === TaskState.REMOVE) && other.serviceId !== task.serviceId
    const isConflict = (source: string): boolean =>
      !source.startsWith('/') ||
      taskName(other) === taskName(task) ||
      (isRemoved && !isSystemPath(source))
    const shared = writtenSources(other, node).find(
      source => volumes.includes(source) && isConflict(source),
    )
    if (shared) return `task ${other.id}, which writes to ${shared},`
  }
  return ''
}

/**
 * Treats an ORPHANED standalone container as RUNNING, because such a container stays assigned to
 * its node indefinitely. Otherwise, a host that reconnects without its task files would treat
 * ORPHANED as a final state and remove the container.
 */
export function unlessOrphaned(task: Task): Task {
  const { status } = task
  if (status?.state !== TaskState.ORPHANED || !isStandalone(task) || !isDesired(task)) return task
  return { ...task, status: { ...status, state: TaskState.RUNNING } }
}

/**
 * Whether the phase in the engine's container list matches the container's last observed state. For
 * a standalone container, only its existence is checked, because users may stop and start it.
 */
export function matchesObservation(
  { task, seen }: TaskManager,
  phase: TaskManager['seen']['phase'],
): boolean {
  if (task.engine) return (phase === 'absent') === (seen.phase === 'absent')
  return phase === seen.phase
}
