// Reads the data that is set aside on this node.
// @see docs/design/volumes.md#set-aside-data
import { StatusError } from '../../runtime/errors.ts'
import { requireLocalVolume, requireUnused } from './engine-volumes.ts'
import { runScript } from './local-copy/tools.ts'
import { PRESERVE_FLAGS } from './rsync.ts'
import { recordPath } from './seed/record.ts'
import { fillWithinReserve, type SpaceDeps, usedBytes } from './space.ts'
import type { VolumeFileDeps } from './swap/files.ts'

type SetAsideDeps = VolumeFileDeps & SpaceDeps

/** Copies $1 into $2, and the seed record $3 to $4. A single file keeps its name in the volume. */
const COPY = `if [ -d "$1" ]; then from="$1/"; else from="$1"; fi &&
  rsync ${PRESERVE_FLAGS.join(' ')} --sparse --delete "$from" "$2/" && rm -rf "$4" &&
  if [ -d "$3" ]; then cp -aT "$3" "$4"; fi && sync -f "$2"`

/**
 * @param source a volume's name, or a host path
 * @throws StatusError NotFound
 */
export async function measureSetAside(
  deps: SetAsideDeps,
  source: string,
  signal: AbortSignal,
): Promise<number> {
  return usedBytes(deps, { isInUse: true, signal }, await pathOf(deps, source))
}

/**
 * Copies the data into the directory of a workspace, and flushes it to disk.
 * @throws StatusError NotFound, FailedPrecondition if a container uses it, or ResourceExhausted
 */
export async function copySetAside(
  deps: SetAsideDeps,
  source: string,
  path: string,
  signal: AbortSignal,
): Promise<void> {
  const isVolume = !source.startsWith('/')
  const from = await pathOf(deps, source)
  if (isVolume) await requireUnused(deps.volumes, source)
  const totalBytes = await usedBytes(deps, { isInUse: true, signal }, from)
  const records = [isVolume ? recordPath(from) : '', recordPath(path)]
  await fillWithinReserve(deps, { path, totalBytes }, signal, async either => {
    await runScript(deps, { isInUse: true, signal: either }, [COPY, from, path, ...records])
  })
  // A removal that began meanwhile may have hidden files from rsync.
  await pathOf(deps, source)
}

async function pathOf(deps: SetAsideDeps, source: string): Promise<string> {
  const path = source.startsWith('/')
    ? source
    : (await requireLocalVolume(deps.volumes, source)).path
  if ((await deps.hostFiles.kind(path)) !== '') return path
  throw new StatusError('NotFound', `${path}, which had the set-aside data, does not exist`)
}
