// npm run compare -- FILE[,OVERRIDE…]…
// npm run compare -- --seeds N [--from S] [--no-reduce]
// Reads compose files as Skein does and as Docker Compose does, and prints where they differ.
// @see docs/contributing/add-a-compose-key.md
import { randomInt } from 'node:crypto'
import { existsSync, mkdtempSync, rmdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { messageOf } from '../../runtime/errors.ts'
import { composeProgram } from '../lab/engine-build.ts'
import { type Comparison, differences, isFailure } from './differences.ts'
import { compareSeed } from './seeds.ts'

const USAGE = 'usage: npm run compare -- FILE[,OVERRIDE…]… | --seeds N [--from S] [--no-reduce]'
/**
 * Range for the randomly chosen first seed. It is above the seeds that the tests use, and fits in
 * 32 bits.
 */
const RANDOM_FROM = [1_000_000, 2_000_000_000] as const

interface Options {
  readonly projects: readonly (readonly string[])[]
  readonly seeds: number
  readonly from: number
  readonly reduce: boolean
}

const counts = { same: 0, different: 0, rejected: 0, unsupported: 0, invalid: 0 }
process.exitCode = await main()

async function main(): Promise<number> {
  let options: Options
  try {
    options = readOptions()
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n${USAGE}\n`)
    return 2
  }
  const program = await composeProgram(say)
  for (const files of options.projects)
    report(files.join(), await differences(program, { files, env: process.env }))
  if (options.seeds > 0) await compareSeeds(program, options)
  say(
    `${counts.same} same, ${counts.different} different, ${counts.rejected} rejected by Skein only, ${counts.unsupported} rejected by Skein on purpose, ${counts.invalid} rejected by Compose`,
  )
  return counts.different + counts.rejected === 0 ? 0 : 1
}

/** @throws Error if the arguments are invalid */
function readOptions(): Options {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seeds: { type: 'string', default: '0' },
      from: { type: 'string', default: String(randomInt(...RANDOM_FROM)) },
      'no-reduce': { type: 'boolean', default: false },
    },
  })
  for (const name of ['seeds', 'from'] as const)
    if (!/^\d{1,10}$/.test(values[name]))
      throw new Error(`--${name} must be a whole number, not "${values[name]}"`)
  // npm runs scripts in the repository root, so use INIT_CWD to get the user's working directory.
  const cwd = process.env['INIT_CWD'] ?? '.'
  const projects = positionals.map(each => each.split(',').map(file => resolve(cwd, file)))
  const missing = projects.flat().find(file => !existsSync(file))
  if (missing !== undefined) throw new Error(`${missing} does not exist`)
  const [seeds, from] = [Number(values.seeds), Number(values.from)]
  if (projects.length + seeds === 0) throw new Error('nothing to compare')
  return { projects, seeds, from, reduce: !values['no-reduce'] }
}

async function compareSeeds(program: string, { seeds, from, reduce }: Options): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'skein-compare-'))
  say(`seeds ${from} to ${from + seeds - 1}`)
  let isKept = false
  for (let seed = from; seed < from + seeds; seed++) {
    const comparison = await compareSeed(program, seed, { root, reduce })
    report(`seed ${seed}`, comparison)
    isKept ||= isFailure(comparison)
  }
  if (!isKept) rmdirSync(root)
}

function report(title: string, { verdict, lines }: Comparison): void {
  counts[verdict]++
  if (lines.length > 0) say([`${title}: ${verdict}`, ...lines].join('\n  '))
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
