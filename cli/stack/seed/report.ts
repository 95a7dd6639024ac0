import { StackChange, type StackStep } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import type { SeedResult } from './transfer.ts'

const NAMED_MAX = 3

/** Adds the number of copied and removed files to the plan's steps. */
export function withSeeded(
  steps: readonly StackStep[],
  results: ReadonlyMap<string, SeedResult>,
): readonly StackStep[] {
  return steps.map(step => {
    const { copied = 0, removed = 0 } = (step.kind === 'path' && results.get(step.name)) || {}
    if (copied + removed === 0) return step
    const details = [
      ...(copied > 0 ? [`${pluralize(copied, 'file')} from this machine`] : []),
      ...(removed > 0 ? [`${pluralize(removed, 'file')} removed`] : []),
    ]
    const change = step.change === StackChange.KEEP ? StackChange.CHANGE : step.change
    return { ...step, change, details }
  })
}

export function seedWarnings(results: ReadonlyMap<string, SeedResult>): readonly string[] {
  return [...results].flatMap(([name, { kept }]) => {
    if (kept.length === 0) return []
    const more = kept.length > NAMED_MAX ? ` and ${kept.length - NAMED_MAX} more` : ''
    return `${name}: these files were not updated because containers also changed them: ${kept.slice(0, NAMED_MAX).join(', ')}${more}`
  })
}
