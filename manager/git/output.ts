// Keeps the end of an attempt's output, which is stored with its link.
import type { GitAttempt } from '../../proto/index.ts'
import { sanitize } from '../../runtime/text.ts'

const LINES_MAX = 200
const CHARACTERS_MAX = 16 * 1024
const LINE_CHARACTERS_MAX = 1_000

export class OutputTail {
  readonly #lines: string[] = []
  #characters = 0
  #dropped: number

  constructor(stored?: GitAttempt) {
    this.#dropped = stored?.droppedLines ?? 0
    for (const line of stored?.output ?? []) this.add(line)
  }

  add(text: string): void {
    const line = sanitize(text.slice(0, LINE_CHARACTERS_MAX))
    this.#lines.push(line)
    this.#characters += line.length
    while (this.#lines.length > LINES_MAX || this.#characters > CHARACTERS_MAX) {
      this.#characters -= this.#lines.shift()?.length ?? 0
      this.#dropped++
    }
  }

  get fields(): Pick<GitAttempt, 'output' | 'droppedLines'> {
    return { output: [...this.#lines], droppedLines: this.#dropped }
  }
}
