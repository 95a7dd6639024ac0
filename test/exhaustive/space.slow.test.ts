// Goal: replacing a task is safe, and ends converged or with a reason that the user can see.
// Method: run the real control loops with model agents for every service shape, cause and fault of
// the successor, and again with each further event at each step.
import t from 'tap'
import { SHAPES } from './shapes.ts'
import { baseCases, explore, violationLines } from './space.ts'

const TIMEOUT_MS = 1_800_000
t.setTimeout(TIMEOUT_MS)

for (const shape of Object.keys(SHAPES))
  t.test(shape, { timeout: TIMEOUT_MS }, async t => {
    const violations: string[] = []
    let cases = 0
    for await (const result of explore(baseCases().filter(name => name.startsWith(`${shape}/`)))) {
      cases++
      violations.push(...violationLines(result))
    }
    t.ok(cases > 100, `${cases} cases`)
    t.strictSame(violations.slice(0, 10), [], `${violations.length} violations`)
  })
