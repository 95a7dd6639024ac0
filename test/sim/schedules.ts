// Checks scheduled jobs: each scheduled time has exactly one run, even across leader changes, and
// no run is lost.
import {
  JobResult,
  type JobRun,
  Overlap,
  type Service,
  type ServiceSpecInit,
} from '../../proto/index.ts'
import { taskName } from '../../services/task/task.ts'
import type { World } from './cluster.ts'
import { goingTask } from './hooks.ts'

const EVERY_MS = 2_000
/**
 * The cron schedule fires only within a single minute. Both the start of the simulation and the end
 * of fault injection fall within that minute.
 */
const CRON = `*/${EVERY_MS / 1_000} 16 0 1 1 *`

/**
 * Returns true if a job runs on a schedule. This applies to one user's jobs in about 3% of seeds,
 * none of which have clock jumps. The choice does not use the simulation's shared random generator,
 * so other seeds are unaffected.
 */
export function isScheduled(seed: number, name: string): boolean {
  return seed % 30 === 17 && name.startsWith('s1')
}

/**
 * The job's size never changes, because a job run that is in progress when the spec changes keeps
 * its existing tasks.
 */
export const SCHEDULE: ServiceSpecInit = {
  schedule: { cron: CRON, overlap: Overlap.OVERLAP_QUEUE },
  replicatedJob: { maxConcurrent: 2, totalCompletions: 3 },
}

/**
 * Describes a scheduled time that is skipped or run twice between two versions of a job. Returns
 * undefined if the change is valid.
 */
export function wrongTimes(
  before: Service | undefined,
  after: Service | undefined,
): string | undefined {
  if (!before?.runs || !after?.runs || before.runs === after.runs) return undefined
  if (after.spec?.schedule?.cron !== CRON) return undefined
  const [was, is] = [timesOf(before), timesOf(after)]
  const twice = is.find((atMs, i) => is.indexOf(atMs) !== i)
  if (twice !== undefined) return `the time ${twice} has two runs`
  const early = is.find(atMs => !was.includes(atMs) && atMs <= (before.runs?.tickedAtMs ?? 0))
  if (early !== undefined) return `the time ${early} was decided before, and runs again`
  const firstMs = (Math.floor(before.runs.tickedAtMs / EVERY_MS) + 1) * EVERY_MS
  for (let atMs = firstMs; atMs <= after.runs.tickedAtMs; atMs += EVERY_MS)
    if (!is.includes(atMs)) return `the time ${atMs} has no run`
  return undefined
}

/**
 * Describes a scheduled job run that has failed or is still active after the cluster should have
 * converged.
 */
export function unfinishedRun(world: World, service: Service): string | undefined {
  const lost = service.runs?.ended.find(({ result }) => result !== JobResult.RUN_COMPLETE)
  if (lost) return `run ${lost.iteration} ended as ${JobResult[lost.result]}`
  const going = goingTask(world, service)
  return going && `${taskName(going)} (${going.id}) goes on between two runs`
}

/** Returns the scheduled times for which a job run exists, regardless of the run's state. */
function timesOf({ runs }: Service): readonly number[] {
  const all: readonly (JobRun | null)[] = runs ? [...runs.ended, runs.current, ...runs.queued] : []
  return all.flatMap(run => (run && run.dueAtMs > 0 ? [run.dueAtMs] : []))
}
