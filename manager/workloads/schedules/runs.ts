// Starts and finishes job runs by updating the job's service object.
import { make } from '../../../proto/codec.ts'
import { JobResult, type JobRun, type Service, type ServiceSpec, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { isJob } from '../../../services/service/service.ts'
import { withoutCompletion } from '../../../services/task/completion.ts'

/** Number of finished runs retained per job. */
const RUNS_KEPT = 20
/** Maximum number of runs that can be queued behind the current run. */
export const QUEUE_MAX = 20

/** The parts of a service that hold the state of its runs. */
export type RunState = Pick<Service, 'jobStatus' | 'runs'>

/**
 * Returns a service's run state after a spec update. Every update to a job starts a new run, unless
 * the job has a schedule.
 */
export function runsWith(
  before: RunState,
  was: ServiceSpec | null,
  spec: ServiceSpec,
  nowMs: number,
): RunState {
  if (!isJob(spec)) return { jobStatus: null, runs: null }
  // Pick out only these two fields, because callers pass in the whole service and then copy every
  // field of the result.
  const { jobStatus: stored, runs: known } = before
  // The tasks of a service that becomes a job must not count for the job's first run.
  const status = stored ?? (was ? { iteration: 0, lastExecutionMs: 0 } : null)
  if (was && !equal(was, spec) && equal(workOf(was), workOf(spec)))
    return { jobStatus: status, runs: known }
  if (!spec.schedule) return beginRun({ jobStatus: status, runs: known }, { dueAtMs: 0, nowMs })
  const jobStatus = before.jobStatus ?? { iteration: 0, lastExecutionMs: 0 }
  if (before.runs && equal(was?.schedule, spec.schedule)) return { jobStatus, runs: before.runs }
  // Start the new schedule from now, so that earlier times are not treated as missed.
  const runs = before.runs ?? make(v1.JobRuns, {})
  return { jobStatus, runs: { ...runs, tickedAtMs: nowMs, queued: [] } }
}

/** Returns the spec without the settings whose change is no reason for another run. */
function workOf(spec: ServiceSpec): ServiceSpec {
  return { ...spec, priority: 0, task: spec.task && withoutCompletion(spec.task) }
}

/**
 * Starts a run. If a run is still in progress, it is recorded as replaced. Runs are numbered from
 * 0.
 */
export function beginRun<T extends RunState>(
  job: T,
  { dueAtMs, nowMs }: { readonly dueAtMs: number; readonly nowMs: number },
): T {
  const iteration = job.jobStatus ? job.jobStatus.iteration + 1 : 0
  const { runs } = job.runs?.current
    ? recordRunEnd(job, { result: JobResult.RUN_REPLACED }, nowMs)
    : job
  return {
    ...job,
    jobStatus: { iteration, lastExecutionMs: nowMs },
    runs: {
      ...(runs ?? make(v1.JobRuns, {})),
      current: make(v1.JobRun, { iteration, dueAtMs, startedAtMs: nowMs }),
    },
  }
}

/** Starts a run that a user has asked for, which first waits for its dependencies. */
export function beginRequestedRun(job: Service, nowMs: number): Service {
  const begun = beginRun(job, { dueAtMs: 0, nowMs })
  const awaited = job.spec?.schedule ? (job.spec.rollout?.dependsOn ?? []) : []
  if (!awaited[0] || !begun.runs?.current) return begun
  const dependencies = { awaited, detail: `waiting for ${awaited[0].service}` }
  return { ...begun, runs: { ...begun.runs, current: { ...begun.runs.current, dependencies } } }
}

/** Skips the scheduled times that passed during a stop, and renews an interrupted run's deadline. */
export function withResumedRuns(job: Service, nowMs: number): Service {
  const { runs, spec } = job
  if (!runs || !spec?.schedule) return job
  const current = runs.current && { ...runs.current, startedAtMs: nowMs }
  return { ...job, runs: { ...runs, current, tickedAtMs: nowMs } }
}

/** Moves the current run to the list of finished runs. */
export function recordRunEnd<T extends RunState>(
  job: T,
  how: Partial<JobRun> & { readonly result: JobResult },
  nowMs: number,
): T {
  const { runs } = job
  if (!runs?.current) return job
  const ended = [...runs.ended, { ...runs.current, ...how, endedAtMs: nowMs }]
  return { ...job, runs: { ...runs, current: null, ended: ended.slice(-RUNS_KEPT) } }
}
