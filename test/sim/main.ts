// `npm run sim` runs the simulation of the cluster or of raft-ts. @see docs/design/simulation.md
import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { main as raft } from '../../packages/raft-ts/test/sim/main.ts'
import { readArguments } from '../support/script-arguments.ts'
import { withBundle } from './bundle.ts'
import { runSeeds, runYearIn, seedRange } from './pool.ts'
import { type Report, type RunOptions, STORM_MS, runSeed } from './run.ts'
import { SCENARIOS, type ScenarioName } from './scenarios.ts'

const USAGE = `usage: npm run sim -- [--seeds N] [--from S] [--jobs N] [--seed S] [--storm MS] [--small-specs]
                      [--room cluster|raft [--without FAULT,...]]
       npm run sim -- --scenario NAME [--seeds N] [--from S] [--jobs N] [--seed S]
       npm run sim -- --year [--seed S]`
/**
 * The range from which a random first seed is chosen. It lies above the seeds that tests and users
 * typically choose, and fits in 32 bits.
 */
const RANDOM_FROM = [1_000_000, 2_000_000_000] as const
const PROGRESS_SEEDS = 50

const { values } = readArguments(USAGE, {
  options: {
    seeds: { type: 'string', default: '100' },
    from: { type: 'string', default: String(randomInt(...RANDOM_FROM)) },
    jobs: { type: 'string', default: String(availableParallelism()) },
    seed: { type: 'string' },
    storm: { type: 'string', default: String(STORM_MS) },
    'small-specs': { type: 'boolean', default: false },
    scenario: { type: 'string' },
    room: { type: 'string', default: 'cluster' },
    year: { type: 'boolean', default: false },
    without: { type: 'string' },
  },
})

process.exitCode = await main()
process.exit()

async function main(): Promise<number> {
  const problem = usageError()
  if (problem !== undefined) {
    process.stderr.write(`${problem}\n`)
    return 2
  }
  if (values.room === 'raft') return raft(values)
  if (values.year) return year(Number(values.seed ?? values.from))
  const scenario = values.scenario as ScenarioName | undefined
  const options = { stormMs: Number(values.storm), scenario, smallSpecs: values['small-specs'] }
  if (values.seed !== undefined) return replay(Number(values.seed), options)
  return search(Number(values.from), Number(values.seeds), options)
}

function usageError(): string | undefined {
  if (values.room !== 'cluster' && values.room !== 'raft') return '--room must be cluster or raft'
  if (values.year && values.room === 'raft') return '--year is not available with --room raft'
  if (values.scenario !== undefined && (values.year || values.room === 'raft'))
    return '--scenario is not available with --year or --room raft'
  if (values.scenario !== undefined && !Object.hasOwn(SCENARIOS, values.scenario))
    return `--scenario must be one of ${Object.keys(SCENARIOS).join(', ')}`
  for (const name of ['seeds', 'from', 'jobs', 'seed', 'storm'] as const) {
    const least = name === 'seeds' || name === 'jobs' ? 1 : 0
    const value = values[name]
    if (value !== undefined && !(/^\d+$/.test(value) && Number(value) >= least))
      return `--${name} must be an integer of at least ${least}, not "${value}"`
  }
  return undefined
}

async function search(from: number, count: number, options: RunOptions): Promise<number> {
  const storm = options.stormMs === STORM_MS ? '' : ` --storm ${options.stormMs}`
  const small = options.smallSpecs ? ' --small-specs' : ''
  const flags = options.scenario ? ` --scenario ${options.scenario}` : storm + small
  say(`seeds ${from} to ${from + count - 1}`)
  say(`repeat with: npm run sim -- --from ${from} --seeds ${count}${flags}`)
  const startMs = performance.now()
  const elapsed = (): string => `${((performance.now() - startMs) / 1000).toFixed(0)} s`
  let finished = 0
  const { totals, failures } = await withBundle(program =>
    runSeeds(program, seedRange(from, count, options), {
      jobs: Number(values.jobs),
      onResult: ({ seed }, { failure }) => {
        if (failure !== undefined) say(`seed ${seed} FAILED: ${failure}`)
        finished += 1
        if (finished % PROGRESS_SEEDS === 0) say(`${finished} of ${count} seeds in ${elapsed()}`)
      },
    }),
  )
  const minutes = ((totals['virtual seconds'] ?? 0) / 60).toFixed(1)
  say(
    `${count} seeds from ${from}: ${totals['seeds']} passed, ${failures.length} failed; ${minutes} virtual minutes in ${elapsed()}`,
  )
  if (options.scenario) say(`in the seeds that passed: ${JSON.stringify(totals)}`)
  if (failures.length === 0) return 0
  say(`failed seeds: ${failures.map(({ seed }) => seed).join(' ')}`)
  say(`replay one with a trace: npm run sim -- --seed ${failures[0]?.seed}${flags}`)
  return 1
}

async function year(seed: number): Promise<number> {
  say(`a year with seed ${seed}; repeat with: npm run sim -- --year --seed ${seed}`)
  const { counts, failure, table = [] } = await withBundle(program => runYearIn(program, seed))
  for (const line of table) say(line)
  say(failure === undefined ? `passed: ${JSON.stringify(counts)}` : `FAILED:\n${failure}`)
  return failure === undefined ? 0 : 1
}

/** Runs a seed twice: once with a trace, and again to verify that the run is deterministic. */
async function replay(seed: number, options: RunOptions): Promise<number> {
  try {
    const report: Report = await runSeed(seed, { ...options, trace: say })
    const again = await runSeed(seed, options)
    say(JSON.stringify(report))
    if (again.fingerprint === report.fingerprint) return 0
    say(`seed ${seed} is not deterministic: ${report.fingerprint} and ${again.fingerprint}`)
  } catch (error) {
    say(`seed ${seed} FAILED: ${(error as Error).stack ?? String(error)}`)
  }
  return 1
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
