// A relative path that is deployed on a node is a bind mount of the user's directory, and also a
// volume. The volume is "bound" while its data is in that directory. After a move or a restore, the
// spec still has the bind mount, but the node mounts an engine volume in its place.
import {
  type Mount,
  MountType,
  type ServiceSpec,
  type Task,
  type TaskSpec,
  type Volume,
} from '../../proto/index.ts'

/** Returns the named volume that a volume mount or a bind mount refers to. */
export function volumeOfMount(
  mount: Pick<Mount, 'type' | 'source' | 'volumeSubpath' | 'bindVolume'>,
): { readonly name: string; readonly subpath: string } | undefined {
  const { type, source, volumeSubpath, bindVolume } = mount
  if (type === MountType.VOLUME && source !== '') return { name: source, subpath: volumeSubpath }
  if (type !== MountType.BIND || bindVolume === '') return undefined
  const [name = '', ...below] = bindVolume.split('/')
  return { name, subpath: below.join('/') }
}

/** Returns the host path that has the volume's data, unless the node uses an engine volume. */
export function directoryOn(volume: Volume | undefined, nodeId: string): string | undefined {
  return nodeId !== '' && volume?.directory?.nodeId === nodeId ? volume.directory.path : undefined
}

/** Returns the host path that has the volume's data, or undefined if it is in an engine volume. */
export function boundDirectory(volume: Volume | undefined): string | undefined {
  return volume?.directory?.nodeId ? volume.directory.path : undefined
}

/** Returns the note for a move or restore that takes the data out of the user's directory. */
export function leftDirectoryNote(path: string, host: string): string {
  return `${path} remains on ${host} and is no longer used`
}

/** Sets Mount.bindVolume on each mount. Returns the same object if nothing changes. */
export function withBindVolumes(task: TaskSpec, volumeOf: (mount: Mount) => string): TaskSpec {
  const { container } = task
  if (!container?.mounts.some(mount => mount.bindVolume !== volumeOf(mount))) return task
  const mounts = container.mounts.map(mount => ({ ...mount, bindVolume: volumeOf(mount) }))
  return { ...task, container: { ...container, mounts } }
}

/** Returns the task spec as the user wrote it. */
export function withoutBindVolumes(task: TaskSpec): TaskSpec {
  return withBindVolumes(task, () => '')
}

/** Like withoutBindVolumes(), but for a service spec. */
export function withPlainBinds(spec: ServiceSpec): ServiceSpec {
  const task = spec.task && withoutBindVolumes(spec.task)
  return task === spec.task ? spec : { ...spec, task }
}

/** Replaces the bind mounts whose data is now in an engine volume with mounts of that volume. */
export function withUnboundMounts(task: Task): Task {
  const { spec, storage } = task
  if (!spec?.container || !storage?.unboundVolumes.length) return task
  const mounts = spec.container.mounts.map((mount): Mount => {
    const volume = mount.type === MountType.BIND ? volumeOfMount(mount) : undefined
    if (!volume || !storage.unboundVolumes.includes(volume.name)) return mount
    return {
      ...mount,
      type: MountType.VOLUME,
      source: volume.name,
      bindVolume: '',
      // A bind mount hides the image's files.
      volumeNoCopy: true,
      volumeSubpath: volume.subpath,
      volumeCreateSubpath: volume.subpath !== '' && !mount.bindMustExist,
    }
  })
  return { ...task, spec: { ...spec, container: { ...spec.container, mounts } } }
}
