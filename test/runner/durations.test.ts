// Goal: the tiers that CI runs fit their time budgets, and a recording keeps the table usable.
// Method: add up and schedule the recorded durations for two cores. No clock is involved.
import { join } from 'node:path'
import t from 'tap'
import { readDurations, readProfiles, recordDurations } from './durations.ts'
import { estimateSeconds, planJobs } from './plan.ts'
import { findTestFiles, selectFiles, TIERS } from './tiers.ts'

const CORES = 2
const BUDGETS = [
  // `setupSeconds` is for installing, building and static checks on a fresh machine.
  { tier: 'unit', seconds: 5 * 60, setupSeconds: 70, unrecordedMax: 30 },
  { tier: 'e2e', seconds: 25 * 60, setupSeconds: 240, unrecordedMax: 0 },
] as const

for (const { tier, seconds, setupSeconds, unrecordedMax } of BUDGETS)
  t.test(`${TIERS[tier].command} fits into ${seconds / 60} minutes`, async t => {
    const files = selectFiles(findTestFiles(), [tier], [])
    const durations = readDurations()
    const unrecorded = files.filter(file => !durations.has(file))
    t.ok(unrecorded.length <= unrecordedMax, 'the durations are recorded', {
      remedy: `${TIERS[tier].command} -- --record ${unrecorded.join(' ')}`,
    })
    const profiles = readProfiles(files)
    const sums = {
      'the schedule': estimateSeconds(planJobs(profiles), { cores: CORES, jobs: Infinity }),
      'CPU time per core': profiles.reduce((sum, file) => sum + file.cpuSeconds, 0) / CORES,
    }
    const limit = seconds - setupSeconds
    for (const [name, sum] of Object.entries(sums))
      t.ok(sum <= limit, `${name}: ${Math.round(sum)} s of ${limit} s`, {
        remedy: 'make tests faster, or move a file to the slow tier',
      })
  })

t.test('a recording updates only files that passed, and drops deleted files', async t => {
  const rows = ['header', 'a\t1\t1', 'deleted\t2\t2', 'failed\t3\t3', 'other\t4\t4']
  const table = join(t.testdir({ table: rows.join('\r\n') }), 'table')
  const result = { passed: 1, failures: [], durationMs: 7_240, cpuSeconds: 0.5, log: '' }
  const failed = { ...result, file: 'failed', failures: [{ path: [], details: [] }] }
  recordDurations([{ ...result, file: 'a' }, failed], ['a', 'failed', 'new', 'other'], table)
  t.strictSame(Object.fromEntries(readDurations(table)), {
    a: { seconds: 7.2, cpuSeconds: 0.5 },
    failed: { seconds: 3, cpuSeconds: 3 },
    other: { seconds: 4, cpuSeconds: 4 },
  })
})

t.test('a merge conflict in the table is reported', async t => {
  const table = join(t.testdir({ table: 'header\n=======\n' }), 'table')
  t.throws(() => readDurations(table), /has an invalid row: =======/)
})

t.test('a comment makes a file run alone', async t => {
  const profiles = readProfiles(['test/e2e/failure.test.ts', 'test/e2e/service.test.ts'])
  t.strictSame(
    profiles.map(profile => profile.runsAlone),
    [true, false],
  )
})
