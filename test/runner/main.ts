// The test runner:
//   main.ts --tier unit|e2e|slow|release… [--lint] [--no-setup] [--continue] [--record] [PATH…]
// The last line is "N passed, N failed". @see docs/contributing/testing.md
import { availableParallelism } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { messageOf } from '../lab/errors.ts'
import { isBuildCurrent, runScript } from './build.ts'
import { CpuMeter } from './cpu-meter.ts'
import { readProfiles, recordDurations } from './durations.ts'
import type { FileResult } from './job.ts'
import { estimateSeconds, planJobs } from './plan.ts'
import { BUILD_DIR, runJobs } from './pool.ts'
import { inspectMachine, requirePrerequisites } from './prerequisites.ts'
import { RunProgress } from './progress.ts'
import { announce, omittedTiers, print, printResult, summarize } from './report.ts'
import { installFor } from './setup.ts'
import { findTestFiles, ROOT, selectFiles, type Tier, TIER_NAMES } from './tiers.ts'

async function main(results: FileResult[], notes: string[]): Promise<void> {
  const { values, positionals } = parseArgs({
    options: {
      tier: { type: 'string', multiple: true, default: [] },
      lint: { type: 'boolean' },
      'no-setup': { type: 'boolean' },
      continue: { type: 'boolean' },
      record: { type: 'boolean' },
    },
    allowPositionals: true,
  })
  const limits = { cores: availableParallelism(), jobs: jobLimit(process.env['SKEIN_TEST_JOBS']) }
  const tiers = values.tier.map(parseTier)
  const filters = positionals.map(path => relative(ROOT, resolve(ROOT, path)))
  const selected = selectFiles(findTestFiles(), tiers, filters)
  if (selected.length === 0) throw new Error('no test files selected: pass --tier or a file')

  const progress = new RunProgress(join(BUILD_DIR, 'passed'))
  if (!values.continue) progress.reset(selected)
  const files = progress.remaining(selected)
  if (values.continue)
    notes.push(`Not run: ${selected.length - files.length} files that have already passed`)
  if (filters.length === 0) notes.push(...omittedTiers(tiers))
  if (!values['no-setup']) await setUp(files, values.lint === true && filters.length === 0)

  const jobs = planJobs(readProfiles(files))
  announce(`${files.length} test files, about ${Math.ceil(estimateSeconds(jobs, limits) / 60)} min`)
  const meter = values.record ? new CpuMeter() : undefined
  const onResult = (result: FileResult): void => {
    results.push(result)
    progress.add(result)
    printResult(result)
  }
  try {
    await runJobs(jobs, limits, { meter, onResult })
  } finally {
    meter?.stop()
    if (values.record) recordDurations(results, findTestFiles())
  }
}

async function setUp(files: readonly string[], lint: boolean): Promise<void> {
  requirePrerequisites(files, inspectMachine())
  if (!isBuildCurrent()) {
    announce('build')
    runScript('build')
  }
  if (lint) {
    announce('types, lint and format')
    runScript('lint')
  }
  await installFor(files, print)
}

function parseTier(name: string): Tier {
  const tier = TIER_NAMES.find(each => each === name)
  if (tier === undefined)
    throw new Error(`unknown tier "${name}" (valid tiers: ${TIER_NAMES.join(', ')})`)
  return tier
}

function jobLimit(text: string | undefined): number {
  if (!text) return Number.POSITIVE_INFINITY
  if (!/^[1-9]\d*$/.test(text))
    throw new Error(`SKEIN_TEST_JOBS must be a positive integer, not "${text}"`)
  return Number(text)
}

const results: FileResult[] = []
const notes: string[] = []
const error = await main(results, notes).then(() => undefined, messageOf)
// Jobs killed by an interrupt report their results late, so print the summary just before exiting.
process.once('beforeExit', () => summarize(results, notes, error))
