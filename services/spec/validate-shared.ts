// Rejects a `shared` setting that the rest of the spec contradicts.
import { type Mount, MountType, type ServiceSpec, VolumeLocality } from '../../proto/index.ts'
import { isGlobal, isJob } from '../service/service.ts'
import { isRemote } from '../data/volume-driver.ts'
import type { FailValidation } from './check.ts'

export function validateSharedMounts(spec: ServiceSpec, fail: FailValidation): void {
  for (const [i, mount] of (spec.task?.container?.mounts ?? []).entries()) {
    const problem = mount.volumeShared === undefined ? undefined : sharingConflict(spec, mount)
    if (problem) fail(`task.container.mounts[${i}].volumeShared`, problem)
  }
}

/** Returns why the mount cannot have its `shared` setting, if it cannot. */
export function sharingConflict(spec: ServiceSpec, mount: Mount): string | undefined {
  const { type, source, volumeShared, volumeLocality, volumeDriver, volumeOptions } = mount
  if (source === '' || (type !== MountType.VOLUME && type !== MountType.BIND))
    return 'is only supported for named volumes and host paths'
  const isLocal = !isRemote(volumeDriver, volumeOptions)
  if (volumeShared) {
    if (/\.Task\.|\.Node\./.test(source))
      return 'cannot be true for a source that is named after the slot, the task or the node'
    if (isLocal && type === MountType.VOLUME && isGlobal(spec))
      return 'cannot be true for a global service, which has a copy on each node'
    return volumeLocality === VolumeLocality.PREFERRED
      ? 'cannot be true with preferred locality, which lets a replica start on another copy'
      : undefined
  }
  if (source.includes('.Task.')) return undefined
  if (type === MountType.BIND || !isLocal)
    return 'can be false only for a local volume; put {{.Task.Slot}} in the source instead'
  return isJob(spec) ? 'cannot be false for a job' : undefined
}
