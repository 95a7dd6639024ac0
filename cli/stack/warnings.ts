import type { Context } from '../context.ts'

/**
 * Prints warnings of compose files. One that several services share is printed once, with its
 * number.
 */
export function printWarnings(context: Context, warnings: readonly string[]): void {
  const groups = new Map<string, string[]>()
  for (const warning of warnings) {
    const key = warning.replace(/^\S+:\d+:\d+: (?:\S*?([^.\s[\]]+)(?:\[\d+\])*: )?/, '$1: ')
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [warning])
    else group.push(warning)
  }
  for (const [first = '', ...others] of groups.values()) {
    const more = others.length === 0 ? '' : ` (and ${others.length} more of this kind)`
    context.stderr.write(`Warning: ${first}${more}\n`)
  }
}
