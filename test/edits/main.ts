// Deploys generated sequences of edits, and prints those that fail. @see docs/contributing/edits.md
import { randomBelow, systemRandom } from '../../runtime/random.ts'
import { readArguments } from '../support/script-arguments.ts'
import { describeSequence, reduce } from './report.ts'
import { runSequence } from './run.ts'
import { describeStep, generate } from './sequence.ts'

const USAGE = 'usage: npm run edits -- [--seed N] [--count N] [--steps N] [--brief]'

const { values: flags } = readArguments(USAGE, {
  options: {
    seed: { type: 'string', default: String(randomBelow(systemRandom, 1e9)) },
    count: { type: 'string', default: '1' },
    steps: { type: 'string', default: '6' },
    brief: { type: 'boolean' },
  },
})
const first = Number(flags.seed)
const verdicts: string[] = []
for (let seed = first; seed < first + Number(flags.count); seed++) {
  const results = await runSequence(generate(seed, Number(flags.steps)))
  verdicts.push(...results.map(({ verdict }) => verdict))
  const last = results.at(-1)
  if (!last?.faults.length) {
    process.stdout.write(`seed ${seed} passed\n`)
    continue
  }
  process.exitCode = 1
  const heading = `seed ${seed} failed in step ${results.length - 1} (${describeStep(last.step)})`
  process.stdout.write(`${[heading, ...last.faults].join('\n    ')}\n`)
  if (!flags.brief) process.stdout.write(describeSequence(await reduce(results)))
}
const counts = [...Map.groupBy(verdicts, each => each)].map(
  ([name, all]) => `${all.length} ${name}`,
)
process.stdout.write(`${verdicts.length} deploys: ${counts.join(', ')}\n`)
