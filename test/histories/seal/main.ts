// Clones Compose projects on three simulated nodes, and checks that no copy shares anything with
// its source. @see docs/contributing/histories.md#sealed-copies
import { relative, resolve } from 'node:path'
import { readArguments } from '../../support/script-arguments.ts'
import { runTrial, TRIAL_FAILURES, TRIAL_VERDICTS } from './trial.ts'

const USAGE = 'usage: npm run clones -- [--verbose] REPOSITORY/FILE[,REPOSITORY/OVERRIDE…]…'

const { values: flags, positionals } = readArguments(USAGE, {
  allowPositionals: true,
  options: { verbose: { type: 'boolean', short: 'v' } },
})
// npm runs scripts in the repository root, so use INIT_CWD to get the user's working directory.
const cwd = process.env['INIT_CWD'] ?? '.'
const counts = new Map(TRIAL_VERDICTS.map(verdict => [verdict, 0]))
for (const path of positionals) {
  const [repository = ''] = path.split('/')
  const files = path.split(',').map(file => relative(repository, file))
  const { verdict, why } = await runTrial(resolve(cwd, repository), ...files)
  counts.set(verdict, (counts.get(verdict) ?? 0) + 1)
  const isFailure = TRIAL_FAILURES.some(each => each === verdict)
  if (isFailure) process.exitCode = 1
  if (isFailure || flags.verbose)
    process.stdout.write(`${[`${path}: ${verdict}`, ...why].join('\n  ')}\n`)
}
process.stdout.write(`${[...counts].map(([verdict, count]) => `${count} ${verdict}`).join(', ')}\n`)
