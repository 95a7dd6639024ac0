// Follows a page of the manual on a lab, as its reader would.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Test } from 'tap'
import { until } from '../cluster.ts'
import { completeFrom, missingLines } from './output.ts'
import { type CommandStep, parseSteps } from './steps.ts'
import type { Terminal } from './terminal.ts'

const ROOT = resolve(import.meta.dirname, '../../..')
/** The network of the hosts in the manual. */
const MANUAL_SUBNET = '10.0.0'
/** Commands that only show state. A reader repeats them until they show the expected result. */
const READ_ONLY = /^(curl|(skein|docker)( [a-z-]+)? (ls|ps|why|status|inspect|logs|info|doctor))\b/
const SETTLE_MS = 45_000

export interface WalkthroughSetting {
  /** The lab's subnet prefix, which replaces that of the manual. */
  readonly subnet: string
  /** The terminal for each name that the page uses in prompts. */
  readonly terminals: Readonly<Record<string, Terminal>>
  /** What to do at each `<!-- test: NAME -->` comment. */
  readonly events?: Readonly<Record<string, () => Promise<unknown>>>
  /** Replaces what a lab cannot have in commands and files, such as images of a public registry. */
  readonly adapt?: (text: string) => string
}

/**
 * Runs the page's steps in order, with one assertion per command. The real output is logged as
 * comments, with the manual's addresses.
 * @returns all that the commands printed
 * @throws at the first command that fails or does not print what the page shows
 */
export async function followPage(
  t: Test,
  page: string,
  setting: WalkthroughSetting,
): Promise<string> {
  const { subnet, terminals, events = {}, adapt = text => text } = setting
  const forLab = (text: string): string => adapt(text).replaceAll(`${MANUAL_SUBNET}.`, `${subnet}.`)
  const files: [path: string, content: string][] = []
  let printed = ''

  const type = async ({ machine, command, shown, outputAt }: CommandStep): Promise<void> => {
    const terminal = terminals[machine]
    if (!terminal) throw new Error(`${page}:${outputAt}: there is no machine "${machine}"`)
    for (const [path, content] of files.splice(0)) await terminal.save(path, forLab(content))
    let output = ''
    let problem = ''
    const succeeds = async (): Promise<boolean> => {
      const result = await terminal.type(completeFrom(printed, forLab(command)))
      output = result.output.replaceAll(`${subnet}.`, `${MANUAL_SUBNET}.`)
      const missing = missingLines(shown.map(adapt), output)
      problem = result.code === 0 ? `did not print:\n${missing.join('\n')}` : `exit ${result.code}`
      return result.code === 0 && missing.length === 0
    }
    const why = (): string => `${page}:${outputAt}: ${command}\n${problem}\noutput:\n${output}`
    if (READ_ONLY.test(command)) await until(succeeds, SETTLE_MS, why)
    else if (!(await succeeds())) throw new Error(why())
    printed += output
    t.pass(`${machine}: ${command}`)
    if (output !== '') t.comment(output)
  }

  for (const step of parseSteps(readFileSync(resolve(ROOT, page), 'utf8'))) {
    if (step.kind === 'file') files.push([step.path, step.content])
    else if (step.kind === 'command') await type(step)
    else {
      const event = events[step.name]
      if (!event) throw new Error(`${page}: the test does not handle the event "${step.name}"`)
      await event()
    }
  }
  return printed
}
