// The part of a volume that a checkpoint covers.
// @see docs/design/checkpoints.md#overlapping-paths
import type { PathScope } from '../../proto/index.ts'
import { isWithin, pathsOverlap } from './path-overlap.ts'

export const WHOLE_SCOPE: PathScope = { only: [''], skipped: [] }

/** Whether a copy needs the path, because it is covered or leads to one that is. */
export function isInScope({ only, skipped }: PathScope, path: string): boolean {
  if (skipped.some(each => isWithin(path, each))) return false
  return only.some(each => each === '' || pathsOverlap(path, each))
}
