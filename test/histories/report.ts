// Prints the transitions of a run, and counts their verdicts and warnings.
import { ACCEPTABLE, FAILURES, type Transition, type Verdict } from './replay.ts'

const REASONS_MAX = 12

export function describeTransition(transition: Transition, withOutput: boolean): string {
  const { history, from, to, verdict, why, result } = transition
  if (verdict === 'same' && !withOutput) return ''
  const output = withOutput ? result.output.trimEnd().split('\n') : []
  const lines = [...why.slice(0, REASONS_MAX), ...output.map(line => `| ${line}`)]
  return `${[`${history}/${to} (from ${from}): ${verdict}`, ...lines].join('\n    ')}\n`
}

export class Summary {
  readonly #verdicts = new Map<Verdict, number>()
  readonly #remarks = new Map<string, number>()
  #transitions = 0

  add({ verdict, result, unanswered }: Transition): void {
    this.#transitions++
    count(this.#verdicts, verdict)
    const remarks = [
      ...result.warnings.map(text => `warning: ${kindOf(text)}`),
      ...unanswered.map(request => `not simulated: ${request}`),
    ]
    for (const remark of new Set(remarks)) count(this.#remarks, remark)
  }

  get hasPassed(): boolean {
    return this.#transitions > 0 && FAILURES.every(verdict => !this.#verdicts.has(verdict))
  }

  describe(): string {
    const totals = (verdicts: readonly Verdict[]): string =>
      verdicts.map(verdict => `${this.#verdicts.get(verdict) ?? 0} ${verdict}`).join(', ')
    const remarks = [...this.#remarks]
      .toSorted(([a], [b]) => a.localeCompare(b))
      .map(([remark, times]) => `${String(times).padStart(5)}  ${remark}\n`)
    const acceptable = `${this.#transitions} transitions: ${totals(ACCEPTABLE)}`
    return `${remarks.join('')}${acceptable}\nFailures: ${totals(FAILURES)}\n`
  }
}

function count<K>(counts: Map<K, number>, key: K): void {
  counts.set(key, (counts.get(key) ?? 0) + 1)
}

/** Removes the names and numbers from a message, so that similar messages are counted together. */
function kindOf(message: string): string {
  return message
    .replace(/^\S*(compose|images)\.yml:[\d:]* */, '')
    .replaceAll(/\b[a-z\d]{25}\b|\bnetworks\.[\w-]+|(?<=volume )[\w.-]+(?= is| of)/g, '_')
    .replaceAll(/"[^"]*"|\S*(app_|\/|services\.)\S*[^\s,;:]|\b[A-Z][A-Z\d_]{2,}\b|\bn?\d+/g, '_')
    .replaceAll(/(?<=(image|alias) )[\w.-]+(?= has no tag|, which|, because)/g, '_')
    .replaceAll(/_((,| and|, and) _)+| \(and _ more like this\)/g, '_')
    .slice(0, 110)
}
