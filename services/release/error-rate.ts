// Decides whether a new revision returns mostly 5xx responses where the working one did not.
import type { ResponseCounts } from '../../proto/index.ts'

/** Many programs listen first, and return errors until they have started. */
export const LASTING_MS = 15_000
/** The errors must continue into the last RECENT_MS of that time. */
const RECENT_MS = 4_000
const ERRORS_MIN = 10
/** The largest share of 5xx responses that counts as few. */
const FEW = 0.1
export const STRAY_MAX = 4
/** If the working revision had many errors too, it must have succeeded this many times as often. */
const SUCCESS_RATIO = 4

export interface ResponseSample {
  /** Monotonic. */
  readonly atMs: number
  /** The responses of the new tasks and of the others, summed since some earlier time. */
  readonly counts: ResponseCounts
  /** The part of `counts` that tasks sent after they had run for LASTING_MS. */
  readonly warm: ResponseCounts
}

/**
 * Returns the counts that fail the revision, or undefined.
 * @param samples oldest first. Only what followed the first one is judged.
 * @param baseline the working revision's latest responses, in the `others` fields
 */
export function failingResponses(
  samples: readonly ResponseSample[],
  baseline: ResponseCounts,
): ResponseCounts | undefined {
  const [first, last] = [samples[0], samples.at(-1)]
  if (!first || !last) return undefined
  const since = ({ counts }: ResponseSample, key: keyof ResponseCounts): number =>
    last.counts[key] - counts[key]
  const areMostErrors = (from: ResponseSample): boolean =>
    since(from, 'errors') > since(from, 'total') / 2
  const ago = (ms: number): ResponseSample =>
    samples.findLast(each => each.atMs <= last.atMs - ms) ?? first
  // The errors must have begun at least LASTING_MS ago. Successes before they began do not count.
  const period = ago(LASTING_MS)
  const before = samples[samples.indexOf(period) - 1]
  if (!before || period.counts.errors === first.counts.errors) return undefined
  const isSparse = since(before, 'total') < 2 * ERRORS_MIN
  const from = isSparse ? first : before
  const hasBegun =
    period.counts.errors - from.counts.errors > (period.counts.total - from.counts.total) / 2
  if (!hasBegun || !areMostErrors(from) || !areMostErrors(ago(RECENT_MS))) return undefined
  // Tasks start one after another, so their start-up errors can last longer than LASTING_MS in all.
  // The errors must therefore also come from tasks that have had time to start.
  const { warm } = ago(RECENT_MS)
  if (last.warm.errors - warm.errors <= (last.warm.total - warm.total) / 2) return undefined
  // If the old tasks fail too, the cause is something that they share.
  if (since(period, 'othersErrors') > since(period, 'othersTotal') / 2) return undefined
  const counts = { ...baseline, total: since(from, 'total'), errors: since(from, 'errors') }
  const isWorse = counts.errors > toleratedShare(baseline) * counts.total
  return counts.errors >= ERRORS_MIN && isWorse ? counts : undefined
}

/** Returns the largest share of errors that does not fail a new revision. */
export function toleratedShare({ othersTotal, othersErrors }: ResponseCounts): number {
  if (othersErrors <= Math.max(STRAY_MAX, FEW * othersTotal)) return 0.5
  return 1 - (1 - othersErrors / othersTotal) / SUCCESS_RATIO
}

/** Whether most of the latest responses are errors, or undefined if there were none. */
export function hasRecentErrors(samples: readonly ResponseSample[]): boolean | undefined {
  const last = samples.at(-1)
  // Samples may be further apart than LASTING_MS.
  const earlier = samples.slice(0, -1)
  const from =
    last && (earlier.find(({ atMs }) => atMs >= last.atMs - LASTING_MS) ?? earlier.at(-1))
  if (!last || !from || last.counts.total === from.counts.total) return undefined
  return last.counts.errors - from.counts.errors > (last.counts.total - from.counts.total) / 2
}
