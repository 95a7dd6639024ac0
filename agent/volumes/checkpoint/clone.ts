// Turns staged data into the volumes of a sealed copy, and deletes those again: the steps MEASURE,
// PLACE and DELETE.
// @see docs/design/clones.md#the-data
import pLimit from 'p-limit'
import type { CheckpointSource } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { type LocalEngineVolume, requireUnused } from '../engine-volumes.ts'
import { supportsReflinks } from '../local-copy.ts'
import { clearMoved } from '../moved.ts'
import { requireSpace } from '../space.ts'
import { allFinished } from '../suspension.ts'
import { COMPLETE, hasDirectory, hasMarker, removeVolume } from '../swap/files.ts'
import { SPARE_BYTES, STAGED } from '../swap/staging.ts'
import { Swap } from '../swap/swap.ts'
import { removeCopies, requireCopyNames } from './copies.ts'
import { findData } from './data.ts'
import { bytesInScope } from './scope.ts'
import type { CheckpointDeps } from './take.ts'

const CONCURRENT_VOLUMES = 4

/**
 * @param deps in which each source's volume refers to its data (see withDirectories())
 * @throws StatusError ResourceExhausted
 */
export async function requireRoomForCopies(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
  signal: AbortSignal,
): Promise<void> {
  const disk = await deps.volumes.directory()
  let bytes = sources.length * SPARE_BYTES
  for (const source of sources) {
    const data = await findData(deps, source)
    const from = data?.original ?? data?.path
    if (from !== undefined && !(await supportsReflinks(deps, from, disk)))
      bytes += await bytesInScope(deps, { isInUse: true, signal }, from, source.scope ?? undefined)
  }
  await requireSpace(deps, disk, bytes)
}

/**
 * The emptied copies stay until the managers remove them, because they record that this is done.
 * @throws StatusError FailedPrecondition if the node has another volume with one of the names
 */
export async function placeCopies(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
): Promise<void> {
  requireCopyNames(sources)
  const limit = pLimit(CONCURRENT_VOLUMES)
  await allFinished(sources.map(source => limit(() => place(deps, source))))
}

/** @throws StatusError FailedPrecondition if a container still refers to one of the volumes */
export async function deleteVolumes(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
): Promise<void> {
  const kept: string[] = []
  for (const source of sources) {
    // Without its copy, a request to place the volume that arrives late cannot create it again.
    if (source.copy !== '') await removeCopies(deps, [source])
    const volume = await deps.volumes.inspect(source.volume)
    // A plugin would delete the data on its storage system.
    if (volume?.driver !== 'local' || !hasLabels(volume, source)) continue
    if (!(await removeVolume(deps, volume))) kept.push(volume.name)
  }
  if (kept.length > 0)
    throw failedPrecondition(`a container still mounts volume ${kept.join(', ')}`)
}

async function place(deps: CheckpointDeps, source: CheckpointSource): Promise<void> {
  const { volume: name, labels, copy } = source
  const existing = await deps.volumes.inspect(name)
  if (existing && !hasLabels(existing, source))
    throw failedPrecondition(`the node already has a volume named ${name}`)
  await requireUnused(deps.volumes, name)
  await clearMoved(deps, name)
  await new Swap(deps, {
    target: { name, labels, options: {} },
    staged: copy,
    aside: undefined,
    findTarget: () => deps.volumes.inspect(name),
    requireStaged: () => requireFilled(deps, source),
  }).run()
}

/** The copy was either taken like a checkpoint's, or staged by a restore. */
async function requireFilled(
  deps: CheckpointDeps,
  source: CheckpointSource,
): Promise<LocalEngineVolume> {
  const copy = await deps.volumes.inspect(source.copy)
  if (copy && (await hasDirectory(deps, copy)))
    for (const marker of [COMPLETE, STAGED]) if (await hasMarker(deps, copy, marker)) return copy
  throw failedPrecondition(`the data for volume ${source.volume} has been removed from the node`)
}

function hasLabels(volume: LocalEngineVolume, { labels }: CheckpointSource): boolean {
  return Object.entries(labels).every(([key, value]) => volume.labels[key] === value)
}
