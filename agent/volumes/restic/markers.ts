// A restored cluster leaves a marker in its original's repository, so that users who know only that
// location discover the newer backups. A marker is an unverified snapshot, so it is never listed,
// restored or counted as a backup. If the original is still running, its next backup removes it.
import { isLocked } from './errors.ts'
import { LIST_MS, type ResticProcess } from './process.ts'
import { type ResticSnapshot, tagValue, UNVERIFIED_TAG } from './snapshots.ts'

const MARKER_TAG = 'restored='
/** Keeps `restic restore latest` from selecting a marker. */
const MARKER_TIME = '2000-01-01 00:00:00'

export function markedRestoreIds(snapshots: readonly ResticSnapshot[]): readonly string[] {
  const ids = snapshots.flatMap(({ tags }) => tagValue(tags, MARKER_TAG) ?? [])
  return [...new Set(ids)].filter(id => /^[\da-z]+$/.test(id))
}

/** Does nothing while the repository is locked, because the original may be pruning it. */
export async function writeMarker(restic: ResticProcess, restoreId: string): Promise<void> {
  const tags = `${UNVERIFIED_TAG},${MARKER_TAG}${restoreId}`
  const backup = ['backup', '--host', 'skein', '--tag', tags, '--time', MARKER_TIME]
  // This removes only locks that restic itself considers stale.
  await restic.run(['unlock'], { limitMs: LIST_MS })
  const { code, stderr } = await restic.attempt(
    [...backup, '--stdin', '--stdin-filename', '.skein-restored'],
    { hasPlaceholderInput: true, isWriter: true },
  )
  if (code !== 0 && !isLocked(stderr)) throw restic.failure(stderr)
}
