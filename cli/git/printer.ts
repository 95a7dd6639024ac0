import { type GitAttempt, GitState } from '../../proto/index.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { pluralize } from '../../services/format/counted.ts'
import { attemptResult, attemptTitle } from '../../services/git/link-text.ts'
import type { Sink } from '../context.ts'

/** Prints what is new in each snapshot of a link's latest attempt. */
export class AttemptPrinter {
  readonly #sink: Pick<Sink, 'write'>
  #number = 0
  #lines = 0
  #result = ''

  constructor(sink: Pick<Sink, 'write'>) {
    this.#sink = sink
  }

  printOutput(attempt: GitAttempt): void {
    const { number, output, droppedLines } = attempt
    if (number !== this.#number) {
      this.#write(`Attempt ${number}: ${attemptTitle(attempt)}`)
      this.#number = number
      this.#lines = 0
      this.#result = ''
    }
    const missed = droppedLines - this.#lines
    if (missed > 0 && output.length > 0) this.#write(`  (${pluralize(missed, 'line')} omitted)`)
    for (const line of output.slice(Math.max(0, -missed))) this.#write(`  ${line}`)
    this.#lines = droppedLines + output.length
  }

  printState(attempt: GitAttempt): void {
    const result = attemptResult(attempt)
    const isNews = attempt.state !== GitState.GIT_DEPLOYING || attempt.message !== ''
    if (isNews && result !== this.#result) this.#write(`Attempt ${attempt.number}: ${result}`)
    this.#result = result
  }

  /** The repository chooses this text, so it must not be able to start a line of its own. */
  #write(line: string): void {
    this.#sink.write(`${sanitizeLine(line.replaceAll('\t', '  '))}\n`)
  }
}
