// Ranks a node's tasks for the OOM killer. @see docs/design/memory.md
import type { Task } from '../../proto/index.ts'
import { OOM_SCORE_MAX } from '../../runtime/oom-killer.ts'
import { writtenVolumes } from '../../services/task/shutdown.ts'

/** Shares of the node's memory. */
const DATA_ALLOWANCE = 0.2
const PRIORITY_ALLOWANCE = 0.5

/**
 * Returns each task's oom_score_adj by ID, such that the kernel kills the process that is furthest
 * above its task's allowance. The allowance is the reservation, plus a fifth of the node if the
 * task has data, plus half of the node for each lower priority among the tasks.
 *
 * The largest allowance gets 0. So no capability is needed, and tasks are ranked no worse than
 * necessary against the host's other processes.
 * @param mountsData whether the engine reports data, which a standalone container's spec omits
 */
export function oomScores(
  tasks: readonly Task[],
  nodeBytes: number,
  mountsData?: (task: Task) => boolean,
): ReadonlyMap<string, number> {
  const priorities = [...new Set(tasks.map(task => task.priority))].sort((a, b) => a - b)
  const allowanceOf = (task: Task): number =>
    Math.min(1, reservedBytes(task) / nodeBytes) +
    (hasData(task) || mountsData?.(task) ? DATA_ALLOWANCE : 0) +
    PRIORITY_ALLOWANCE * priorities.indexOf(task.priority)
  const allowances = tasks.map(allowanceOf)
  const largest = Math.max(...allowances)
  const scale = OOM_SCORE_MAX / Math.max(1, largest - Math.min(...allowances))
  return new Map(tasks.map(task => [task.id, Math.round((largest - allowanceOf(task)) * scale)]))
}

export function reservedBytes({ spec }: Task): number {
  return spec?.resources?.reservations?.memoryBytes ?? 0
}

function hasData(task: Task): boolean {
  const anonymous = Object.keys(task.status?.anonymousVolumes?.names ?? {})
  return writtenVolumes(task).length + anonymous.length > 0
}
