// Finds the data that a checkpoint copies or replaces.
import type { CheckpointSource } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { isOnNetwork, mountsAround, mountsOf } from '../../../runtime/host-paths.ts'
import type { BackupDeps } from '../backup.ts'
import { type LocalEngineVolume, requireLocalVolume } from '../engine-volumes.ts'
import { nameOf } from './copies.ts'

/**
 * Returns undefined if the source does not exist.
 * @param deps in which the source's volume refers to its data (see withDirectories())
 * @throws StatusError FailedPrecondition if other hosts may write to the data
 */
export async function findData(
  deps: BackupDeps,
  source: CheckpointSource,
): Promise<LocalEngineVolume | undefined> {
  const { volume, directory } = source
  const exists = directory
    ? await deps.hostPaths.kind(directory)
    : await deps.volumes.inspect(volume)
  if (!exists) return undefined
  const data = await requireLocalVolume(deps.volumes, volume)
  const remote = (await mountsWithin(deps, data.path)).find(({ isRemote }) => isRemote)
  if (!remote) return data
  const message = `${nameOf(source)} contains a network file system at ${remote.point}; unmount it, or list the data in x-skein.checkpoint.exclude`
  throw new StatusError('FailedPrecondition', message)
}

/** Returns the file systems that are mounted at the path or below it. */
export async function mountsWithin(
  deps: BackupDeps,
  path: string,
): Promise<readonly { readonly point: string; readonly isRemote: boolean }[]> {
  const table = await mountTable(deps)
  return mountsOf(table)
    .filter(({ point }) => `${point}/`.startsWith(`${path}/`))
    .map(({ point }) => ({ point, isRemote: isOnNetwork(table, point) }))
}

export async function areOnOneMount(deps: BackupDeps, a: string, b: string): Promise<boolean> {
  const table = await mountTable(deps)
  return mountsAround(table, a).at(-1)?.point === mountsAround(table, b).at(-1)?.point
}

async function mountTable({ fs }: BackupDeps): Promise<string> {
  return decodeUtf8(await fs.read('/proc/self/mountinfo'))
}
