// Goal: the simulation finds known mistakes, so that its silence about the cluster means something.
// Method: each mistake alone is planted into the program's text on its way into a bundle; the
// simulation must accuse it within its budget of seeds. The one that found it last is tried first,
// so that a search is needed only when the simulation has changed. An edit that does not match its
// text exactly once fails. Without mistakes the same seeds pass in cluster.test.ts.
// SIM_MISTAKE=text plants only those with the text in their name.
import { join } from 'node:path'
import t from 'tap'
import { bundle } from './bundle.ts'
import { MISTAKES } from './mistakes.ts'
import { runSeeds, seedRange } from './pool.ts'

const PROCESSES = 2
const STORM_MS = 8_000
const chosen = process.env['SIM_MISTAKE'] ?? ''
/** A crowded machine is no failure. */
const LIMIT_MS = 3_600_000

t.setTimeout(LIMIT_MS)
t.jobs = PROCESSES

t.test('there are enough mistakes, and an edit must match', async t => {
  t.ok(MISTAKES.length >= 15, `${MISTAKES.length} mistakes`)
  t.equal(new Set(MISTAKES.map(({ name }) => name)).size, MISTAKES.length)
  const lost = { file: 'manager/manager.ts', from: 'no such text', to: '' }
  await t.rejects(
    bundle(join(t.testdir(), 'share.mjs'), [lost]),
    /0 places that read: no such text/,
  )
})

for (const { name, budget, found, edits } of MISTAKES.filter(each => each.name.includes(chosen)))
  t.test(name, { timeout: LIMIT_MS, buffered: true }, async t => {
    const program = join(t.testdir(), 'share.mjs')
    await bundle(program, edits)
    const search = async (first: number, count: number) => {
      const runs = seedRange(first, count, STORM_MS)
      return (await runSeeds(program, runs, { jobs: 1, failuresMax: 1 })).failures[0]
    }
    t.ok(found >= 1 && found <= budget, 'the seed that is tried first is one of the budget')
    const failure = (await search(found, 1)) ?? (await search(1, budget))
    t.ok(failure, `found within ${budget} seeds`)
    t.notMatch(failure?.text, /^the worker process/, 'a check fails, not the program')
    t.comment(`seed ${failure?.seed} of ${budget}: ${failure?.text.slice(0, 160)}`)
    if (failure?.seed !== found) t.comment(`it is found by seed ${failure?.seed} now, not ${found}`)
  })
