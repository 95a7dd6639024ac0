// As with `docker compose run`, a run that a user requests waits for the job's `depends_on`.
// @see docs/design/jobs.md#dependencies-of-a-run
import {
  type Dependency,
  DependencyCondition,
  JobResult,
  type JobRun,
  RolloutCode,
  type Service,
  type UnmetDependency,
} from '../../../proto/index.ts'
import { byId } from '../../../runtime/collections.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { reasonOf, reasonText } from '../../../services/release/rollout-text.ts'
import { WAIT_LIMIT_MS } from '../../../services/release/rollout.ts'
import { referencedService } from '../../state/name-binding.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isHealthy, unmetCondition } from '../rollout/dependencies.ts'
import { recordRunEnd } from '../schedules/runs.ts'

/** Returns the jobs that run before a requested run of this one. */
export function prerequisiteJobs(tx: ReadTx, job: Service): readonly Service[] {
  return (job.spec?.rollout?.dependsOn ?? []).flatMap(each => jobOf(tx, job, each) ?? [])
}

/**
 * Removes the dependencies that are met from the current run, and fails the run if one cannot be
 * met. Returns the same object if nothing changes.
 */
export function decideDependencies(
  tx: ReadTx,
  job: Service,
  nowMs: number,
): { readonly job: Service; readonly dueMs?: number } {
  const { runs } = job
  if (!runs?.current?.dependencies || job.stopped) return { job }
  const { dependencies, ...run } = runs.current
  const released = { ...job, runs: { ...runs, current: run } }
  const fail = (error: string) => ({
    job: recordRunEnd(released, { result: JobResult.RUN_FAILED, error }, nowMs),
  })
  const awaited: Dependency[] = []
  const unmet: UnmetDependency[] = []
  for (const dependency of dependencies.awaited) {
    const other = jobOf(tx, job, dependency)
    const ended = other && runFor(other, run)
    if (ended && ended.result !== JobResult.RUN_COMPLETE)
      return fail(`job ${nameOf(other)}, which it depends on, has failed`)
    const obstacle = other ? undefined : unmetService(tx, job, dependency)
    if (obstacle) unmet.push(obstacle)
    if (obstacle || (other && !ended)) awaited.push(dependency)
  }
  if (!awaited[0]) return { job: released }
  const durationMs = job.spec?.rollout?.waitLimitMs || WAIT_LIMIT_MS
  const dueMs = unmet.length > 0 ? run.startedAtMs + durationMs : Infinity
  if (nowMs >= dueMs)
    return fail(reasonText(reasonOf(RolloutCode.DEPENDENCIES_TIMED_OUT, { unmet, durationMs })))
  const detail =
    unmet.length > 0
      ? reasonText(reasonOf(RolloutCode.DEPENDENCIES_UNMET, { unmet }))
      : `waiting for job ${awaited[0].service} to complete`
  const isSame = detail === dependencies.detail && awaited.length === dependencies.awaited.length
  const current = { ...run, dependencies: { awaited, detail } }
  return {
    job: isSame ? job : { ...job, runs: { ...runs, current } },
    ...(unmet.length > 0 && { dueMs }),
  }
}

function jobOf(tx: ReadTx, job: Service, { service }: Dependency): Service | undefined {
  const other = referencedService(tx, job, service)
  return other?.spec?.schedule ? other : undefined
}

/** Returns the finished run of a prerequisite that decides about the waiting run. */
function runFor({ runs }: Service, { startedAtMs }: JobRun): JobRun | undefined {
  const ended = runs?.ended.filter(({ result }) => result !== JobResult.RUN_REPLACED) ?? []
  const first = ended.find(({ endedAtMs }) => endedAtMs > startedAtMs)
  return first ?? (runs?.current ? undefined : ended.at(-1))
}

function unmetService(
  tx: ReadTx,
  job: Service,
  dependency: Dependency,
): UnmetDependency | undefined {
  const service = referencedService(tx, job, dependency.service)
  const tasks = service ? tx.tasksOfService(service.id).filter(it => !it.leaving?.suspended) : []
  // Unlike a new revision, a run can use any revision, for example while an update is paused.
  if (dependency.condition !== DependencyCondition.DEPENDENCY_COMPLETED && tasks.some(isHealthy))
    return undefined
  return unmetCondition(dependency, service && { service, tasks }, byId(tx.list('node')))
}
