import { equal } from '../../runtime/equal.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import type { CommandContext, Stream } from '../context.ts'
import { clockText, elapsedText } from './ago.ts'
import { ellipsis, linesText, width } from './table.ts'
import type { ConvergenceProgress as ServiceProgress } from '../wait/converge.ts'
import type { SlotProgressLine, StatusMark } from '../wait/lines.ts'

/** The subset of a service's convergence progress that is shown to the user. */
export type DisplayedProgress = Omit<ServiceProgress, 'outcome' | 'stuck'>

/** Shows progress on stderr while a command is waiting. */
export interface Display {
  /**
   * Updates the progress of one operation. `key` distinguishes concurrent operations of the same
   * command.
   */
  show(key: string, progress: DisplayedProgress): void
  /** Prints a permanent line, such as a plan step or a warning. */
  print(text: string): void
  /** Stops updating the display and leaves its last state visible. */
  end(): void
}

/** Creates the display that suits the terminal and the --progress flag. */
export function displayFor(context: CommandContext, isQuiet: boolean): Display {
  const mode = isQuiet ? 'quiet' : context.progress
  if (mode === 'quiet')
    return { show: () => undefined, print: () => undefined, end: () => undefined }
  const isTty = mode === 'tty' || (mode === 'auto' && canRedraw(context))
  return isTty ? new TtyDisplay(context) : new PlainDisplay(context)
}

/** Runs `work` with a progress display, and closes the display afterwards. */
export function withDisplay<T>(
  context: CommandContext,
  { quiet = false }: { readonly quiet?: boolean },
  work: (display: Display) => Promise<T>,
): Promise<T> {
  const display = displayFor(context, quiet)
  return work(display).finally(() => display.end())
}

/** Whether lines already printed to the terminal can be overwritten. */
export function canRedraw({
  stderr,
  env,
}: Pick<CommandContext, 'env'> & { readonly stderr: Pick<Stream, 'isTty'> }): boolean {
  return stderr.isTty && env['TERM'] !== 'dumb' && (env['CI'] ?? '') === ''
}

/** A passing state that lasts this long is a wait, such as a slow pull. */
export const PASSING_MS = 10_000
/** A brief display reports an unfinished operation at least this often. */
const SILENCE_MS = 60_000

/**
 * A display for CI logs, which prints changes of state, waits and errors. A brief command omits
 * the states that pass quickly, and those of tasks that are ready.
 */
class PlainDisplay implements Display {
  readonly #context: CommandContext
  readonly #last = new Map<string, string>()
  readonly #seen = new Map<string, { readonly text: string; readonly sinceMs: number }>()
  readonly #times = new Map<string, { readonly startMs: number; printedMs: number }>()

  constructor(context: CommandContext) {
    this.#context = context
  }

  show(key: string, reported: DisplayedProgress): void {
    const progress = sanitizeProgress(reported)
    const { name, note, isNotePassing, lines } = progress
    const { isBrief, clock } = this.#context
    const nowMs = clock.monotonic()
    const times = this.#times.getOrInsert(key, { startMs: nowMs, printedMs: nowMs })
    const report = (slot: string, text: string, isPassing = false): void => {
      const isDue = this.#ageMs(slot, text) >= PASSING_MS || !isPassing
      if (!isDue || text === '' || this.#last.get(slot) === text) return
      this.#last.set(slot, text)
      times.printedMs = nowMs
      this.print(text)
    }
    report(`${key}/`, note && `${name}: ${note}`, isBrief && isNotePassing)
    for (const line of lines) {
      // A note already says why the tasks of a service are waiting.
      const isImplied = line.mark === 'good' || (line.mark === 'wait' && note !== '')
      const text = isBrief && isImplied ? '' : `${line.name} ${line.text}`
      report(`${key}/${line.name}`, text, line.isPassing)
    }
    if (isBrief && nowMs - times.printedMs >= SILENCE_MS && !isFinished(progress))
      report(key, pendingText(progress, nowMs - times.startMs))
  }

  print(text: string): void {
    this.#context.stderr.write(`${clockText(this.#context.clock.now())} ${text}\n`)
  }

  end(): void {
    this.#last.clear()
    this.#seen.clear()
    this.#times.clear()
  }

  /** Returns how long the slot has been in this state. */
  #ageMs(slot: string, text: string): number {
    const [nowMs, seen] = [this.#context.clock.monotonic(), this.#seen.get(slot)]
    if (seen?.text === text) return nowMs - seen.sinceMs
    this.#seen.set(slot, { text, sinceMs: nowMs })
    return 0
  }
}

function isFinished({ running, wanted, note, lines }: DisplayedProgress): boolean {
  return running >= wanted && note === '' && lines.every(({ mark }) => mark === 'good')
}

function pendingText({ name, running, wanted, note }: DisplayedProgress, ms: number): string {
  const count = wanted > 1 ? ` (${running} of ${wanted})` : ''
  return `${name}: still in progress after ${elapsedText(ms)}${count}${note && `: ${note}`}`
}

/**
 * Escapes control characters in names and messages. These strings come from the cluster and must
 * not insert line breaks or affect the terminal.
 */
function sanitizeProgress(progress: DisplayedProgress): DisplayedProgress {
  return {
    ...progress,
    name: sanitizeLine(progress.name),
    note: sanitizeLine(progress.note),
    lines: progress.lines.map(line => ({
      ...line,
      name: sanitizeLine(line.name),
      text: sanitizeLine(line.text),
    })),
  }
}

/**
 * Maximum number of tasks listed individually. Above this limit, the display shows a count per
 * state.
 */
const LINES_MAX = 20

/** Redraws a block of lines in place. */
class TtyDisplay implements Display {
  readonly #context: CommandContext
  readonly #shown = new Map<string, DisplayedProgress>()
  #drawn = 0
  #last = ''

