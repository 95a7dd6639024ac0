// A service task that is newer than a restored backup must stop, because the managers give its
// addresses, ports and data to others. Nobody asked for its removal, so its container is kept.
import { type Node, type NodeDescription, type Task, TaskState } from '../../proto/index.ts'
import { isDesired, isServing, isStandalone, observedState } from '../../services/task/task.ts'
import type { ContainerSummary } from '../executor/types.ts'

const REPORTED_MAX = 20

export function isNewerThanBackup(task: Task, { lostChanges }: Node): boolean {
  const { meta, desiredState } = task
  if (!lostChanges || !meta || isStandalone(task)) return false
  if (desiredState !== TaskState.RUNNING || observedState(task) < TaskState.RUNNING) return false
  return meta.version > lostChanges.afterVersion && meta.createdAtMs < lostChanges.untilMs
}

/** @param isFromDisk if true, the container may be ahead of the task's state */
export function mayServe(task: Task, isFromDisk: boolean): boolean {
  if (!isDesired(task) || task.desiredState < TaskState.RUNNING) return false
  return isServing(task) || (isFromDisk && observedState(task) < TaskState.RUNNING)
}

export type NewerReport = Pick<NodeDescription, 'newerContainers' | 'settledRestoreMs'>

export function newerReport(
  { lostChanges }: Node,
  listed: readonly ContainerSummary[],
  tasks: ReadonlyMap<string, { readonly dropped: boolean; readonly isKept?: boolean }>,
): NewerReport {
  const isStopping = listed.some(
    ({ taskId, phase }) => phase === 'running' && (tasks.get(taskId)?.dropped ?? true),
  )
  return {
    newerContainers: shortIds(listed.filter(({ taskId }) => tasks.get(taskId)?.isKept)),
    ...(lostChanges && !isStopping && { settledRestoreMs: lostChanges.untilMs }),
  }
}

function shortIds(containers: readonly ContainerSummary[]): string {
  const ids = containers.map(({ containerId }) => containerId.slice(0, 12))
  return ids.toSorted().slice(0, REPORTED_MAX).join(' ')
}
