// Reports the waits of a command that has no progress display, so that it never hangs silently.
import type { Wait } from '../../proto/index.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { capitalize } from '../../services/kinds/enum-names.ts'
import { waitText } from '../../services/wait/wait.ts'
import type { Sink } from '../context.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Display } from '../output/progress.ts'

/** Most waits end before a user could read their reason. */
const QUIET_MS = 10_000

interface ReporterDeps {
  readonly clock: Pick<Clock, 'now' | 'monotonic'>
  readonly stderr: Pick<Sink, 'write'>
}

export class WaitReporter {
  readonly #context: ReporterDeps
  readonly #isQuiet: boolean
  #current: { readonly wait: Wait; readonly sinceMs: number } | undefined
  #printed: Wait | undefined

  constructor(context: ReporterDeps, isQuiet = false) {
    this.#context = context
    this.#isQuiet = isQuiet
  }

  /** Records the current wait, and prints it once it has lasted for some time. */
  observe(wait: Wait | undefined): void {
    const [nowMs, last] = [this.#context.clock.monotonic(), this.#current]
    const sinceMs = last && isSameWait(last.wait, wait) ? last.sinceMs : nowMs
    this.#current = wait && { wait, sinceMs }
    if (wait && nowMs - sinceMs >= QUIET_MS) this.#print(wait)
  }

  /** Like observe(), for a wait that is known to take a while. */
  announce(wait: Wait): void {
    this.observe(wait)
    this.#print(wait)
  }

  /** Returns the current wait, for the error of a command that stops waiting. */
  lines(): readonly string[] {
    return this.#current ? [this.#text(this.#current.wait)] : []
  }

  #print(wait: Wait): void {
    if (this.#isQuiet || isSameWait(wait, this.#printed)) return
    this.#printed = wait
    this.#context.stderr.write(`${capitalize(this.#text(wait))}\n`)
  }

  #text(wait: Wait): string {
    return sanitizeLine(waitText(wait, this.#context.clock.now()))
  }
}

/** Returns a reporter that prints through a progress display, which would overwrite other text. */
export function reporterFor(
  { clock }: Pick<ReporterDeps, 'clock'>,
  display: Display,
): WaitReporter {
  return new WaitReporter({ clock, stderr: { write: text => display.print(text.trimEnd()) } })
}

function isSameWait(a: Wait, b: Wait | undefined): boolean {
  return a.reason === b?.reason && a.subject === b.subject
}
