import { type AnonymousVolumes, type Task, TaskState } from '../../proto/index.ts'
import type { Observation } from '../executor/types.ts'
import { isStepTask } from '../../services/model/pre-start.ts'

/**
 * Returns the anonymous volumes that outlive the task. Returns null if the task does not keep its
 * volumes, or if its container has never started and therefore has no data.
 */
export function volumeReport(
  { status, storage, engine }: Task,
  seen: Observation,
): AnonymousVolumes | null {
  if (status?.anonymousVolumes) return status.anonymousVolumes
  if (engine) return seen.anonymousVolumes ? { names: seen.anonymousVolumes } : null
  const hasStarted = seen.phase === 'running' || seen.phase === 'exited'
  const isKept = storage?.keepsVolumes || seen.hasVolumeData
  return isKept && hasStarted ? { names: seen.anonymousVolumes ?? {} } : null
}

/** Whether a report is due. A starting task without volumes reports with its next state. */
export function hasUnreportedVolumes(task: Task, seen: Observation): boolean {
  if (task.status?.anonymousVolumes || !volumeReport(task, seen)) return false
  return seen.anonymousVolumes !== undefined || task.status?.state === TaskState.RUNNING
}

/** Whether the task's container must be removed without its anonymous volumes. */
export function leavesVolumes(task: Task, seen: Observation): boolean {
  // A step mounts its service's volumes by name, so they survive in any case.
  if (isStepTask(task)) return false
  return Object.keys(volumeReport(task, seen)?.names ?? {}).length > 0
}
