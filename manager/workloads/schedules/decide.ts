import { make } from '../../../proto/codec.ts'
import { CatchUp, Overlap, type Schedule, type Service, v1 } from '../../../proto/index.ts'
import { runDeadlineMs } from '../../../services/service/service.ts'
import { latestTick, nextTick } from '../../../services/schedule/ticks.ts'
import { beginRequestedRun, beginRun, QUEUE_MAX } from './runs.ts'

/**
 * Maximum delay for which a scheduled run is still considered on time. The tolerance is needed
 * because a leader election or a manager restart takes several seconds.
 */
export const ON_TIME_GRACE_MS = 60_000

/**
 * Processes all of the job's scheduled times that have passed since the last call, and starts a
 * queued run if possible. Returns the same service object if there is nothing to do. Storing the
 * result in a transaction ensures that each scheduled time is processed exactly once (see
 * docs/design/jobs.md).
 */
export function decideTicks(service: Service, nowMs: number): Service {
  const schedule = service.spec?.schedule
  if (!schedule || !service.runs || service.stopped) return service
  const ticks = dueTicks(schedule, service.runs.tickedAtMs, nowMs)
  let next = beginQueued(service, nowMs)
  for (const tick of ticks.run) next = onTick(next, tick, nowMs)
  if (ticks.untilMs === undefined) return next
  return next.runs ? { ...next, runs: { ...next.runs, tickedAtMs: ticks.untilMs } } : next
}

/**
 * @returns the scheduled times for which a run should start, and the latest scheduled time
 * processed (undefined if none is due)
 */
function dueTicks(
  schedule: Schedule,
  decidedMs: number,
  nowMs: number,
): { readonly run: readonly number[]; readonly untilMs: number | undefined } {
  const keptSinceMs = Math.max(decidedMs, nowMs - ON_TIME_GRACE_MS)
  const kept: number[] = []
  for (
    let tick = nextTick(schedule, keptSinceMs, decidedMs);
    tick !== undefined && tick <= nowMs;
    tick = nextTick(schedule, tick)
  )
    kept.push(tick)
  if (kept.length > 0) return { run: kept, untilMs: kept.at(-1) }
  const missed = latestTick(schedule, decidedMs, keptSinceMs)
  if (missed === undefined) return { run: [], untilMs: undefined }
  return { run: schedule.catchUp === CatchUp.CATCH_UP_LAST ? [missed] : [], untilMs: missed }
}

/** Starts, queues or skips a job run when its scheduled time arrives. */
function onTick(service: Service, dueAtMs: number, nowMs: number): Service {
  const { runs } = service
  if (!runs?.current) return beginRun(service, { dueAtMs, nowMs })
  const overlap = service.spec?.schedule?.overlap
  // A run that is past its deadline is only waiting for its tasks to stop, so the next run starts
  // after it.
  const isStopping = nowMs >= runDeadlineMs(service)
  if (overlap === Overlap.OVERLAP_REPLACE && !isStopping)
    return beginRun(service, { dueAtMs, nowMs })
  const queueMax = overlap === Overlap.OVERLAP_QUEUE ? QUEUE_MAX : isStopping ? 1 : 0
  if (runs.queued.length < queueMax)
    return { ...service, runs: { ...runs, queued: [...runs.queued, make(v1.JobRun, { dueAtMs })] } }
  const current = { ...runs.current, skipped: runs.current.skipped + 1 }
  return { ...service, runs: { ...runs, current } }
}

function beginQueued(service: Service, nowMs: number): Service {
  const { runs } = service
  const [first, ...queued] = runs?.queued ?? []
  if (!runs || runs.current || !first) return service
  const job = { ...service, runs: { ...runs, queued } }
  const { dueAtMs } = first
  return dueAtMs === 0 ? beginRequestedRun(job, nowMs) : beginRun(job, { dueAtMs, nowMs })
}
