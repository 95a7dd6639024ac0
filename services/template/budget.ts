// Limits the work of a template. Go has no limits, but here users' templates run inside agents and
// managers, on the thread that also runs Raft.
import { entriesOf } from './value.ts'

/** Maximum length of a template's output, and of a string that a function builds. */
export const TEMPLATE_OUTPUT_MAX = 4 * 1024 * 1024
const CHARACTERS_PER_STEP = 32
const ENTRIES_PER_STEP = 4

/** A step is a statement, an operand, an iteration, or a similar amount of work on data. */
export interface TemplateBudget {
  limit: number
  spent: number
}

export const templateBudget = (limit: number): TemplateBudget => ({ limit, spent: 0 })

/** The steps needed to search a value, without reading the values that it contains. */
export function lookupSteps(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array)
    return value.length / CHARACTERS_PER_STEP
  return ((Array.isArray(value) ? value : entriesOf(value))?.length ?? 0) / ENTRIES_PER_STEP
}

/** The steps needed to read or build a whole value. */
export function valueSteps(value: unknown): number {
  if (value instanceof Uint8Array) return lookupSteps(value)
  const parts: readonly unknown[] | undefined = Array.isArray(value) ? value : entriesOf(value)
  if (parts === undefined) return lookupSteps(value)
  return parts.reduce((sum: number, part) => sum + valueSteps(part), lookupSteps(parts))
}

/** Called before building a string that can be much longer than a function's arguments. */
export function requireResultLength(length: number): void {
  if (length > TEMPLATE_OUTPUT_MAX)
    throw new Error(`the result exceeds the limit of ${TEMPLATE_OUTPUT_MAX} characters`)
}
