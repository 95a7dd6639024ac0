// Goal: every test file runs in exactly one tier, and concurrency never exceeds the planned limit.
// Method: compare the runner's file list with the files tracked by git, and check the rules with
// fictitious file names.
import { execFileSync } from 'node:child_process'
import t from 'tap'
import { type Job, nextJob, planJobs } from './plan.ts'
import {
  findTestFiles,
  MAIN_SCENARIOS,
  RELEASE_SCENARIOS,
  ROOT,
  selectFiles,
  tierOf,
} from './tiers.ts'

const files = findTestFiles()

t.test('the tiers partition all test files', async t => {
  const tracked = execFileSync('git', ['ls-files', '*.test.*'], { cwd: ROOT, encoding: 'utf8' })
  const overlooked = tracked.split('\n').filter(file => file !== '' && !files.includes(file))
  t.strictSame(overlooked, [], 'the runner finds every file that git tracks')
  const planned = [['unit', 'main'] as const, ['slow'] as const, ['release'] as const].flatMap(
    tiers => planJobs(selectFiles(files, tiers, [])).flatMap(job => job.files),
  )
  t.strictSame(planned.toSorted(), files, 'the test commands together run each file once')
  for (const file of [...MAIN_SCENARIOS, ...RELEASE_SCENARIOS])
    t.ok(files.includes(file), `${file} exists`)
})

t.test('the path of a file determines its tier', async t => {
  for (const [file, tier] of Object.entries({
    'test/manager/new.test.ts': 'unit',
    'test/tidy/new.test.ts': 'unit',
    'packages/raft-ts/test/node.test.ts': 'unit',
    'test/sim/cluster.test.ts': 'main',
    'packages/raft-ts/test/sim/sim.test.ts': 'main',
    'test/e2e/failure.test.ts': 'main',
    'test/e2e/new.test.ts': 'slow',
    'test/e2e/hosts.test.ts': 'release',
    'test/e2e/docker/failure.test.ts': 'slow',
    'test/manager/new.slow.test.ts': 'slow',
    'test/sim/new.slow.test.ts': 'slow',
    'test/sim/planted.test.ts': 'slow',
    'packages/raft-ts/test/planted/planted.test.ts': 'slow',
  }))
    t.equal(tierOf(file), tier, file)
})

t.test(
  'a directory selects only the files in the tier, while a file is selected regardless of its tier',
  async t => {
    const all = ['test/a/x.slow.test.ts', 'test/a/x.test.ts', 'test/ab/y.test.ts']
    t.strictSame(selectFiles(all, ['unit'], ['test/a']), ['test/a/x.test.ts'])
    t.strictSame(selectFiles(all, ['unit'], ['test/a', 'test/a/x.test.ts']), ['test/a/x.test.ts'])
    t.strictSame(selectFiles(all, ['slow'], ['test/ab/y.test.ts']), ['test/ab/y.test.ts'])
    t.throws(() => selectFiles(all, ['slow'], ['test/ab']), /test\/ab is not a test file or a/)
    t.throws(() => selectFiles(all, ['unit'], ['test/a', 'test/typo']), /test\/typo is not/)
  },
)

/** Returns the test files that the runner would start concurrently on an idle machine. */
function startedTogether(names: readonly string[], limit = Number.POSITIVE_INFINITY): string[] {
  const jobs = planJobs(names.map(name => `test/${name}.test.ts`))
  const running: Job[] = []
  for (;;) {
    const waiting = jobs.filter(job => !running.includes(job))
    const job = nextJob(waiting, running, limit)
    if (job === undefined)
      return running.flatMap(({ files }) => files.map(file => file.slice(5, -8)))
    running.push(job)
  }
}

t.test('jobs share the machine according to their weight', async t => {
  const light = ['e2e/a', 'e2e/b', 'e2e/c', 'e2e/d']
  t.strictSame(startedTogether(light), ['e2e/a', 'e2e/b', 'e2e/c'])
  t.strictSame(startedTogether([...light, 'e2e/soak']), ['e2e/soak', 'e2e/a'])
  t.strictSame(startedTogether([...light, 'e2e/failure']), ['e2e/failure'])
  t.strictSame(
    startedTogether(['e2e/a', 'e2e/failure', 'cli/a']),
    ['cli/a'],
    'a job does not start ahead of an earlier queued job',
  )
  const simulations = ['sim/a', 'sim/b', 'sim/c']
  t.strictSame(startedTogether(['e2e/failure', ...simulations]), ['e2e/failure', 'sim/a', 'sim/b'])
  t.strictSame(startedTogether([...light, 'e2e/production', 'sim/year.slow']), [
    'e2e/production',
    'sim/year.slow',
  ])
})

t.test('the concurrency limit applies to all jobs', async t => {
  t.strictSame(startedTogether(['e2e/a', 'e2e/b', 'sim/a'], 1), ['e2e/a'])
  t.strictSame(startedTogether(['e2e/a', 'e2e/b', 'e2e/c', 'sim/a'], 2), ['e2e/a', 'e2e/b'])
  t.strictSame(startedTogether(['sim/a', 'sim/b'], 1), ['sim/a'])
})
