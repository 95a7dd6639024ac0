// A path that is missing in the first deploy becomes a directory, as it does with Compose. If it
// turns out to be a file, it gets a new volume. The old one stays, because revisions refer to it.
import { posix } from 'node:path'
import type { LocatePathsRequest, PathLocation } from '../../../proto/index.ts'
import { lateFileVolumeName } from '../../workloads/stack/paths/known-locations.ts'
import type { ControlDeps } from '../deps.ts'
import { contentOf } from '../volume/release.ts'

/** Replaces the location of each writable file whose volume is an empty directory. */
export async function withLateFiles(
  deps: ControlDeps,
  { stack, paths }: LocatePathsRequest,
  locations: readonly PathLocation[],
): Promise<readonly PathLocation[]> {
  const result: PathLocation[] = []
  for (const location of locations) {
    const path = paths.find(({ name }) => name === location.name)
    const isWritableFile = path?.isFile && path.mounts.some(({ readOnly }) => !readOnly)
    if (isWritableFile && location.fileName === '' && (await holdsNothing(deps, location))) {
      const volume = lateFileVolumeName(stack?.name ?? '', path.name)
      result.push({ ...location, volume, fileName: posix.basename(path.source) })
    } else result.push(location)
  }
  return result
}

async function holdsNothing(
  { store, clock, random, openStream }: ControlDeps,
  { volume: name, nodeId }: PathLocation,
): Promise<boolean> {
  const [volume] = store.view(tx => tx.byName('volume', name))
  if (!volume || !openStream || nodeId === '') return false
  if (volume.move || volume.backup || volume.marks.some(({ missing }) => missing)) return false
  const content = await contentOf({ clock, random, openStream }, { name, nodeId }).catch(
    () => 'unknown',
  )
  return content === 'empty' || (content === 'absent' && volume.marks.length === 0)
}
