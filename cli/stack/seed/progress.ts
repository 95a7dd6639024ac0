import { humanSize } from '../../../services/format/size.ts'
import { pluralize } from '../../../services/format/counted.ts'
import type { CommandContext } from '../../context.ts'
import { type Display, canRedraw, displayFor } from '../../output/progress.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { WaitReason } from '../../../proto/index.ts'
import { waitOf, waitText } from '../../../services/wait/wait.ts'

const REDRAW_MS = 100
/**
 * Interval between progress lines in non-interactive output. Copies that finish sooner print
 * nothing.
 */
const LINE_MS = 10_000

/** Reports progress on stderr while local files are copied into a volume. */
export class SeedProgress {
  readonly #context: CommandContext
  readonly #name: string
  readonly #display: Display
  readonly #isRedrawn: boolean
  #dueMs: number
  #isShown = false
  #waitsFor = ''

  constructor(context: CommandContext, name: string) {
    this.#context = context
    this.#name = name
    this.#display = displayFor(context, false)
    const mode = context.progress
    this.#isRedrawn = mode === 'tty' || (mode === 'auto' && canRedraw(context))
    this.#dueMs = context.clock.monotonic() + (this.#isRedrawn ? 5 * REDRAW_MS : LINE_MS)
  }

  /** @throws StatusError Cancelled after Ctrl-C, which ends the scan */
  reading(entries: number, hashedBytes: number): void {
    if (this.#context.interrupt.aborted) throw new StatusError('Cancelled', 'interrupted')
    if (!this.#isDue()) return
    const note = `comparing ${pluralize(entries, 'file')}, ${humanSize(hashedBytes)} read`
    this.#show(0, entries, note)
  }

  copying(done: number, total: number, bytes: number, totalBytes: number): void {
    if (this.#isDue()) this.#show(done, total, `${humanSize(bytes)} of ${humanSize(totalBytes)}`)
  }

  waiting(reason: string): void {
    const wait = waitOf(WaitReason.WAIT_SEED, { subject: this.#name, detail: reason })
    if (reason !== this.#waitsFor) this.#display.print(`${this.#name}: ${waitText(wait)}`)
    this.#waitsFor = reason
  }

  /** Completes the progress bar if it is being shown. */
  done(entries: number): void {
    if (this.#isShown) this.#show(entries, entries, '')
  }

  end(): void {
    this.#display.end()
  }

  #isDue(): boolean {
    const nowMs = this.#context.clock.monotonic()
    if (nowMs < this.#dueMs) return false
    this.#dueMs = nowMs + (this.#isRedrawn ? REDRAW_MS : LINE_MS)
    return true
  }

  #show(running: number, wanted: number, note: string): void {
    this.#isShown = true
    this.#display.show(this.#name, { name: this.#name, running, wanted, note, lines: [] })
  }
}
