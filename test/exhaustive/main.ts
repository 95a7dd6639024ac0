// Runs cases of the exhaustive test and groups their failures, or prints the trace of one case.
import { readArguments } from '../support/script-arguments.ts'
import { DEFAULT_STEPS, baseCases, explore, runCase } from './space.ts'

const USAGE = `usage: npm run exhaustive -- [OPTIONS] [REGEX]
  REGEX          run only the matching SHAPE/CAUSE/FAULT
  --event REGEX  add only the matching EVENT@STEP
  --steps N      add events at the first N steps (default ${DEFAULT_STEPS}; 0 adds none)
  --show N       print N failures for each check (default 8)
  --trace CASE   print everything that happens in one case`

const { values, positionals } = readArguments(USAGE, {
  allowPositionals: true,
  options: {
    event: { type: 'string', default: '.' },
    steps: { type: 'string', default: String(DEFAULT_STEPS) },
    show: { type: 'string', default: '8' },
    trace: { type: 'string' },
  },
})

async function survey(filter: RegExp): Promise<boolean> {
  const bases = baseCases().filter(name => filter.test(name))
  /** The failures of each check, by base case. */
  const groups = new Map<string, Map<string, string[]>>()
  let [cases, failed] = [0, 0]
  const results = explore(bases, Number(values.steps), new RegExp(values.event))
  for await (const { name, violations } of results) {
    cases++
    if (violations.size > 0) failed++
    const base = name.split('/', 3).join('/')
    for (const [check, detail] of violations) {
      const group = groups.get(check) ?? new Map<string, string[]>()
      groups.set(check, group.set(base, [...(group.get(base) ?? []), `${name}: ${detail}`]))
    }
  }
  for (const [check, group] of groups) {
    const lists = [...group.values()]
    console.log(`${check}: ${lists.flat().length} cases, from ${lists.length} base cases`)
    for (const [first, ...rest] of lists.slice(0, Number(values.show)))
      console.log(`  ${first}${rest.length > 0 ? ` [+${rest.length}]` : ''}`)
  }
  const { user, system } = process.cpuUsage()
  console.log(`${cases} cases, ${failed} failed, ${((user + system) / 1e6).toFixed(1)} s of CPU`)
  return cases > 0 && failed === 0
}

if (values.trace) {
  const { violations } = await runCase(values.trace, console.log)
  process.exitCode = violations.size > 0 ? 1 : 0
} else process.exitCode = (await survey(new RegExp(positionals[0] ?? ''))) ? 0 : 1
