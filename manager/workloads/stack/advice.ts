// Tells the user which line of the file would make a change safer. Advice only adds text to the
// plan, and only for a service whose tasks this deploy replaces.
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { orderSuggestions } from '../../../services/spec/default-order.ts'
import type { ReadTx } from '../../state/store/types.ts'

export interface ServiceReplacement {
  /** The spec as the file declares it, without defaults. */
  readonly requested: ServiceSpec
  readonly before: Service
  readonly after: Service
}

/** Returns the risk and the line that removes it, or nothing. */
type Adviser = (tx: ReadTx, change: ServiceReplacement) => readonly string[]

const ADVISERS: readonly Adviser[] = [startFirstAdvice]

/** Call this once all services of the stack have been written to `tx`. */
export function adviceFor(tx: ReadTx, change: ServiceReplacement): readonly string[] {
  return ADVISERS.flatMap(advise => advise(tx, change))
}

function startFirstAdvice(_: ReadTx, { requested, after }: ServiceReplacement): readonly string[] {
  return after.spec ? orderSuggestions(requested, after.spec) : []
}
