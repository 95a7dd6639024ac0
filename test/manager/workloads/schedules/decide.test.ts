// Goal: each scheduled time produces exactly one run, even when leaders and clocks change.
// Method: call the decision function on a service as it would be stored.
import t from 'tap'
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { make } from '../../../../proto/codec.ts'
import {
  CatchUp,
  JobResult,
  Overlap,
  type Schedule,
  type Service,
  v1,
} from '../../../../proto/index.ts'
import { clampFutureTimes } from '../../../../manager/controller/past-times.ts'
import { decideTicks } from '../../../../manager/workloads/schedules/decide.ts'
import { recordRunEnd, runsWith } from '../../../../manager/workloads/schedules/runs.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aService } from '../../world.ts'

const MINUTE = 60_000
const DAY = 24 * 60 * MINUTE
const START = Date.parse('2026-12-01T00:00:00Z')

function aJob(schedule: Partial<Schedule>): Service {
  const service = aService('job', {
    replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
    schedule: make(v1.Schedule, schedule),
  } as never)
  const none = { jobStatus: null, runs: null }
  return service.spec ? { ...service, ...runsWith(none, null, service.spec, START) } : service
}

const finish = (job: Service, nowMs: number): Service =>
  recordRunEnd(job, { result: JobResult.RUN_COMPLETE }, nowMs)
const dueTimes = (job: Service): string[] =>
  [...(job.runs?.ended ?? []), ...(job.runs?.current ? [job.runs.current] : [])].map(
    ({ dueAtMs }) => new Date(dueAtMs).toISOString().slice(5, 19),
  )

t.test('@every keeps its interval after late decisions and missed runs', async t => {
  let job = aJob({ cron: '@every 1h30m' })
  for (const minutes of [89, 90.5, 200, 270.9, 359, 360])
    job = decideTicks(finish(job, START + minutes * MINUTE), START + minutes * MINUTE)
  t.same(dueTimes(job), ['12-01T01:30:00', '12-01T04:30:00', '12-01T06:00:00'])
})

t.test('a job does not run before its first scheduled time, and then runs once', async t => {
  const job = aJob({ cron: '0 3 * * *' })
  t.equal(job.runs?.current, null)
  const early = START + 3 * 60 * MINUTE - 1
  t.equal(decideTicks(job, early), job)
  const begun = decideTicks(job, early + 1)
  t.match(begun, { jobStatus: { iteration: 1 }, runs: { current: { iteration: 1 } } })
  t.equal(decideTicks(begun, early + 2), begun)
  const done = finish(begun, early + MINUTE)
  t.equal(decideTicks(done, early + MINUTE), done)
})

t.test('a run that is due during another run is skipped, queued or replaces it', async t => {
  const drive = (overlap: Overlap): Service => {
    const job = decideTicks(aJob({ cron: '* * * * *', overlap }), START + MINUTE)
    return decideTicks(decideTicks(job, START + 2 * MINUTE), START + 3 * MINUTE)
  }
  t.match(drive(Overlap.OVERLAP_SKIP).runs, {
    current: { iteration: 1, skipped: 2 },
    queued: { length: 0 },
  })
  const replaced = drive(Overlap.OVERLAP_REPLACE)
  t.match(replaced.runs, {
    current: { iteration: 3 },
    ended: [{ result: JobResult.RUN_REPLACED }, { iteration: 2 }],
  })
  let queued = drive(Overlap.OVERLAP_QUEUE)
  t.equal(queued.runs?.queued.length, 2)
  for (let run = 0; run < 3; run++)
    queued = decideTicks(finish(queued, START + 3 * MINUTE + 1), START + 3 * MINUTE + 2)
  t.same(dueTimes(queued), ['12-01T00:01:00', '12-01T00:02:00', '12-01T00:03:00'])
  t.equal(queued.runs?.current, null)
})

t.test('after a week without managers, at most the last missed run is started', async t => {
  const back = START + 7 * DAY + 12 * 60 * MINUTE
  const none = decideTicks(aJob({ cron: '0 3 * * *' }), back)
  t.same(dueTimes(none), [])
  t.equal(decideTicks(none, back + 1), none)
  const last = decideTicks(aJob({ cron: '0 3 * * *', catchUp: CatchUp.CATCH_UP_LAST }), back)
  t.same(dueTimes(last), ['12-08T03:00:00'])
  const frequent = aJob({ cron: '*/10 * * * * *', catchUp: CatchUp.CATCH_UP_LAST })
  t.equal(
    decideTicks(frequent, back).jobStatus?.iteration,
    1,
    'no catch-up run is added when a run is due now',
  )
})

