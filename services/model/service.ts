import type { Service, ServiceSpec } from '../../proto/index.ts'

/** The four modes as the command line and the Docker API spell them (row SF-03). */
export type ModeName = 'replicated' | 'global' | 'replicated-job' | 'global-job'

/** The mode of a spec. As in Docker, the default is replicated. */
export function modeName(spec: ServiceSpec): ModeName {
  if (spec.mode === 'global') return 'global'
  if (spec.mode === 'replicatedJob') return 'replicated-job'
  if (spec.mode === 'globalJob') return 'global-job'
  return 'replicated'
}

/** Whether the service runs to completion instead of for ever. */
export function isJob(spec: ServiceSpec): boolean {
  return spec.mode === 'replicatedJob' || spec.mode === 'globalJob'
}

/** Whether the service has one task per node. */
export function isGlobal(spec: ServiceSpec): boolean {
  return spec.mode === 'global' || spec.mode === 'globalJob'
}

/**
 * The number of tasks that the user requested: replicas, or completions of a replicated job.
 * Undefined when the nodes decide (global, global-job).
 */
export function wantedReplicas(spec: ServiceSpec): number | undefined {
  if (isGlobal(spec)) return undefined
  if (spec.mode === 'replicatedJob') return spec.replicatedJob.totalCompletions
  return spec.mode === 'replicated' ? spec.replicated.replicas : 1
}

/** Whether the job's schedule has no run in progress, so that no task of it may run. */
export function isBetweenRuns({ spec, runs }: Service): boolean {
  return spec?.schedule != null && !runs?.current
}

/** When the job's run in progress is stopped, Unix ms; Infinity without a run or a deadline. */
export function runDeadlineMs({ spec, runs }: Service): number {
  const deadlineMs = spec?.schedule?.deadlineMs ?? 0
  return runs?.current && deadlineMs > 0 ? runs.current.startedAtMs + deadlineMs : Infinity
}
