// Provides the sources of a task's mounts on this node.
import type { Mount, Task } from '../../../proto/index.ts'
import { failAs, ignoreCodes } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { HostFiles } from '../../../runtime/host-files.ts'
import type { HostPaths } from '../../../runtime/host-paths.ts'
import { type BundleMountDeps, withUnpackedBundles } from '../../bundles/mounts.ts'
import type { DataMarkDeps } from '../../volumes/marks.ts'
import { requireCurrentData, requireNotMoved } from '../../volumes/moved.ts'
import { volumeOfMount } from '../../../services/data/bound-volume.ts'
import type { EngineAdapter } from './adapter.ts'
import { createdSources, createdVolumeBody, volumeBodies } from './mounts.ts'
import type { NewDirectories } from './new-directories.ts'
import { type RecreateDeps, recreateVolumes } from './recreated-volumes.ts'

export interface TaskMountDeps extends BundleMountDeps, RecreateDeps {
  readonly fs: Fs
  readonly hostFiles: HostFiles
  readonly hostPaths: HostPaths
  readonly newDirectories: NewDirectories
  readonly stateDir: string
}

/**
 * Creates the volumes and directories that the task mounts. It is idempotent, and runs again if the
 * agent restarts before the container has started.
 * @param mounts the mounts in the task's spec, with templates expanded
 * @returns the mounts that the container gets
 */
export async function prepareMounts(
  deps: TaskMountDeps,
  task: Task,
  mounts: readonly Mount[],
  signal: AbortSignal,
): Promise<readonly Mount[]> {
  await requireTaskData(deps, task)
  await recreateVolumes(deps, task, mounts)
  await createSources(deps, task, mounts)
  signal.throwIfAborted()
  return withUnpackedBundles(deps, task, mounts, signal).catch(failAs('mount'))
}

/**
 * Checks that the node still has the task's data. Call it before anything creates a volume or
 * directory in its place, and again before the container starts, which may be much later.
 * @throws StatusError see requireData()
 */
export async function requireTaskData(deps: TaskMountDeps, { spec, storage }: Task): Promise<void> {
  const binds = spec?.container?.mounts.filter(({ bindVolume }) => bindVolume) ?? []
  const volumes = binds.flatMap(mount => volumeOfMount(mount)?.name ?? [])
  for (const [source, mark] of Object.entries(storage?.dataMarks ?? {}))
    await requireCurrentData(markDeps(deps, deps.adapter), volumes, source, mark)
  for (const name of Object.values(storage?.inheritedVolumes ?? {}))
    await requireNotMoved(markDeps(deps, deps.adapter), name)
}

/** Adds access to the engine's volumes, for reading and writing marks. */
export function markDeps<T>(deps: T, adapter: EngineAdapter): T & Pick<DataMarkDeps, 'volumes'> {
  const inspect = (name: string) => adapter.inspectVolume(name).catch(ignoreCodes('NotFound'))
  return { ...deps, volumes: { inspect } }
}

async function createSources(
  { adapter, newDirectories }: TaskMountDeps,
  task: Task,
  mounts: readonly Mount[],
): Promise<void> {
  // Order matters: the first create call sets a volume's options, and later calls just return the
  // existing volume.
  for (const volume of [...task.volumes.map(createdVolumeBody), ...volumeBodies(mounts)])
    await adapter.createVolume(volume).catch(failAs('mount'))
  for (const path of createdSources(task, mounts)) await newDirectories.create(path)
}
