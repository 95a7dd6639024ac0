import type { Test } from 'tap'
import { describeSequence } from './report.ts'
import { runSequence } from './run.ts'
import { generate } from './sequence.ts'

/** Adds a test for the sequence of each seed. */
export function testSeeds(t: Test, seeds: readonly number[], steps: number): void {
  for (const seed of seeds)
    void t.test(`npm run edits -- --seed ${seed} --steps ${steps}`, async t => {
      const results = await runSequence(generate(seed, steps))
      const faults = results.flatMap(each => each.faults)
      if (!t.same(faults, [])) t.comment(describeSequence(results))
    })
}
