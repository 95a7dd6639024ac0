// Goal: the simulator finds known bugs. Otherwise a passing simulation would say nothing about the
// library's correctness.
// Method: patch each bug into the library's source, one at a time. The simulator must find it
// within its budget of seeds, starting at 1. The seed that found it last time is tried first, so a
// search is needed only after the simulator changes. A patch fails unless it matches exactly once.
// sim.slow.test.ts runs the same seeds without injected bugs.
import { join } from 'node:path'
import t from 'tap'
import { bundle, runBundle } from '../sim/bundle.ts'
import { MISTAKES } from './mistakes.ts'

const PROCESSES = 2

// Use a long timeout, so that a busy machine does not fail the test.
t.setTimeout(3_600_000)
t.jobs = PROCESSES

t.test('there are enough injected bugs, and a patch that does not match fails', async t => {
  t.ok(MISTAKES.length >= 20, `${MISTAKES.length} mistakes`)
  t.equal(new Set(MISTAKES.map(m => m.name)).size, MISTAKES.length)
  const lost = { file: 'core/log.ts', from: 'no such text', to: '' }
  await t.rejects(
    bundle(join(t.testdir(), 'share.mjs'), [lost]),
    /0 places that read: no such text/,
  )
})

for (const { name, budget, found, edits } of MISTAKES)
  t.test(name, { timeout: 3_600_000, buffered: true }, async t => {
    const program = join(t.testdir(), 'share.mjs')
    await bundle(program, edits)
    const search = async (first: number, end: number) =>
      (await runBundle(program, { first, step: 1, end })).failure
    t.ok(found >= 1 && found <= budget, 'the seed that is tried first is one of the budget')
    const failure = (await search(found, found + 1)) ?? (await search(1, 1 + budget))
    t.ok(failure !== undefined, `found within ${budget} seeds`)
    t.comment(`seed ${failure?.seed} of ${budget}: ${failure?.text.slice(0, 160)}`)
    if (failure?.seed !== found) t.comment(`it is found by seed ${failure?.seed} now, not ${found}`)
  })
