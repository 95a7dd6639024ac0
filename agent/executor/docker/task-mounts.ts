// Provides the sources of a task's mounts on this node.
import type { Mount, Task } from '../../../proto/index.ts'
import { failAs } from '../../../runtime/errors.ts'
import type { HostPaths } from '../../../runtime/host-paths.ts'
import { type BundleMountDeps, withUnpackedBundles } from '../../bundles/mounts.ts'
import type { EngineAdapter } from './adapter.ts'
import { createdSources, createdVolumeBody, volumeBodies } from './mounts.ts'

export interface TaskMountDeps extends BundleMountDeps {
  readonly adapter: EngineAdapter
  readonly hostPaths: HostPaths
}

/**
 * Creates the volumes and directories that the task mounts. It is idempotent, and runs again if the
 * agent restarts before the container has started.
 * @param declared the mounts in the task's spec, with templates expanded
 * @returns the mounts that the container gets
 */
export async function prepareMounts(
  deps: TaskMountDeps,
  task: Task,
  declared: readonly Mount[],
  signal: AbortSignal,
): Promise<readonly Mount[]> {
  const mounts = declared
  await createSources(deps, task, mounts)
  signal.throwIfAborted()
  return withUnpackedBundles(deps, task, mounts, signal).catch(failAs('mount'))
}

async function createSources(
  { adapter, hostPaths }: TaskMountDeps,
  task: Task,
  mounts: readonly Mount[],
): Promise<void> {
  // Order matters: the first create call sets a volume's options, and later calls just return the
  // existing volume.
  for (const volume of [...task.volumes.map(createdVolumeBody), ...volumeBodies(mounts)])
    await adapter.createVolume(volume).catch(failAs('mount'))
  for (const path of createdSources(task, mounts)) await hostPaths.create(path)
}
