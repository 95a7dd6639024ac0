// Goal: verify that the simulation detects known bugs, so that a passing run is meaningful.
// Method: inject each bug separately into the source code while bundling it. In the bug's scenario,
// a checker must report the expected failure. Without the bug, the scenario must pass with the same
// seed. SIM_MISTAKE=text injects only the bugs whose names contain the text. SIM_SEEDS=n runs n
// seeds per bug, starting at SIM_FIRST, and prints how many seeds detect it.
import { join } from 'node:path'
import t from 'tap'
import { bundle } from './bundle.ts'
import { MISTAKES } from './mistakes.ts'
import { runSeeds } from './pool.ts'
import type { SeedRun } from './share.ts'

const PROCESSES = 2
/**
 * Number of seeds to try. Nearly every seed detects the bug, so additional seeds are tried only if
 * the first does not.
 */
const ATTEMPTS = 4
const chosen = process.env['SIM_MISTAKE'] ?? ''
const isMeasuring = process.env['SIM_SEEDS'] !== undefined
const first = Number(process.env['SIM_FIRST'] ?? 1)
const count = Number(process.env['SIM_SEEDS'] ?? ATTEMPTS)
/** The timeout is generous so that a busy machine does not fail the test. */
const LIMIT_MS = 3_600_000

t.setTimeout(LIMIT_MS)

/** The runs that had a bug injected, keyed by scenario and seed. */
const runs = new Map<string, SeedRun>()

t.test('detects each injected bug', { timeout: LIMIT_MS }, async t => {
  t.jobs = PROCESSES
  t.equal(new Set(MISTAKES.map(({ name }) => name)).size, MISTAKES.length, 'names are unique')
  const mistakes = MISTAKES.filter(({ name }) => name.includes(chosen))
  for (const { name, scenario, reports, edits } of mistakes)
    t.test(name, { timeout: LIMIT_MS, buffered: true }, async t => {
      const program = join(t.testdir(), 'share.mjs')
      await bundle(program, edits)
      let found = 0
      for (let seed = first; seed < first + count && (isMeasuring || found === 0); seed++) {
        const run = { seed, scenario }
        runs.set(`${scenario} ${seed}`, run)
        const [failure] = (await runSeeds(program, [run], { jobs: 1, failuresMax: 1 })).failures
        t.comment(`${scenario}, seed ${seed}: ${failure?.text.slice(0, 200) ?? 'no failure'}`)
        if (failure && reports.test(failure.text)) found += 1
      }
      t.ok(found > 0, `${found} seeds report ${reports}`)
    })
})

t.test('passes the same runs when no bug is injected', { timeout: LIMIT_MS }, async t => {
  const program = join(t.testdir(), 'share.mjs')
  await bundle(program)
  const { totals, failures } = await runSeeds(program, runs.values(), { jobs: PROCESSES })
  for (const { scenario, seed, text } of failures)
    t.fail(`${text}\nreplay it with: npm run sim -- --scenario ${scenario} --seed ${seed}`)
  t.ok((totals['seeds'] ?? 0) > 0, `${totals['seeds']} runs pass`)
})
