import type { Autoscale, Scaling, Service, ServiceSpec } from '../../proto/index.ts'

/** The four service modes, as spelled in the CLI and the Docker API. */
export type ModeName = 'replicated' | 'global' | 'replicated-job' | 'global-job'

/** Returns the spec's service mode. As in Docker, the default is replicated. */
export function modeName(spec: ServiceSpec): ModeName {
  if (spec.mode === 'global') return 'global'
  if (spec.mode === 'replicatedJob') return 'replicated-job'
  if (spec.mode === 'globalJob') return 'global-job'
  return 'replicated'
}

export function changesMode(
  before: ServiceSpec | null | undefined,
  after: ServiceSpec | null | undefined,
): boolean {
  return !!before && !!after && modeName(before) !== modeName(after)
}

/** Whether the service runs to completion instead of indefinitely. */
export function isJob(spec: ServiceSpec): boolean {
  return spec.mode === 'replicatedJob' || spec.mode === 'globalJob'
}

/** Whether the service has one task per node. */
export function isGlobal(spec: ServiceSpec): boolean {
  return spec.mode === 'global' || spec.mode === 'globalJob'
}

/** Returns the spec's autoscaling settings, unless autoscaling is off or suspended. */
export function activeAutoscale(spec: ServiceSpec | null | undefined): Autoscale | undefined {
  return spec?.autoscale && !spec.autoscale.suspended ? spec.autoscale : undefined
}

/**
 * Returns the number of tasks that should run: the replica count, or the total completions of a
 * replicated job. Returns undefined for global services and global jobs, whose task count depends
 * on the number of nodes.
 * @param scaling the service's autoscaling state. Without it, the result is the initial count.
 */
export function desiredReplicas(spec: ServiceSpec, scaling?: Scaling | null): number | undefined {
  if (isGlobal(spec)) return undefined
  if (spec.mode === 'replicatedJob') return spec.replicatedJob.totalCompletions
  const declared = spec.mode === 'replicated' ? spec.replicated.replicas : 1
  const range = activeAutoscale(spec)
  return range ? Math.max(range.min, Math.min(range.max, scaling?.replicas ?? declared)) : declared
}

/** Like desiredReplicas(), but returns the largest count that the spec allows. */
export function maxReplicas(spec: ServiceSpec): number | undefined {
  return activeAutoscale(spec)?.max ?? desiredReplicas(spec)
}

/**
 * Whether the service is a scheduled job with no run in progress, in which case none of its tasks
 * may run.
 */
export function isBetweenRuns({ spec, runs }: Service): boolean {
  return spec?.schedule != null && !runs?.current
}

/**
 * Returns the deadline of the job's current run in Unix ms, or Infinity if no run is in progress or
 * the job has no deadline.
 */
export function runDeadlineMs({ spec, runs }: Service): number {
  const deadlineMs = spec?.schedule?.deadlineMs ?? 0
  return runs?.current && deadlineMs > 0 ? runs.current.startedAtMs + deadlineMs : Infinity
}
