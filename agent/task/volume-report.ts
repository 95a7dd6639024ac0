import { type AnonymousVolumes, RestartCondition, type Task, TaskState } from '../../proto/index.ts'
import type { Observation } from '../executor/types.ts'
import { isStepTask } from '../../services/release/pre-start.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'

/**
 * Returns the anonymous volumes that outlive the task. Returns null if the task does not keep its
 * volumes, or if its container has never started and therefore has no data.
 */
export function volumeReport(task: Task, seen: Observation): AnonymousVolumes | null {
  const names = keptNames(task, seen)
  return names ? { names, ...(seen.areVolumesEmpty && { areEmpty: true }) } : null
}

function keptNames(task: Task, seen: Observation): AnonymousVolumes['names'] | undefined {
  const { status, storage, engine } = task
  if (status?.anonymousVolumes) return status.anonymousVolumes.names
  if (engine) return seen.anonymousVolumes
  if (task.keepsOutput && isRetriedWithoutLimit(task, seen)) return undefined
  const hasStarted = seen.phase === 'running' || seen.phase === 'exited'
  const isKept = storage?.keepsVolumes || seen.hasVolumeData
  return isKept && hasStarted ? (seen.anonymousVolumes ?? {}) : undefined
}

/** Whether a job's task has failed, and further attempts may follow without end. */
function isRetriedWithoutLimit(task: Task, { exitCode }: Observation): boolean {
  const { condition, maxAttempts } = task.spec?.restart ?? {}
  if (exitCode === 0 || condition === RestartCondition.NONE) return false
  if (maxAttempts || task.isMigration) return false
  return task.desiredState <= TaskState.COMPLETE || observedState(task) === TaskState.FAILED
}

/** Whether a report is due. A starting task without volumes reports with its next state. */
export function hasUnreportedVolumes(task: Task, seen: Observation): boolean {
  const reported = task.status?.anonymousVolumes
  if (reported)
    return !isTerminal(observedState(task)) && !reported.areEmpty !== !seen.areVolumesEmpty
  if (!volumeReport(task, seen)) return false
  return seen.anonymousVolumes !== undefined || task.status?.state === TaskState.RUNNING
}

/** Whether the task's container must be removed without its anonymous volumes. */
export function leavesVolumes(task: Task, seen: Observation): boolean {
  // A step mounts its service's volumes by name, so they survive in any case.
  if (isStepTask(task)) return false
  return Object.keys(volumeReport(task, seen)?.names ?? {}).length > 0
}
