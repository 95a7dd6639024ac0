// Prints the progress and the summary of a run.
import { relative } from 'node:path'
import type { FileResult } from './job.ts'
import { ROOT, type Tier, TIER_NAMES, TIERS } from './tiers.ts'

const SLOWEST_SHOWN = 8
const RECAP_CHARACTERS = 600

export const print = (line: string): void => console.log(line)
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
export const announce = (step: string): void =>
  print(`== ${step} (after ${seconds(performance.now())})`)

export function printResult({ failures, durationMs, file }: FileResult): void {
  const [first] = failures
  print(`${first ? 'FAIL' : 'ok  '} ${seconds(durationMs).padStart(8)}  ${file}`)
  if (first) print(`                 ${inOneLine([...first.path, first.details.join(' ')])}`)
}

function inOneLine(parts: readonly string[]): string {
  return parts.join(' > ').replace(/\s+/g, ' ').slice(0, RECAP_CHARACTERS)
}

/** Returns a line for each tier that is not part of the run. */
export function omittedTiers(tiers: readonly Tier[]): readonly string[] {
  return TIER_NAMES.filter(tier => !tiers.includes(tier)).map(
    tier => `Not run: ${TIERS[tier].command} (${TIERS[tier].content})`,
  )
}

/** Prints the failures, the notes and the totals, and sets the exit code. */
export function summarize(
  results: readonly FileResult[],
  notes: readonly string[],
  error: string | undefined,
): void {
  if (results.length > SLOWEST_SHOWN) {
    announce('slowest files')
    const slowest = results.toSorted((a, b) => b.durationMs - a.durationMs)
    for (const { durationMs, file } of slowest.slice(0, SLOWEST_SHOWN))
      print(`     ${seconds(durationMs).padStart(8)}  ${file}`)
  }
  for (const { file, failures, log } of results) {
    for (const { path, details } of failures)
      print(['', `FAILED ${[file, ...path].join(' > ')}`, ...details].join('\n'))
    if (failures.length > 0) print(`  log: ${relative(ROOT, log)}`)
  }
  recap(results)
  if (error !== undefined) print(`\nFAILED ${error}`)
  if (results.some(result => result.failures.length > 0))
    print(
      '\nTo run only the files that failed or did not run, repeat the command with: -- --continue',
    )
  if (notes.length > 0) print(['', ...notes].join('\n'))
  const passed = results.reduce((sum, result) => sum + result.passed, 0)
  const failed = results.flatMap(result => result.failures).length + (error === undefined ? 0 : 1)
  print(`\n${passed} passed, ${failed} failed`)
  process.exitCode = failed === 0 ? 0 : 1
}

/** Repeats the first failure of each file briefly, for readers who see only the end of a log. */
function recap(results: readonly FileResult[]): void {
  const lines = results.flatMap(({ file, failures: [first] }) =>
    first ? inOneLine([file, ...first.path, first.details.join(' ')]) : [],
  )
  if (lines.length > 0) announce('failed files')
  for (const line of lines) print(line)
}
