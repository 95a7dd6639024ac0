// Renders log lines with direct DOM calls instead of Preact, because thousands can arrive in one
// batch.
import type { LogLine } from '../../../proto/console.ts'
import { partsOf } from '../../model/ansi.ts'
import { fieldsOf } from '../../model/log-fields.ts'
import { foldedFields } from './log-fields.ts'

/** Maximum number of lines on the page. The oldest are dropped first. */
const LINES_MAX = 5_000
/** The view auto-scrolls while the scroll position is within this distance of the bottom. */
const NEAR_PX = 40
/** The number of CSS classes (`hue0`, `hue1`, ...) that colour task names. */
const HUES = 7

export class LogView {
  readonly #list: HTMLElement
  readonly #nameOf: (taskId: string) => string
  /** The timestamp of each row, in display order. */
  readonly #times: number[] = []
  /** Colour indexes by task name. */
  readonly #hues = new Map<string, number>()
  /** The single expandable line that can be reached with the Tab key. */
  #stop: HTMLElement | null = null

  constructor(list: HTMLElement, nameOf: (taskId: string) => string) {
    this.#list = list
    this.#nameOf = nameOf
  }

  clear(): void {
    this.#list.replaceChildren()
    this.#times.length = 0
  }

  /** Inserts lines in timestamp order, which may differ from their arrival order. */
  add(lines: readonly LogLine[]): void {
    const { scrollHeight, scrollTop, clientHeight } = this.#list
    const isAtEnd = scrollHeight - scrollTop - clientHeight < NEAR_PX
    for (const line of lines) this.#insert(line[0] + line[1] / 1e6, this.#row(line))
    const excess = this.#times.length - LINES_MAX
    if (excess > 0) {
      this.#times.splice(0, excess)
      for (let n = 0; n < excess; n++) this.#list.firstElementChild?.remove()
    }
    if (isAtEnd) this.toEnd()
  }

  /** Inserts a notice that explains why some lines are missing. */
  remark(text: string): void {
    const row = document.createElement('p')
    row.className = 'remark'
    row.textContent = text
    this.#insert(Date.now(), row)
  }

  toEnd(): void {
    this.#list.scrollTop = this.#list.scrollHeight
  }

  #insert(time: number, row: HTMLElement): void {
    let at = this.#times.length
    while (at > 0 && (this.#times[at - 1] ?? 0) > time) at--
    this.#list.insertBefore(row, this.#list.children[at] ?? null)
    this.#times.splice(at, 0, time)
  }

  #row([timeMs, , taskId, isError, text]: LogLine): HTMLElement {
    const hasFields = fieldsOf(text) !== undefined
    const row = document.createElement(hasFields ? 'div' : 'p')
    if (isError) row.className = 'stderr'
    const line = lineOf(text)
    row.append(timeOf(timeMs), ' ', this.#name(taskId), ' ')
    row.append(hasFields ? this.#folded(line, text) : line)
    return row
  }

  /** Assigns colours in the order in which tasks appear, so that few tasks share a colour. */
  #name(taskId: string): HTMLElement {
    const text = this.#nameOf(taskId)
    const hue = this.#hues.get(text) ?? this.#hues.size % HUES
    this.#hues.set(text, hue)
    const name = document.createElement('b')
    name.className = `hue${hue}`
    name.textContent = text
    return name
  }

  #folded(line: HTMLElement, text: string): HTMLElement {
    const details = foldedFields(line, text)
    if (this.#stop) this.#stop.tabIndex = -1
    this.#stop = details.querySelector('summary')
    return details
  }
}

function timeOf(timeMs: number): HTMLElement {
  const at = new Date(timeMs)
  const time = document.createElement('time')
  time.dateTime = at.toISOString()
  time.title = at.toLocaleString()
  time.textContent = at.toLocaleTimeString('en-GB')
  return time
}

function lineOf(text: string): HTMLElement {
  const line = document.createElement('span')
  for (const part of partsOf(text)) {
    if (part.style === '') {
      line.append(part.text)
      continue
    }
    const styled = document.createElement('i')
    styled.className = part.style
    styled.textContent = part.text
    line.append(styled)
  }
  return line
}
