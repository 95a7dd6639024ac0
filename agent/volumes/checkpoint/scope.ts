// Applies a PathScope with the host's tools.
// @see docs/design/checkpoints.md#overlapping-paths
import type { PathScope } from '../../../proto/index.ts'
import { isWithin } from '../../../services/data/host-path.ts'
import { WHOLE_SCOPE } from '../../../services/data/path-scope.ts'
import type { CopyPass } from '../local-copy/tools.ts'
import { type SpaceDeps, usedBytes } from '../space.ts'

/** Returns the options with which rsync neither copies nor deletes anything outside the scope. */
export function rsyncFilters({ only, skipped }: PathScope): readonly string[] {
  const excluded = skipped.map(path => `--exclude=/${literal(path)}`)
  if (only.includes('')) return excluded
  const included = only.flatMap(path => [
    ...path.split('/').map((_, at, all) => literal(all.slice(0, at + 1).join('/'))),
    `${escaped(path)}/**`,
  ])
  return [...excluded, ...included.map(pattern => `--include=/${pattern}`), '--exclude=*']
}

/** Returns the disk space that the covered part of a directory occupies. */
export async function bytesInScope(
  deps: SpaceDeps,
  pass: CopyPass,
  root: string,
  { only, skipped }: PathScope = WHOLE_SCOPE,
): Promise<number> {
  const sum = async (paths: readonly string[]): Promise<number> => {
    let bytes = 0
    for (const path of paths)
      if (!paths.some(outer => outer !== path && isWithin(path, outer)))
        bytes += await usedBytes(deps, pass, path === '' ? root : `${root}/${path}`)
    return bytes
  }
  const inner = skipped.filter(path => only.some(each => each === '' || isWithin(path, each)))
  return Math.max(0, (await sum(only)) - (await sum(inner)))
}

/** rsync interprets backslashes only in a pattern that has a wildcard. */
function literal(path: string): string {
  return /[*?[]/.test(path) ? escaped(path) : path
}

function escaped(path: string): string {
  return path.replaceAll(/[*?[\\]/g, String.raw`\$&`)
}