  constructor(context: CommandContext) {
    this.#context = context
  }

  show(key: string, progress: DisplayedProgress): void {
    const { name, running, wanted, note, lines } = sanitizeProgress(progress)
    const shown = { name, running, wanted, note, lines }
    if (equal(this.#shown.get(key), shown)) return
    this.#shown.set(key, shown)
    this.#draw()
  }

  print(text: string): void {
    this.#erase()
    this.#context.stderr.write(`${text}\n`)
    this.#draw()
  }

  end(): void {
    this.#shown.clear()
    this.#drawn = 0
    this.#last = ''
  }

  #draw(): void {
    const { stderr, isBrief } = this.#context
    const all = [...this.#shown.values()]
    const unfinished = all.filter(progress => !isFinished(progress))
    let visible = this.#visible(isBrief ? unfinished : all)
    if (visible.omitted > 0 && !isBrief) visible = this.#visible(unfinished)
    const lines = [
      ...visible.lines,
      ...(visible.omitted > 0 ? [`and ${visible.omitted} more`] : []),
    ].map(line => (width(line) < stderr.columns ? line : ellipsis(line, stderr.columns - 1)))
    const text = linesText(lines)
    if (text === this.#last && this.#drawn > 0) return
    this.#erase()
    stderr.draw(text)
    this.#drawn = lines.length
    this.#last = text
  }

  /** Returns the blocks that fit the screen, because lines above it cannot be erased. */
  #visible(blocks: readonly DisplayedProgress[]): { lines: readonly string[]; omitted: number } {
    // The cursor and the count of the others need one row each.
    const height = (this.#context.stderr.rows || Infinity) - 2
    const lines: string[] = []
    for (const [at, progress] of blocks.entries()) {
      const block = blockOf(progress, this.#context, this.#shown.size)
      if (at > 0 && lines.length + block.length > height)
        return { lines, omitted: blocks.length - at }
      lines.push(...block)
    }
    return { lines, omitted: 0 }
  }

  #erase(): void {
    if (this.#drawn > 0) this.#context.stderr.draw(`\u001b[${this.#drawn}A\u001b[J`)
    this.#drawn = 0
  }
}

const BAR = 24

function blockOf(
  progress: DisplayedProgress,
  context: CommandContext,
  blocks: number,
): readonly string[] {
  const { paint } = context
  const part = progress.wanted === 0 ? 1 : Math.min(1, progress.running / progress.wanted)
  const filled = Math.round(part * BAR)
  const bar = paint.good('━'.repeat(filled)) + paint.dim('━'.repeat(BAR - filled))
  const note = progress.note === '' ? '' : `   ${progress.note}`
  const head = `${paint.bold(progress.name)}  ${bar}  ${progress.running} of ${progress.wanted}${note}`
  if (progress.lines.length > Math.max(4, Math.floor(LINES_MAX / blocks))) {
    return [head, ...counted(progress.lines).map(text => `  ${text}`)]
  }
  return [
    head,
    ...progress.lines.map(line => `  ${sign(line.mark, context)} ${line.name}  ${line.text}`),
  ]
}

function sign(mark: StatusMark, { paint }: CommandContext): string {
  if (mark === 'good') return paint.good('✓')
  if (mark === 'bad') return paint.bad('✗')
  return mark === 'busy' ? paint.busy('●') : paint.dim('·')
}

/** Merges identical status lines for tasks that are not ready, and adds a count to each line. */
function counted(lines: readonly SlotProgressLine[]): readonly string[] {
  const counts = new Map<string, number>()
  for (const line of lines) {
    if (line.mark === 'good') continue
    const text = line.group ?? line.text
    counts.set(text, (counts.get(text) ?? 0) + 1)
  }
  return [...counts]
    .toSorted((a, b) => b[1] - a[1])
    .slice(0, 8)
    .map(([text, count]) => `${count} × ${text}`)
}
