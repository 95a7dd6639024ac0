// Passes a container's anonymous volumes on to the next container of its slot.
import { make } from '../../../proto/codec.ts'
import { type Mount, MountType, type Task, v1 } from '../../../proto/index.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import { volumeTargetsOf } from '../../../services/docker/images/content.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import {
  hasExplicitMount,
  isAnonymousMount,
  isScratchTarget,
} from '../../../services/data/kept-volumes.ts'
import type { Observation } from '../types.ts'
import type { ContainerInspectData, EngineAdapter } from './adapter.ts'
import { type DataMarkDeps, isUnmarked } from '../../volumes/marks.ts'
import { isStepTask } from '../../../services/release/pre-start.ts'

const GENERATED_NAME = /^[0-9a-f]{64}$/

/** Whether only the volumes that the task mounts by name belong to a slot. The others are its own. */
export function borrowsVolumes(task: Partial<Task>): boolean {
  return Boolean(task.keepsOutput || task.oneOffSource) || isStepTask({ spec: task.spec ?? null })
}

/** Returns the container's anonymous volumes, including those that it has inherited. */
export function observedVolumes(
  task: Partial<Task>,
  { Mounts: mounts, HostConfig: host }: Partial<ContainerInspectData>,
): Pick<Observation, 'anonymousVolumes' | 'ownVolumes'> {
  const all = (mounts ?? [])
    .map(({ Destination, Name = '' }) => [normalPath(Destination), Name] as const)
    .filter(([target, name]) => GENERATED_NAME.test(name) && !hasExplicitMount(task.spec, target))
  const own = borrowsVolumes(task)
    ? all.filter(([, name]) => !host?.Mounts?.some(({ Source }) => Source === name))
    : []
  const kept = all.filter(entry => !own.includes(entry) && !isScratchTarget(entry[0]))
  return {
    ...(kept.length > 0 && { anonymousVolumes: Object.fromEntries(kept) }),
    ...(own.length > 0 && { ownVolumes: Object.fromEntries(own) }),
  }
}

/**
 * Returns the mounts with the task's inherited volumes wherever the engine would create anonymous
 * ones. A volume that no longer exists is not recreated under its name, so that the managers
 * notice the loss.
 */
export async function withInheritedVolumes(
  adapter: Pick<EngineAdapter, 'inspectImage' | 'inspectVolume'>,
  { storage }: Task,
  image: { readonly reference: string; readonly mounts: readonly Mount[] },
): Promise<readonly Mount[]> {
  const inherited = Object.entries(storage?.inheritedVolumes ?? {})
  if (inherited.length === 0) return image.mounts
  const declared = volumeTargetsOf(await adapter.inspectImage(image.reference))
  let { mounts } = image
  for (const [target, source] of inherited) {
    const listed = mounts.find(mount => normalPath(mount.target) === target)
    if (listed ? !isAnonymousMount(listed) : !declared.includes(target)) continue
    const volume = await adapter.inspectVolume(source).catch(ignoreCodes('NotFound'))
    if (!volume) continue
    const mount = listed ?? make(v1.Mount, { type: MountType.VOLUME, target })
    mounts = [...mounts.filter(other => other !== listed), { ...mount, source }]
  }
  return mounts
}

/**
 * Whether a container that belongs to no task may have volumes that its service keeps. Kept volumes
 * have a mark, unless the daemon cannot access them.
 */
export async function mayHaveKeptVolumes(
  deps: DataMarkDeps,
  inspect: ContainerInspectData,
): Promise<boolean> {
  for (const name of Object.values(observedVolumes({ spec: null }, inspect).anonymousVolumes ?? {}))
    if (!(await isUnmarked(deps, name))) return true
  return false
}
