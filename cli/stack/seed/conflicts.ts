// `git pull` changes nothing if one file conflicts. A deploy does the same, because the files may
// only be valid together, like those of a database that was committed by mistake.
import { SeedAction, SeedMode } from '../../../proto/index.ts'
import { SeedKind, pathKey } from '../../../services/project/seed.ts'
import type { SeedChange, SeedChanges } from './changes.ts'
import { SKIP_REASONS } from './policy.ts'
import { type SeedPlan, isFileChange, mayDiffer } from './transfer.ts'

const isRemoval = ({ entry }: SeedChange): boolean => entry.kind === SeedKind.REMOVED

/**
 * Withholds the changes of tracked files if one of them conflicts with a container's. A conflicting
 * removal withholds only removals, because it lasts for as long as containers use the file.
 * @param mountedFiles the files that are mounted individually, and so are independent of the others
 */
export function withoutPartialUpdate(
  found: SeedChanges,
  plan: SeedPlan,
  mountedFiles: readonly string[] = [],
): readonly [SeedChanges, SeedPlan] {
  const independent = new Set(mountedFiles.map(path => pathKey(Buffer.from(path))))
  const tracked = found.changes.filter(
    ({ mode, entry }) => mode === SeedMode.SEED_TRACKED && !independent.has(pathKey(entry.path)),
  )
  const conflicts = tracked.filter(
    change => plan.actions.get(change) === SeedAction.SEED_KEEP && mayDiffer(change),
  )
  if (conflicts.length === 0) return [found, plan]
  const actions = new Map(plan.actions)
  const withheld = new Map(found.withheld)
  for (const change of conflicts.every(isRemoval) ? tracked.filter(isRemoval) : tracked) {
    if (!isFileChange(actions.get(change))) continue
    actions.delete(change)
    if (!change.isDirectory) withheld.set(pathKey(change.entry.path), SKIP_REASONS.conflict)
  }
  return [
    { ...found, withheld },
    { ...plan, actions },
  ]
}
