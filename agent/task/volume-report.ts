import { type AnonymousVolumes, type Task, TaskState } from '../../proto/index.ts'
import type { Observation } from '../executor/types.ts'
import { borrowsVolumes } from '../executor/docker/anonymous-volumes.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'

/**
 * Returns the anonymous volumes that outlive the task. Returns null if the task does not keep its
 * volumes, or if its container has never started and therefore has no data.
 */
export function volumeReport(task: Task, seen: Observation): AnonymousVolumes | null {
  const names = keptNames(task, seen)
  const output = task.status?.anonymousVolumes?.output ?? (seen.output && { names: seen.output })
  if (!names && !output) return null
  return {
    names: names ?? {},
    ...(seen.areVolumesEmpty && { areEmpty: true }),
    ...(output && { output }),
  }
}

function keptNames(task: Task, seen: Observation): AnonymousVolumes['names'] | undefined {
  const { status, storage, engine } = task
  if (status?.anonymousVolumes) return status.anonymousVolumes.names
  if (engine) return seen.anonymousVolumes
  const hasStarted = seen.phase === 'running' || seen.phase === 'exited'
  const isKept = storage?.keepsVolumes || seen.hasVolumeData
  return isKept && hasStarted ? (seen.anonymousVolumes ?? {}) : undefined
}

/** Whether a report is due. A starting task without volumes reports with its next state. */
export function hasUnreportedVolumes(task: Task, seen: Observation): boolean {
  const reported = task.status?.anonymousVolumes
  if (seen.output && !reported?.output) return true
  if (reported)
    return !isTerminal(observedState(task)) && !reported.areEmpty !== !seen.areVolumesEmpty
  if (!volumeReport(task, seen)) return false
  return seen.anonymousVolumes !== undefined || task.status?.state === TaskState.RUNNING
}

/** Whether the task's container must be removed without its anonymous volumes. */
export function leavesVolumes(task: Task, seen: Observation): boolean {
  const { names = {}, output } = volumeReport(task, seen) ?? {}
  // Volumes that are mounted by name survive in any case.
  return borrowsVolumes(task) ? Boolean(output) : Object.keys(names).length > 0
}
