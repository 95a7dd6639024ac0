// Masks values that the user may read, so that they are not on screen or in a CI log by accident.
// The fields are those that the managers hide from other users
// (services/permissions/hidden-values.ts).
import type { DeployStackResponse, StackStep } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { HIDDEN } from '../permissions/field.ts'

export const MASK = '••••••••'

/** Masks the value of a `NAME=value` entry, unless the manager has already hidden the value. */
export function maskEntry(entry: string): string {
  return entry.replace(/=(.*)/s, (all, value) => (value === HIDDEN ? all : `=${MASK}`))
}

/** Formats a command for display. An entrypoint and its arguments are hidden together. */
export function commandText(words: readonly string[]): string {
  return words.includes(HIDDEN) ? HIDDEN : words.map(shellQuote).join(' ')
}

/** Returns what to print for a step of the plan. */
export function shownStep(
  step: StackStep,
  { hidesValues }: Pick<DeployStackResponse, 'hidesValues'>,
  revealsValues = false,
): StackStep {
  if (revealsValues) return { ...step, ...step.revealed }
  const mayHaveValues = step.kind === 'service' || step.kind === 'network'
  if (hidesValues || !mayHaveValues || step.details.length === 0) return step
  const [before, after] = [JSON.stringify(HIDDEN), JSON.stringify('(changed)')]
  return {
    ...step,
    details: ['details are hidden because they may contain values, until the leader is upgraded'],
    fields: step.fields.map(({ path }) => ({ path, before, after })),
  }
}
