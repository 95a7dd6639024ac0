// Lets an agent be upgraded from 0.6, or downgraded to it, in mid-swap. 0.6 recorded the swaps of
// moves and restores in other ways. It may also have continued a swap since its phase was last
// written, so its records take precedence. Delete this file when 0.6 is no longer supported.
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { hasDirectory, hasMarker, runShell, setMarker, type VolumeFileDeps } from './files.ts'
import { readPhase, writePhase } from './record.ts'

/** Marks a restore's workspace while any data in the target volume came from the restore. */
const CLEARED = 'cleared'
const REMOVE_IF_EMPTY = '[ ! -d "$1" ] || rmdir --ignore-fail-on-non-empty "$1"'

/** Writes the marker without which 0.6 would take restored data for the old data. */
export function markCleared(
  deps: VolumeFileDeps,
  workspace: LocalEngineVolume,
  isCleared: boolean,
): Promise<void> {
  return setMarker(deps, workspace, CLEARED, isCleared)
}

/** Converts the state of an in-place restore to a phase. */
export async function adoptRestore(
  deps: VolumeFileDeps,
  workspace: LocalEngineVolume,
  target: LocalEngineVolume | undefined,
  aside: LocalEngineVolume | undefined,
): Promise<void> {
  const isCleared = await hasMarker(deps, workspace, CLEARED)
  if (!isCleared && !aside && !(await readPhase(deps, workspace))) return
  // 0.6 leaves empty directories where a swap that renames volumes expects none.
  if (aside && !isCleared) await runShell(deps, REMOVE_IF_EMPTY, aside.path)
  if (aside && isCleared && target && (await hasDirectory(deps, workspace)))
    await runShell(deps, REMOVE_IF_EMPTY, target.path)
  await writePhase(deps, aside ?? workspace, isCleared ? 'filling' : 'clearing')
}

/**
 * Converts the state of a move, or of a restore as a new volume. Its only record was a missing
 * directory, which a swap into an empty volume leaves too.
 */
export async function adoptMove(
  deps: VolumeFileDeps,
  workspace: LocalEngineVolume,
  target: LocalEngineVolume | undefined,
): Promise<void> {
  if (!(await hasDirectory(deps, workspace)) || (target && !(await hasDirectory(deps, target))))
    await writePhase(deps, workspace, 'filling')
}
