// Deploys the successive versions of Compose files on three simulated nodes, and compares each
// result with a fresh deploy of the same version. @see docs/contributing/histories.md
import { appendFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { readArguments } from '../support/script-arguments.ts'
import { readHistories } from './corpus.ts'
import { replay } from './replay.ts'
import { describeTransition, Summary } from './report.ts'

const USAGE = 'usage: npm run histories -- [--remote] [--only REGEX] [--json FILE] [--verbose] DIR…'

const { values: flags, positionals } = readArguments(USAGE, {
  allowPositionals: true,
  options: {
    remote: { type: 'boolean' },
    only: { type: 'string' },
    json: { type: 'string' },
    verbose: { type: 'boolean', short: 'v' },
  },
})
// npm runs scripts in the repository root, so use INIT_CWD to get the user's working directory.
const cwd = process.env['INIT_CWD'] ?? '.'
const json = flags.json && resolve(cwd, flags.json)
const only = flags.only ? new RegExp(flags.only) : undefined

if (json) writeFileSync(json, '')
const summary = new Summary()
for (const history of positionals.flatMap(path => readHistories(resolve(cwd, path)))) {
  for await (const transition of replay(history, { isRemote: flags.remote === true, only })) {
    summary.add(transition)
    process.stdout.write(describeTransition(transition, flags.verbose === true))
    if (json) appendFileSync(json, `${JSON.stringify(transition)}\n`)
  }
}
process.stdout.write(summary.describe())
process.exitCode = summary.hasPassed ? 0 : 1
