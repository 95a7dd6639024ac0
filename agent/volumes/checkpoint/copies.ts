// The staging volumes that hold a checkpoint's copies.
import type { CheckpointSource } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { isCopyName } from '../../../services/data/checkpoint.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { type CopyPass, runScript } from '../local-copy/tools.ts'
import { findAside, openAside } from '../swap/aside.ts'
import {
  besideData,
  COMPLETE,
  hasDirectory,
  hasMarker,
  moveData,
  type VolumeFileDeps,
} from '../swap/files.ts'
import { removeStaging, SPARE, SPARE_BYTES } from '../swap/staging.ts'

/** The bytes are random, because some file systems compress zeros. */
const MAKE_SPARE = `[ -s "$1" ] || head -c ${SPARE_BYTES} /dev/urandom > "$1"`

export async function addSpare(
  deps: VolumeFileDeps,
  copy: LocalEngineVolume,
  pass: CopyPass,
): Promise<void> {
  await runScript(deps, pass, [MAKE_SPARE, besideData(copy, SPARE)])
}

/** @throws StatusError FailedPrecondition if the copy is missing or incomplete */
export async function requireComplete(
  deps: VolumeFileDeps,
  source: CheckpointSource,
): Promise<LocalEngineVolume> {
  const copy = await deps.volumes.inspect(source.copy)
  const hasData = copy && (await hasDirectory(deps, copy))
  if (hasData && (await hasMarker(deps, copy, COMPLETE))) return copy
  const problem = hasData ? 'is incomplete' : 'has been removed from the node'
  throw new StatusError('FailedPrecondition', `the copy of ${nameOf(source)} ${problem}`)
}

export function nameOf({ volume, directory }: CheckpointSource): string {
  return directory || `volume ${volume}`
}

/** @throws StatusError InvalidArgument if a request would overwrite or delete a user's volume */
export function requireCopyNames(sources: readonly Pick<CheckpointSource, 'copy'>[]): void {
  const other = sources.find(({ copy }) => !isCopyName(copy))
  if (other)
    throw new StatusError('InvalidArgument', `volume ${other.copy} is not a checkpoint's copy`)
}

/** @throws StatusError FailedPrecondition if a container refers to one of the copies */
export async function removeCopies(
  deps: VolumeFileDeps,
  sources: readonly Pick<CheckpointSource, 'copy'>[],
): Promise<void> {
  requireCopyNames(sources)
  const kept: string[] = []
  for (const { copy } of sources) if (!(await removeStaging(deps, copy))) kept.push(copy)
  if (kept.length === 0) return
  const message = `cannot remove volume ${kept.join(', ')}; remove the containers that mount it`
  throw new StatusError('FailedPrecondition', message)
}

/** Renames copies to ordinary volumes, which are labeled as set aside. */
export async function setCopiesAside(
  deps: VolumeFileDeps,
  sources: readonly CheckpointSource[],
): Promise<void> {
  requireCopyNames(sources)
  for (const source of sources) {
    const { volume, aside: name } = source
    const copy = await deps.volumes.inspect(source.copy)
    // The marker is removed after the rename, and before the copy's directory is created again.
    if (copy && (await hasMarker(deps, copy, COMPLETE)) && (await hasDirectory(deps, copy)))
      await moveData(deps, copy, await openAside(deps, name, volume))
    else if (!(await findAside(deps, name, volume)))
      throw new StatusError('NotFound', `the copy of ${volume} has been removed from the node`)
    await removeCopies(deps, [source])
  }
}
