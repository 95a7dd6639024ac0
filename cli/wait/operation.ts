// Shared code for waiting on an operation that the managers perform, such as a backup, restore,
// move or job.
import type { CommandContext } from '../context.ts'
import type { Display } from '../output/progress.ts'
import { poll } from './poll.ts'
import { type Wait, WaitReason } from '../../proto/index.ts'
import { waitOf, waitText } from '../../services/wait/wait.ts'
import { WaitReporter } from './reporter.ts'

const POLL_MS = 250
const UNAVAILABLE_MS = 60_000

export type OperationState<Result> =
  | { readonly result: Result }
  | { readonly note: string; readonly percent?: number }
  | { readonly wait: Wait; readonly percent?: number }

export interface WatchedOperation<Result> {
  /** The label shown in the progress display. */
  readonly name: string
  /**
   * Describes the work that continues after Ctrl-C or a timeout, such as "volume db is still
   * moving".
   */
  readonly continues: string
  /** Commands that cancel the operation or show its status. */
  readonly next?: readonly string[]
  /** Queries the managers. @throws Failure when the operation has failed */
  poll(): Promise<OperationState<Result>>
}

export interface OperationWaitOptions {
  readonly display?: Display
  readonly timeoutMs?: number | undefined
}

/**
 * Polls until the operation has a result. Tolerates leader changes.
 * @throws Failure on Ctrl-C or timeout, in which case the operation continues in the background.
 * Errors from `poll` are rethrown, except for transient failures to reach a manager.
 */
export async function waitForOperation<Result>(
  context: CommandContext,
  operation: WatchedOperation<Result>,
  { display, timeoutMs = Infinity }: OperationWaitOptions = {},
): Promise<Result> {
  const { name, continues, next = [] } = operation
  const polling = { periodMs: POLL_MS, outageMs: UNAVAILABLE_MS, timeoutMs, continues, next }
  const waits = new WaitReporter(context, display !== undefined)
  const working = waitOf(WaitReason.WAIT_OPERATION, { subject: name, detail: continues })
  let activity: readonly string[] | undefined
  const why = (): readonly string[] => activity ?? waits.lines()
  const { result } = await poll(context, { ...polling, why }, async () => {
    const state = await operation.poll()
    if ('result' in state) return state
    waits.observe('wait' in state ? state.wait : working)
    const note = 'wait' in state ? waitText(state.wait) : state.note
    activity = 'wait' in state ? undefined : [note].filter(Boolean)
    const { percent = 0 } = state
    display?.show(name, { name, running: percent, wanted: 100, note, lines: [] })
    return undefined
  })
  return result
}

/** Returns the percentage completed, or 0 while the total is unknown. */
export function percentOf(done: number, total: number): number {
  return total === 0 ? 0 : Math.min(100, Math.floor((100 * done) / total))
}