t.test('an election that takes a few seconds delays a run but does not drop it', async t => {
  const job = aJob({ cron: '0 3 * * *' })
  const late = START + 3 * 60 * MINUTE + 30_000
  t.same(dueTimes(decideTicks(job, late)), ['12-01T03:00:00'])
})

t.test('setting the clock back neither repeats a run nor stops the schedule', async t => {
  const three = START + 3 * 60 * MINUTE
  const done = finish(decideTicks(aJob({ cron: '0 3 * * *' }), three), three)
  t.equal(decideTicks(done, three - 5 * MINUTE), done)
  t.equal(decideTicks(done, three), done)
  // If the clock was a year ahead, the timekeeper corrects the stored time.
  const ahead = decideTicks(done, three + 365 * DAY)
  const corrected = clampFutureTimes(finish(ahead, three + 365 * DAY), three + MINUTE)
  const next = decideTicks(corrected, three + DAY)
  t.equal(next.runs?.current?.dueAtMs, three + DAY)
})

t.test('a new schedule has no missed times, and other changes keep the runs', async t => {
  const job = decideTicks(aJob({ cron: '0 3 * * *' }), START + 3 * 60 * MINUTE)
  const { spec } = job
  assert(spec?.schedule)
  const nowMs = START + DAY / 2
  t.equal(runsWith(job, spec, { ...spec, drainWaitMs: 1 }, nowMs).runs, job.runs)
  const once = { ...spec, schedule: null }
  t.equal(runsWith(job, once, { ...once, priority: 1 }, nowMs).jobStatus, job.jobStatus)
  const changed = { ...spec, schedule: { ...spec.schedule, cron: '0 4 * * *' } }
  t.match(runsWith(job, spec, changed, nowMs).runs, {
    tickedAtMs: nowMs,
    current: { iteration: 1 },
  })
})

t.test('a nightly job runs exactly once per night for a year under changing leaders', async t => {
  const random = seededRandom(3)
  const nights = Array.from({ length: 365 }, (_, day) => halfPastTwo(day))
  let stored = aJob({ cron: '30 2 * * *', timeZone: 'Europe/Berlin' })
  const runs: number[] = []
  for (const dueAtMs of nights) {
    const before = stored
    // Simulate four leaders, each with a different clock. The last one may be half a minute late.
    for (const afterMs of [-10_000, 0, 4_000, 30_000]) {
      const next = decideTicks(stored, dueAtMs + afterMs + 5_000 * random.next())
      if (next.runs?.current) runs.push(next.runs.current.dueAtMs)
      stored = finish(next, dueAtMs + afterMs)
    }
    t.equal(stored.jobStatus?.iteration, (before.jobStatus?.iteration ?? 0) + 1)
  }
  t.same(runs, nights)
})

/**
 * Returns 2:30 Berlin time on the given day after START, or the end of the skipped hour when
 * daylight saving time begins.
 */
function halfPastTwo(day: number): number {
  const midnight = START + day * DAY
  const [march, october] = [Date.UTC(2027, 2, 28), Date.UTC(2027, 9, 31)]
  const minutes = midnight === march ? 60 : midnight > march && midnight <= october ? 30 : 90
  return midnight + minutes * MINUTE
}

t.test('each scheduled time has one run under leaders with different clocks', async () => {
  const steps = fc.array(
    fc.record({
      afterMs: fc.integer({ min: 0, max: 20_000 }),
      errorMs: fc.integer({ min: -5_000, max: 5_000 }),
      isStale: fc.boolean(),
      ends: fc.boolean(),
    }),
    { minLength: 10, maxLength: 30 },
  )
  await fc.assert(
    fc.property(steps, moves => {
      let stored = aJob({ cron: '*/5 * * * * *', overlap: Overlap.OVERLAP_QUEUE })
      let before = stored
      let nowMs = START
      const runs: number[] = []
      for (const { afterMs, errorMs, isStale, ends } of moves) {
        nowMs += afterMs
        const read = isStale ? before : stored
        const next = decideTicks(read, nowMs + errorMs)
        // The store rejects writes that are based on an outdated version.
        if (read === stored && next !== read) {
          before = stored
          stored = next
        }
        if (!ends) continue
        while (stored.runs?.current) {
          runs.push(stored.runs.current.dueAtMs)
          stored = decideTicks(finish(stored, nowMs), stored.runs.tickedAtMs)
        }
      }
      assert.deepEqual(
        runs,
        [...new Set(runs)].toSorted((a, b) => a - b),
      )
      // There must be a run for every scheduled time up to the most recent run, unless the queue
      // was full.
      const last = runs.at(-1)
      const queueFull = stored.runs?.ended.some(({ skipped }) => skipped > 0)
      if (last !== undefined && !queueFull && runs.length <= 20)
        assert.equal(runs.length, (last - START) / 5_000)
    }),
    { numRuns: 20 },
  )
})
