// A service task that is newer than a restored backup must stop, because the managers give its
// addresses, ports and data to others. Nobody asked for its removal, so its container is kept.
import { type Node, type Task, TaskState } from '../../proto/index.ts'
import { isStandalone, observedState } from '../../services/model/task.ts'
import type { ContainerSummary } from '../executor/types.ts'

const REPORTED_MAX = 20

export function isNewerThanBackup(task: Task, { lostChanges }: Node): boolean {
  const { meta, desiredState } = task
  if (!lostChanges || !meta || isStandalone(task)) return false
  if (desiredState !== TaskState.RUNNING || observedState(task) < TaskState.RUNNING) return false
  return meta.version > lostChanges.afterVersion && meta.createdAtMs < lostChanges.untilMs
}

/** See NodeDescription.newer_containers. */
export function shortIds(containers: readonly ContainerSummary[]): string {
  const ids = containers.map(({ containerId }) => containerId.slice(0, 12))
  return ids.toSorted().slice(0, REPORTED_MAX).join(' ')
}
