// Compares the traffic of canary tasks with that of the other tasks.
// @see docs/design/judge.md#traffic-of-a-canary
import type { CanaryCounts, ResponseCounts } from '../../proto/index.ts'

/** The accepted and reset TCP connections of the canary tasks, and those of the other tasks. */
export type ConnectionComparison = Omit<CanaryCounts, 'tasks' | 'others' | 'responses'>

/** Fewer 5xx responses than this are treated as noise. */
const ERRORS_MIN = 5
/** The canary's odds of a 5xx response must exceed those of the other tasks by this factor. */
const ODDS_RATIO = 2
/** The canary's share of 5xx responses must exceed that of the other tasks by this margin. */
const ERROR_MARGIN = 0.01
/** The probability that a canary that is as good as the other tasks is ever judged to be worse. */
const FALSE_ALARM = 0.001
/** Fewer connection resets than this are treated as noise. */
const RESETS_MIN = 10
/** A canary fails if its reset rate exceeds twice that of the other tasks by this margin. */
const RESET_MARGIN = 0.05

/**
 * Whether the canary's share of 5xx responses is both much higher than that of the other tasks and
 * too high to be chance. May be called after every sample.
 */
export function hasMoreServerErrors(counts: ResponseCounts): boolean {
  const { total, errors, othersTotal, othersErrors } = counts
  if (errors < ERRORS_MIN || othersTotal === 0) return false
  const [share, othersShare] = [errors / total, othersErrors / othersTotal]
  const isMuchHigher =
    share > othersShare + ERROR_MARGIN &&
    share * (1 - othersShare) > ODDS_RATIO * othersShare * (1 - share)
  return isMuchHigher && isSignificant(counts)
}

/**
 * A sequential likelihood ratio test. If all tasks are equally good, each error comes from the
 * canary with a probability equal to the canary's share of the traffic. Dividing the likelihood
 * ratio by the number of errors plus 1 gives a lower bound of a mixture martingale, so by Ville's
 * inequality FALSE_ALARM holds no matter how often the test is repeated.
 */
function isSignificant({ total, errors, othersTotal, othersErrors }: ResponseCounts): boolean {
  const allErrors = errors + othersErrors
  const pooledShare = allErrors / (total + othersTotal)
  const term = (observed: number, responses: number): number =>
    observed === 0 ? 0 : observed * Math.log(observed / (pooledShare * responses))
  const logRatio = term(errors, total) + term(othersErrors, othersTotal)
  return logRatio >= Math.log((allErrors + 1) / FALSE_ALARM)
}

/** Whether the canary refuses or resets a much larger share of connections than the old tasks. */
export function hasHigherFailureRate({
  accepted,
  reset,
  othersAccepted,
  othersReset,
}: ConnectionComparison): boolean {
  if (reset < RESETS_MIN || othersAccepted + othersReset === 0) return false
  return (
    reset / (accepted + reset) > (2 * othersReset) / (othersAccepted + othersReset) + RESET_MARGIN
  )
}
