// Compose creates a service's container before its `pre_start` steps run, so the steps find the
// volumes that the service's image declares, filled with its files. Here, that container does not
// exist yet.
// @see docs/design/rollout.md#pre_start-steps
import { make } from '../../../proto/codec.ts'
import { type Mount, MountType, type Task, v1 } from '../../../proto/index.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import { isScratchTarget } from '../../../services/data/kept-volumes.ts'
import { containerName } from '../../../services/task/task.ts'
import type { EngineAdapter } from './adapter.ts'
import { mountBody } from './mounts.ts'

/**
 * Lets the engine fill the volumes, by creating a container of the service's image that never runs.
 * @param image the reference of the service's image on this node
 * @returns the step's mounts, which name the anonymous volumes that the slot will keep
 */
export async function withFilledVolumes(
  adapter: EngineAdapter,
  task: Task,
  image: string,
  mounts: readonly Mount[],
): Promise<readonly Mount[]> {
  const name = `${containerName(task)}.volumes`
  const volumes = mounts.filter(mount => mount.type === MountType.VOLUME && !mount.volumeSubpath)
  const host = { NetworkMode: 'none', Mounts: volumes.map(mountBody) }
  const body = { Image: image, Entrypoint: ['never-started'], HostConfig: host }
  await adapter.remove(name)
  await adapter.create(name, body, task.spec?.container?.platform ?? '')
  const mountAt = (target: string): Mount | undefined =>
    mounts.find(mount => normalPath(mount.target) === target)
  const created = ((await adapter.inspect(name))?.Mounts ?? [])
    .map(({ Destination, Name = '' }) => ({ target: normalPath(Destination), source: Name }))
    .filter(({ source }) => source !== '' && !volumes.some(each => each.source === source))
  await adapter.remove(name, true)
  let result = mounts
  for (const { target, source } of created) {
    const listed = mountAt(target)
    const isAnonymous = !listed || (volumes.includes(listed) && listed.source === '')
    if (!isAnonymous || !task.storage?.keepsVolumes || isScratchTarget(target)) {
      await adapter.removeVolume(source)
      continue
    }
    const mount = listed ?? make(v1.Mount, { type: MountType.VOLUME, target })
    result = [...result.filter(other => other !== listed), { ...mount, source }]
  }
  return withoutCopies(result, new Set(result.map(({ source }) => source)))
}

/** Returns the names of the mounted volumes that the engine already has. */
export async function existingVolumes(
  adapter: EngineAdapter,
  mounts: readonly Mount[],
): Promise<ReadonlySet<string>> {
  const names = new Set<string>()
  for (const { type, source } of mounts) {
    if (type !== MountType.VOLUME || source === '') continue
    if (await adapter.inspectVolume(source).catch(ignoreCodes('NotFound'))) names.add(source)
  }
  return names
}

/**
 * The engine gives an empty volume the owner and mode of the image's directory whenever it creates
 * a container, which would undo a step's `chown`.
 */
export function withoutCopies(
  mounts: readonly Mount[],
  names: ReadonlySet<string>,
): readonly Mount[] {
  return mounts.map(mount =>
    mount.type === MountType.VOLUME && mount.source !== '' && names.has(mount.source)
      ? { ...mount, volumeNoCopy: true }
      : mount,
  )
}
