// Keeps the end of an attempt's output.
import { sanitize } from '../../runtime/text.ts'

const LINES_MAX = 2_000
const CHARACTERS_MAX = 256 * 1024
const LINE_CHARACTERS_MAX = 1_000

export class OutputTail {
  readonly lines: string[] = []
  /** The number of lines, including those that were dropped. */
  count = 0
  readonly #charactersMax: number
  #characters = 0

  constructor(charactersMax = CHARACTERS_MAX) {
    this.#charactersMax = charactersMax
  }

  add(text: string): void {
    const line = sanitize(text.slice(0, LINE_CHARACTERS_MAX))
    this.lines.push(line)
    this.count++
    this.#characters += line.length
    while (this.lines.length > LINES_MAX || this.#characters > this.#charactersMax)
      this.#characters -= this.lines.shift()?.length ?? 0
  }
}
