// Parses a page of the manual into the steps that its reader takes.
// The format is described in docs/contributing/write-the-manual.md.

export interface CommandStep {
  readonly kind: 'command'
  /** The name in the prompt, such as `h1` or `laptop`. */
  readonly machine: string
  readonly command: string
  /** The output that the page shows. */
  readonly shown: readonly string[]
  /** The index of the page's line after the command, where its output begins. */
  readonly outputAt: number
}

export type WalkthroughStep =
  | CommandStep
  /** A file that the reader saves in the current directory of the next command. */
  | { readonly kind: 'file'; readonly path: string; readonly content: string }
  /** Something that happens outside the terminal, such as a power cut. */
  | { readonly kind: 'event'; readonly name: string }

const PROMPT = /^([a-z][a-z0-9]*)[#$] (.+)$/
const FILE_NAME = /^# (\S*[./]\S+|Dockerfile)$/
const EVENT = /^\s*<!-- test: (.+) -->$/

export function parseSteps(text: string): readonly WalkthroughStep[] {
  const lines = text.split('\n')
  const steps: WalkthroughStep[] = []
  for (let at = 0; at < lines.length; at++) {
    const line = lines[at] ?? ''
    const [, name] = EVENT.exec(line) ?? []
    if (name !== undefined) steps.push({ kind: 'event', name })
    if (!line.startsWith('```')) continue
    const end = lines.indexOf('```', at + 1)
    if (end < 0) throw new Error(`the code block on line ${at + 1} is not closed`)
    const block = lines.slice(at + 1, end)
    const [, path] = FILE_NAME.exec(block[0] ?? '') ?? []
    if (line === '```console') steps.push(...commandsOf(block, at + 1))
    else if (path !== undefined)
      steps.push({ kind: 'file', path, content: `${block.join('\n')}\n` })
    at = end
  }
  return steps
}

function commandsOf(block: readonly string[], firstLine: number): readonly CommandStep[] {
  const steps: CommandStep[] = []
  for (let at = 0; at < block.length;) {
    const [, machine, start] = PROMPT.exec(block[at] ?? '') ?? []
    if (machine === undefined || start === undefined)
      throw new Error(`line ${firstLine + at + 1} is not a command and follows none`)
    let command = start
    for (at++; command.endsWith('\\') && at < block.length; at++) command += `\n${block[at]}`
    const outputAt = at
    while (at < block.length && !PROMPT.test(block[at] ?? '')) at++
    const shown = block.slice(outputAt, at)
    steps.push({ kind: 'command', machine, command, shown, outputAt: firstLine + outputAt })
  }
  return steps
}
