// Derives Mount.bindVolume from the volumes that represent a stack's directories, and tells a
// task's node whether to mount the directory or an engine volume.
import { posix } from 'node:path'
import { make } from '../../../../proto/codec.ts'
import {
  type Mount,
  MountType,
  type Service,
  type ServiceSpec,
  type Task,
  v1,
  type Volume,
  VolumeLocality,
} from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import {
  boundDirectory,
  directoryOn,
  volumeOfMount,
  withBindVolumes,
} from '../../../../services/data/bound-volume.ts'
import { isSystemPath, isWithin, normalPath } from '../../../../services/data/host-path.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { FILE_LABEL } from '../../../../services/project/project-path.ts'
import { isGlobal } from '../../../../services/service/service.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { mapRetainedSpecs } from '../../../../services/release/working-revision.ts'

/** Returns the volumes for the relative paths that the stack has bound on a node. */
export function directoriesOf(tx: ReadTx, stack: string | undefined): readonly Volume[] {
  if (stack === undefined) return []
  return tx
    .list('volume')
    .filter(({ directory, spec }) => directory && spec?.annotations?.labels[STACK_LABEL] === stack)
}

/** Returns a function that computes Mount.bindVolume for the mounts of a service and its tasks. */
export function bindVolumeResolver(tx: ReadTx, spec: ServiceSpec): (mount: Mount) => string {
  let volumes: readonly Volume[] | undefined
  return mount => {
    if (mount.type !== MountType.BIND || mount.source.includes('{{')) return ''
    const path = normalPath(mount.source)
    if (isSystemPath(path)) return ''
    volumes ??= directoriesOf(tx, spec.annotations?.labels[STACK_LABEL])
    const volume = volumes.find(({ directory }) => directory && isWithin(path, directory.path))
    if (!volume?.directory || (boundDirectory(volume) && usesEachNode(spec, mount))) return ''
    const file = volume.spec?.annotations?.labels[FILE_LABEL]
    return posix.join(nameOf(volume), file ?? posix.relative(volume.directory.path, path))
  }
}

/** Whether the bind mount refers to the path on whichever node runs the task. */
export function usesEachNode(spec: ServiceSpec, { volumeLocality }: Mount): boolean {
  return isGlobal(spec) || volumeLocality === VolumeLocality.PREFERRED
}

/** Recomputes Mount.bindVolume. Returns the same object if nothing changes. */
export function withDirectoryVolumes(tx: ReadTx, spec: ServiceSpec): ServiceSpec {
  const task = spec.task && withBindVolumes(spec.task, bindVolumeResolver(tx, spec))
  return task === spec.task ? spec : { ...spec, task }
}

/** Like withDirectoryVolumes(), but for all specs of a service. */
export function linkedService(tx: ReadTx, service: Service): Service {
  return mapRetainedSpecs(service, spec => withDirectoryVolumes(tx, spec))
}

/** Returns the volume that a bind mount belongs to. */
export function volumeOfBind(tx: ReadTx, mount: Mount): Volume | undefined {
  return mount.bindVolume ? tx.byName('volume', volumeOfMount(mount)?.name ?? '')[0] : undefined
}

/** Sets TaskStorage.unboundVolumes, in the transaction that assigns the task to the node. */
export function withUnboundVolumes(tx: ReadTx, task: Task, nodeId: string): Task {
  const names = claimsOfSpec(task.spec)
    .flatMap(({ mount }) => volumeOfBind(tx, mount) ?? [])
    .filter(volume => directoryOn(volume, nodeId) === undefined)
    .map(nameOf)
  if (names.length === 0) return task
  const unboundVolumes = [...new Set(names)]
  return { ...task, storage: make(v1.TaskStorage, { ...task.storage, unboundVolumes }) }
}

/**
 * Returns the spec with plain bind mounts for the volumes that are still bound. Their host path
 * records are kept, so that other workloads that mount the same path find its node.
 */
export function withHostDirectories(tx: ReadTx, spec: ServiceSpec): ServiceSpec {
  const volumeOf = (mount: Mount): string =>
    boundDirectory(volumeOfBind(tx, mount)) ? '' : mount.bindVolume
  return { ...spec, task: spec.task && withBindVolumes(spec.task, volumeOf) }
}

/** Returns, for each volume that a service mounts, whether any of the mounts is writable. */
export function volumeWritability(tx: ReadTx): ReadonlyMap<string, boolean> {
  const written = new Map<string, boolean>()
  for (const { spec } of tx.list('service'))
    for (const { name, writes } of claimsOfSpec(spec?.task))
      if (name && !written.get(name)) written.set(name, writes)
  return written
}
