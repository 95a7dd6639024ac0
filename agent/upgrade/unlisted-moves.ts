// Lets a volume move away from a node with 0.6, which sends no listing of its files. A leader with
// 0.6 drops the listing's token too. Delete this file when 0.6 is no longer supported, together
// with FetchVolume.changed_since_ms.
import type { FetchVolume } from '../../proto/index.ts'
import type { CopyPass, LocalCopyDeps } from '../volumes/local-copy/tools.ts'
import { suspectFiles } from '../volumes/move-listing.ts'

/** Makes rsync compare the files under `path` that were unsettled according to their mtimes. */
export function suspectModified(
  deps: LocalCopyDeps,
  pass: CopyPass,
  path: string,
  { changedSinceMs }: FetchVolume,
): Promise<void> {
  const test = changedSinceMs > 0 ? ['-newermt', `@${(changedSinceMs / 1_000).toFixed(3)}`] : []
  return suspectFiles(deps, pass, path, test)
}
