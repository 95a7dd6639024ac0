// Staging volumes hold data on its way into a volume: the workspace of a move or restore, or a
// checkpoint's copy. Users can neither see nor mount them.
import { StatusError } from '../../../runtime/errors.ts'
import { isWorkspace } from '../../../services/data/workspace-volume.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { besideData, COMPLETE, removeVolume, runShell, type VolumeFileDeps } from './files.ts'

/** A file whose deletion lets the engine create or remove a volume on a full disk. */
export const SPARE = 'spare'
export const SPARE_BYTES: number = 4 * 2 ** 20
/** A file with the ID of the snapshot that has been restored in full. */
export const STAGED = 'staged'

/** Returns a staging volume, and creates it if necessary. */
export async function openStaging(
  { volumes }: VolumeFileDeps,
  name: string,
  labels: LocalEngineVolume['labels'] = {},
): Promise<LocalEngineVolume> {
  return (await volumes.inspect(name)) ?? volumes.create({ name, labels, options: {} })
}

/**
 * Removes a staging volume that the managers no longer refer to. Its markers are removed first, so
 * that the remains of an interrupted removal do not pass for complete data.
 * @returns false if a container references the volume
 * @throws StatusError InvalidArgument for any other volume, such as set-aside data
 */
export async function removeStaging(deps: VolumeFileDeps, name: string): Promise<boolean> {
  if (!isWorkspace(name))
    throw new StatusError('InvalidArgument', `volume ${name} is not a staging volume`)
  const staging = await deps.volumes.inspect(name)
  if (!staging) return true
  const files = [COMPLETE, STAGED, SPARE].map(file => besideData(staging, file))
  await runShell(deps, 'rm -f "$@" && sync "$(dirname "$1")"', ...files)
  return removeVolume(deps, staging)
}

/**
 * Returns the name of the file that keeps an empty volume reserved for the staged data. The engine
 * would otherwise populate the volume from an image.
 */
export function reservationName(staging: string): string {
  return `.${staging}`
}
