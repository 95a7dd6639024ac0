// Goal: every test file runs in exactly one tier, and a run says which tiers it left out.
// Method: compare the runner's file list with the repository's files, and check the rules with
// fictitious file names.
import t from 'tap'
import { repositoryFiles } from '../support/repository-files.ts'
import { readProfiles } from './durations.ts'
import { planJobs } from './plan.ts'
import { omittedTiers } from './report.ts'
import { findTestFiles, selectFiles, TIER_NAMES, tierOf } from './tiers.ts'

t.test('the tiers together run each test file of the repository once', async t => {
  const files = findTestFiles()
  const jobs = TIER_NAMES.flatMap(tier => planJobs(readProfiles(selectFiles(files, [tier], []))))
  t.strictSame(
    jobs.flatMap(job => job.files).toSorted(),
    repositoryFiles().filter(file => file.includes('.test.')),
  )
})

t.test('the path of a file determines its tier', async t => {
  for (const [file, tier] of Object.entries({
    'test/manager/new.test.ts': 'unit',
    'test/sim/new.test.ts': 'unit',
    'packages/raft-ts/test/new.test.ts': 'unit',
    'test/e2e/docker/new.test.ts': 'e2e',
    'test/agent/new.e2e.test.ts': 'e2e',
    'test/e2e/new.slow.test.ts': 'slow',
    'test/sim/new.slow.test.ts': 'slow',
    'test/e2e/new.release.test.ts': 'release',
    'test/manager/release.test.ts': 'unit',
  }))
    t.equal(tierOf(file), tier, file)
})

t.test('the omitted tiers are listed with their commands', async t => {
  t.strictSame(
    omittedTiers(['unit']).map(line => line.split(' (')[0]),
    ['Not run: npm run test:e2e', 'Not run: npm run test:slow', 'Not run: npm run test:release'],
  )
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
