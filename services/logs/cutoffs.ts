import type { LogCutoff } from '../../proto/index.ts'
import { matches } from '../permissions/permissions.ts'

/** The number of stacks whose latest purge is stored. */
export const MAX_PURGES = 1_000

/** Returns the time of the first cutoff that matches the owner, or 0. */
export function cutoffMs(cutoffs: readonly LogCutoff[], owner: string): number {
  return cutoffs.find(each => matches(each.owner, owner))?.atMs ?? 0
}
