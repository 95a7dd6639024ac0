import { groupBy } from '../../runtime/collections.ts'
import type { CommandContext } from '../context.ts'

/**
 * Prints compose file warnings. A warning that applies to several services is printed once, with a
 * count.
 */
export function printWarnings(context: CommandContext, warnings: readonly string[]): void {
  const groups = groupBy(warnings, warning =>
    warning.replace(/^\S+:\d+:\d+: (?:\S*?([^.\s[\]]+)(?:\[\d+\])*: )?/, '$1: '),
  )
  for (const [first = '', ...others] of groups.values()) {
    const more = others.length === 0 ? '' : ` (and ${others.length} more like this)`
    context.stderr.write(`Warning: ${first}${more}\n`)
  }
}
