// Finds the tasks on a node that compete with a hook or a one-off command for a database's files.
import { type Mount, type Node, type Task, TaskState } from '../../proto/index.ts'
import { withUnboundMounts } from '../../services/data/bound-volume.ts'
import { claimsOf } from '../../services/data/task-claims.ts'
import { isCommand } from '../../services/task/commands.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import type { TaskManager } from './task-manager.ts'

type NodeTask = Pick<TaskManager, 'task' | 'seen' | 'heldLocations'>

/** Identifies what a mount exposes on this node. */
export function locationOf({ source, volumeSubpath }: Mount): string {
  return volumeSubpath ? `${source}/${volumeSubpath}` : source
}

/** Returns the tasks that write to a location, or are about to. */
export function writersOf(location: string, node: Node, others: readonly NodeTask[]): Task[] {
  const writes = (other: NodeTask): boolean => {
    if (isCommand(other.task)) return heldBy(other, node).includes(location)
    // A task that has crashed is about to be replaced.
    const mayRun = isAlive(other) || other.task.desiredState <= TaskState.RUNNING
    return (
      mayRun && writtenLocations(other.task, node, other.seen.anonymousVolumes).includes(location)
    )
  }
  return others.filter(writes).map(({ task }) => task)
}

/** Returns the command that must exit before a task starts, or ''. */
export function blockingCommand(own: Task, node: Node, others: readonly NodeTask[]): string {
  if (isCommand(own)) return ''
  for (const other of others.filter(({ task }) => isCommand(task))) {
    const shared = heldBy(other, node).find(held => writtenLocations(own, node).includes(held))
    if (shared) return `command ${other.task.serviceName}, which can write to ${shared},`
  }
  return ''
}

function heldBy(command: NodeTask, node: Node): readonly string[] {
  if (!isAlive(command)) return []
  const { heldLocations } = command
  return heldLocations === 'all' ? writtenLocations(command.task, node) : heldLocations
}

function isAlive({ task, seen }: NodeTask): boolean {
  return seen.phase === 'running' || !isTerminal(observedState(task))
}

function writtenLocations(
  task: Task,
  node: Node,
  anonymousVolumes = task.storage?.inheritedVolumes,
): readonly string[] {
  // Only services compete with a command. The locations are those that the engine mounts.
  const claims = task.engine ? [] : claimsOf(withUnboundMounts(task), node)
  const written = claims.filter(({ kind, writes }) => writes && kind !== 'anonymous')
  return [
    ...Object.values(anonymousVolumes ?? {}),
    ...written.map(({ mount }) => locationOf(mount)),
  ]
}
