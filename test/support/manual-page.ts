// Extracts the commands from a page of the manual, so that tests can run them exactly as a reader
// would type them.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'

const ROOT = resolve(import.meta.dirname, '../..')

export class ManualPage {
  readonly #text: string
  readonly #left: Set<string>

  /** @param except headings of sections to skip because another test runs their commands */
  constructor(path: string, except: readonly string[] = []) {
    const sections = readFileSync(resolve(ROOT, path), 'utf8').split(/^(?=##+ )/m)
    const isMeant = (section: string): boolean =>
      !except.some(heading => section.split('\n', 1)[0]?.endsWith(`# ${heading}`))
    this.#text = sections.filter(isMeant).join('')
    const lines = this.#blocks('', 'sh').flatMap(block => block.replaceAll('\\\n', '').split('\n'))
    this.#left = new Set(lines.map(line => line.trim().replace(/ {2,}/g, ' ')).filter(Boolean))
  }

  /**
   * Returns `command` after checking that the manual page contains it, in a code block or as inline
   * code.
   * @throws if the page does not contain the command
   */
  typed(command: string): string {
    if (!this.#left.delete(command) && !this.#text.includes(`\`${command}\``))
      throw new Error(
        `the page does not contain the command "${command}"; remaining commands:\n${this.left().join('\n')}`,
      )
    return command
  }

  /**
   * Returns the page's only code block in the given language, such as the JSON content of a file.
   */
  block(language: string): string {
    const blocks = this.#blocks(language)
    const content = blocks.length === 1 ? blocks[0] : undefined
    if (content === undefined)
      throw new Error(`expected exactly one ${language} code block, found ${blocks.length}`)
    return content
  }

  /** Returns the lines from the page's code blocks that no test has used yet. */
  left(): readonly string[] {
    return [...this.#left]
  }

  /** Matches every block first, so that a closing fence is never taken for an opening one. */
  #blocks(...languages: readonly string[]): readonly string[] {
    return [...this.#text.matchAll(/^```(.*)\n([^]+?)^```$/gm)].flatMap(
      ([, language = '', content = '']) => (languages.includes(language) ? [content] : []),
    )
  }
}
