// Renders log lines with direct DOM calls instead of Preact, because thousands can arrive in one
// batch.
import type { LogLine } from '../../../proto/console.ts'
import { partsOf } from '../../model/ansi.ts'
import { fieldsOf } from '../../model/log-fields.ts'
import { foldedFields } from './log-fields.ts'

/** Maximum number of lines on the page. The oldest are dropped first. */
export const LINES_MAX = 5_000
/** Rows are grouped in blocks, so that the browser skips those off screen with one check each. */
const BLOCK_ROWS = 100
/** The view auto-scrolls while the scroll position is within this distance of the bottom. */
const NEAR_PX = 40
/** The number of frames without movement after which the rows' heights are final. */
const SETTLE_FRAMES = 3
/** The number of CSS classes (`hue0`, `hue1`, ...) that colour task names. */
const HUES = 7
/** Shared, because toLocaleString() builds a formatter for each call. */
const DATE_AND_TIME = new Intl.DateTimeFormat(undefined, {
  dateStyle: 'medium',
  timeStyle: 'medium',
})

export class LogView {
  /** Whether lines have been dropped because of LINES_MAX. */
  isTruncated = false
  readonly #list: HTMLElement
  readonly #nameOf: (taskId: string) => string
  /** In display order. The DOM's list of children is slow to index after each insertion. */
  readonly #rows: { readonly time: number; readonly element: HTMLElement }[] = []
  /** Colour indexes by task name. */
  readonly #hues = new Map<string, number>()
  /** The single expandable line that can be reached with the Tab key. */
  #stop: HTMLElement | null = null
  /** Whether the view stays at the newest line. Only scrolling up ends this. */
  #isFollowing = true
  #isTouched = false
  #scrollTop = 0
  #scrollHeight = 0
  #frame = 0

  constructor(list: HTMLElement, nameOf: (taskId: string) => string) {
    this.#list = list
    this.#nameOf = nameOf
    list.style.overflowAnchor = 'none'
    list.onscroll = () => this.#scrolled()
    list.onwheel = list.onpointerdown = list.onkeydown = () => void (this.#isTouched = true)
  }

  #scrolled(): void {
    const { scrollHeight, scrollTop, clientHeight, style } = this.#list
    // The browser also scrolls up, when rows turn out to be shorter than estimated.
    const isByUser = this.#isTouched || scrollHeight === this.#scrollHeight
    if (scrollHeight - scrollTop - clientHeight < NEAR_PX) this.#isFollowing = true
    else if (scrollTop < this.#scrollTop && isByUser) this.#isFollowing = false
    this.#scrollTop = scrollTop
    this.#scrollHeight = scrollHeight
    // The browser's adjustment for dropped rows would look like scrolling up.
    style.overflowAnchor = this.#isFollowing ? 'none' : 'auto'
  }

  clear(): void {
    this.#list.replaceChildren()
    this.#rows.length = 0
  }

  /** Inserts lines in timestamp order, which may differ from their arrival order. */
  add(lines: readonly LogLine[]): void {
    for (const line of lines) this.#insert(line[0] + line[1] / 1e6, this.#row(line))
    const excess = this.#rows.length - LINES_MAX
    if (excess > 0) {
      this.isTruncated = true
      for (const { element } of this.#rows.splice(0, excess)) {
        const block = element.parentElement
        element.remove()
        if (!block?.firstChild) block?.remove()
      }
    }
    this.#keepAtEnd()
  }

  /** Inserts a notice that explains why some lines are missing. */
  remark(text: string): void {
    const row = document.createElement('p')
    row.className = 'remark'
    row.textContent = text
    this.#insert(Date.now(), row)
    this.#keepAtEnd()
  }

  /**
   * A block has an estimated height until it has been displayed, so scrolling to the end moves the
   * end if lines wrap. Repeat it until the height has settled.
   */
  #keepAtEnd(frames = SETTLE_FRAMES): void {
    cancelAnimationFrame(this.#frame)
    if (frames === 0) return
    this.#frame = requestAnimationFrame(() => {
      if (!this.#isFollowing) return
      const before = this.#list.scrollTop
      this.#list.scrollTop = this.#list.scrollHeight
      this.#scrollTop = this.#list.scrollTop
      this.#keepAtEnd(this.#scrollTop === before ? frames - 1 : SETTLE_FRAMES)
    })
  }

  #insert(time: number, element: HTMLElement): void {
    const at = this.#rows.findLastIndex(row => row.time <= time) + 1
    const next = this.#rows[at]?.element
    this.#rows.splice(at, 0, { time, element })
    const block = next?.parentElement ?? this.#lastBlock()
    block.insertBefore(element, next ?? null)
    if (block.childElementCount < 2 * BLOCK_ROWS) return
    const rest = document.createElement('div')
    rest.append(...[...block.children].slice(BLOCK_ROWS))
    block.after(rest)
  }

  #lastBlock(): Element {
    const last = this.#list.lastElementChild
    if (last && last.childElementCount < BLOCK_ROWS) return last
    return this.#list.appendChild(document.createElement('div'))
  }

  #row([timeMs, , taskId, isError, text, taskName]: LogLine): HTMLElement {
    const hasFields = fieldsOf(text) !== undefined
    const row = document.createElement(hasFields ? 'div' : 'p')
    if (isError) row.className = 'stderr'
    const line = lineOf(text)
    row.append(timeOf(timeMs), ' ', this.#name(taskName ?? this.#nameOf(taskId)), ' ')
    row.append(hasFields ? this.#folded(line, text) : line)
    return row
  }

  /** Assigns colours in the order in which tasks appear, so that few tasks share a colour. */
  #name(text: string): HTMLElement {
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
  time.title = DATE_AND_TIME.format(at)
  time.textContent = at.toTimeString().slice(0, 8)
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
