// Ensures that a confirmed plan is carried out only if it still holds.
// @see docs/design/stacks.md#confirmed-plans
import { hash } from 'node:crypto'
import { StatusError } from '../../runtime/errors.ts'

/**
 * What the user agrees to. Facts never include a hidden value, because a token would let its reader
 * test guesses. They include the spec version of the value's object instead. They also exclude what
 * changes by itself, such as task states, ages and sizes.
 */
export type PlanFacts = string | number | boolean | undefined | readonly PlanFacts[]

/** The same facts have the same digest on every manager. */
export function digestOf(facts: PlanFacts): string {
  return hash('sha256', JSON.stringify([facts]), 'base64url')
}

/**
 * Returns the token of the plan that has these facts. Call it in the transaction that writes.
 * @throws StatusError FailedPrecondition if the request has the token of another plan
 */
export function checkedPlanToken(
  request: { readonly planToken?: string | undefined },
  subject: string,
  facts: PlanFacts,
): string {
  const token = digestOf(facts)
  if (!request.planToken || request.planToken === token) return token
  throw new StatusError(
    'FailedPrecondition',
    `the plan for ${subject} has changed since it was shown; nothing was done`,
    { reason: 'stale-plan' },
  )
}
