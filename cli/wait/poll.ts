// The polling loop shared by all commands that wait by querying the managers repeatedly.
import { sleep } from '../../runtime/clock.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure, isTransient } from '../failure.ts'
import { canRedraw } from '../output/progress.ts'

/** Default timeout when there is no terminal, and therefore no user who could press Ctrl-C. */
export const DEFAULT_TIMEOUT_MS = 600_000

export interface Polling {
  readonly periodMs: number
  readonly timeoutMs: number
  /** Builds the error to throw on timeout, if there is more to report than `continues`. */
  readonly timedOut?: (passedMs: number) => Failure
  /** Describes the work that continues after the wait, such as "volume db is still moving". */
  readonly continues: string
  /** Returns what the work is waiting for, for the error on timeout or Ctrl-C. */
  readonly why?: () => readonly string[]
  /** Commands that cancel the operation or show its status. */
  readonly next: readonly string[]
  /**
   * Called after each polling attempt that yields no result. The callback can throw to stop waiting
   * before the timeout.
   */
  readonly check?: (passedMs: number) => void
  /**
   * Selects the errors to retry. By default, these are the errors that mean no manager is
   * available.
   */
  readonly tolerates?: (error: unknown) => boolean
  /** How long to keep retrying after transient errors. Defaults to 30 s. */
  readonly outageMs?: number
}

/**
 * Returns the timeout for a wait. By default there is no timeout on a terminal, where the user can
 * interrupt.
 */
export function waitLimitMs(context: CommandContext, timeoutMs: number | undefined): number {
  return timeoutMs ?? (canRedraw(context) ? Number.POSITIVE_INFINITY : DEFAULT_TIMEOUT_MS)
}

/** Returns the exit code of a wait whose built-in limit, unlike --timeout, is a plain failure. */
export function expiryExit(timeoutMs: number | undefined): Exit {
  return timeoutMs === undefined ? Exit.FAILED : Exit.TIMEOUT
}

/**
 * Calls `attempt` repeatedly until it returns a result. Tolerates leader changes.
 * @throws Failure on Ctrl-C or timeout. Errors from `attempt` that are not retried are rethrown.
 */
export async function poll<T>(
  { clock, interrupt, scope }: CommandContext,
  polling: Polling,
  attempt: () => Promise<T | undefined>,
): Promise<T> {
  const {
    periodMs,
    timeoutMs,
    next,
    why = () => [],
    tolerates = isTransient,
    outageMs = 30_000,
    timedOut = () =>
      new Failure(`timed out: ${polling.continues}`, { exit: Exit.TIMEOUT, why: why(), next }),
  } = polling
  const startMs = clock.monotonic()
  let respondedMs = startMs
  do {
    try {
      const result = await attempt()
      if (result !== undefined) return result
      respondedMs = clock.monotonic()
    } catch (error) {
      if (interrupt.aborted) break
      if (!tolerates(error) || clock.monotonic() - respondedMs > outageMs) throw error
    }
    const passedMs = clock.monotonic() - startMs
    polling.check?.(passedMs)
    if (passedMs >= timeoutMs) throw timedOut(passedMs)
    const pauseMs = Math.min(periodMs, timeoutMs - passedMs)
    await scope.run(signal => sleep(clock, pauseMs, signal)).catch(() => undefined)
  } while (!interrupt.aborted)
  throw new Failure(`interrupted: ${polling.continues}`, {
    exit: Exit.INTERRUPTED,
    why: why(),
    next,
  })
}
