// The test runner: main.ts --tier unit|main|slow|release… [--lint] [--no-setup] [PATH…]
// The last line is "N passed, N failed". @see docs/contributing/testing.md
import { setMaxListeners } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { messageOf } from '../lab/errors.ts'
import { bundleJobs } from './bundle.ts'
import { type FileResult, runJob } from './job.ts'
import { type Job, nextJob, planJobs } from './plan.ts'
import { installFor, isBuildCurrent, runScript } from './setup.ts'
import { findTestFiles, ROOT, selectFiles, type Tier } from './tiers.ts'

const BUILD_DIR = join(ROOT, '.build')
const SLOWEST_SHOWN = 8
const RECAP_CHARACTERS = 600

const print = (line: string): void => console.log(line)
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
const announce = (step: string): void => print(`== ${step} (after ${seconds(performance.now())})`)

async function main(results: FileResult[]): Promise<void> {
  const { values, positionals } = parseArgs({
    options: {
      tier: { type: 'string', multiple: true, default: [] },
      lint: { type: 'boolean' },
      'no-setup': { type: 'boolean' },
    },
    allowPositionals: true,
  })
  const limit = jobLimit(process.env['SKEIN_TEST_JOBS'])
  const filters = positionals.map(path => relative(ROOT, resolve(ROOT, path)))
  const files = selectFiles(findTestFiles(), values.tier as Tier[], filters)
  if (files.length === 0)
    throw new Error('no test files selected: pass --tier unit, main, slow or release')
  if (!values['no-setup']) {
    if (!isBuildCurrent()) {
      announce('build')
      runScript('build')
    }
    if (values.lint && filters.length === 0) {
      announce('types, lint and format')
      runScript('lint')
    }
    await installFor(files, print)
  }
  announce(`${files.length} test files`)
  await runJobs(planJobs(files), limit, result => {
    results.push(result)
    const status = result.failures.length > 0 ? 'FAIL' : 'ok  '
    print(`${status} ${seconds(result.durationMs).padStart(8)}  ${result.file}`)
  })
}

function jobLimit(text: string | undefined): number {
  if (!text) return Number.POSITIVE_INFINITY
  if (!/^[1-9]\d*$/.test(text))
    throw new Error(`SKEIN_TEST_JOBS must be a positive integer, not "${text}"`)
  return Number(text)
}

async function runJobs(
  jobs: readonly Job[],
  limit: number,
  onResult: (result: FileResult) => void,
): Promise<void> {
  mkdirSync(BUILD_DIR, { recursive: true })
  // Each run has its own bundles, so that several runs can share a checkout.
  const dir = mkdtempSync(join(BUILD_DIR, 'run-'))
  // Saves a third of the CPU time of every `skein` command. Node 20 ignores it.
  process.env['NODE_COMPILE_CACHE'] ??= join(dir, 'compiled')
  const abort = new AbortController()
  const { signal } = abort
  setMaxListeners(0, signal)
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.once(name, () => abort.abort(new Error(`interrupted by ${name}`)))
  try {
    const programs = await bundleJobs(jobs, dir)
    const logDir = join(BUILD_DIR, 'logs')
    const waiting = new Set(jobs)
    const running = new Map<Job, Promise<Job>>()
    while (waiting.size + running.size > 0) {
      signal.throwIfAborted()
      const job = nextJob([...waiting], [...running.keys()], limit)
      if (job === undefined) {
        running.delete(await Promise.race(running.values()))
        continue
      }
      waiting.delete(job)
      const finished = runJob(job, { args: programs.get(job) ?? [], logDir, signal, onResult })
      running.set(
        job,
        finished.then(() => job),
      )
    }
  } finally {
    abort.abort()
    rmSync(dir, { recursive: true, force: true })
  }
}

function summarize(results: readonly FileResult[], error: string | undefined): void {
  if (results.length > SLOWEST_SHOWN) {
    announce('slowest files')
    const slowest = results.toSorted((a, b) => b.durationMs - a.durationMs)
    for (const { durationMs, file } of slowest.slice(0, SLOWEST_SHOWN))
      print(`     ${seconds(durationMs).padStart(8)}  ${file}`)
  }
  for (const { file, failures, log } of results) {
    for (const { path, details } of failures)
      print(['', `FAILED ${[file, ...path].join(' > ')}`, ...details].join('\n'))
    if (failures.length > 0) print(`  log: ${relative(ROOT, log)}`)
  }
  recap(results)
  if (error !== undefined) print(`\nFAILED ${error}`)
  const passed = results.reduce((sum, result) => sum + result.passed, 0)
  const failed = results.flatMap(result => result.failures).length + (error === undefined ? 0 : 1)
  print(`\n${passed} passed, ${failed} failed`)
  process.exitCode = failed === 0 ? 0 : 1
}

/** Repeats the first failure of each file briefly, for readers who see only the end of a log. */
function recap(results: readonly FileResult[]): void {
  const lines = results.flatMap(({ file, failures: [first] }) =>
    first ? [file, ...first.path, first.details.join(' ')].join(' > ').replace(/\s+/g, ' ') : [],
  )
  if (lines.length > 0) announce('failed files')
  for (const line of lines) print(line.slice(0, RECAP_CHARACTERS))
}

const results: FileResult[] = []
const error = await main(results).then(() => undefined, messageOf)
// Jobs killed by an interrupt report their results late, so print the summary just before exiting.
process.once('beforeExit', () => summarize(results, error))
