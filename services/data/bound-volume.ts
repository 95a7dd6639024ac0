// A relative path that is deployed on a node is a bind mount of the user's directory, and also a
// volume. The volume is "bound" while its data is in that directory. After a move or a restore, the
// spec still has the bind mount, but the node mounts an engine volume in its place.
import type { CallsOf } from '../../proto/handlers.ts'
import {
  type Mount,
  MountType,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskSpec,
  type Volume,
} from '../../proto/index.ts'

/** Label on a volume that backs a project path. Its value is the path's name. */
export const PATH_LABEL = 'io.skein.path'

const EDITS_NOTE = 'a deploy from that directory applies your edits and deletions to the volume'
/** A restore does not list its files, so a deploy cannot tell which ones the user has deleted. */
const RESTORED_EDITS_NOTE =
  'a deploy from that directory applies your edits to the volume, but not your deletions; to delete a file there too, run: skein deploy --sync FILE'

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
export function leftDirectoryNote(path: string, host: string, isRestored: boolean): string {
  const edits = isRestored ? RESTORED_EDITS_NOTE : EDITS_NOTE
  return `${path} remains on ${host} and is no longer used by containers; ${edits}`
}

/** Describes a planned move of a directory. */
export function becomesVolumeNote(path: string): string {
  return `directory ${path} becomes this volume; ${EDITS_NOTE}`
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
  if (!spec || !storage?.unboundVolumes.length) return task
  return { ...task, spec: withVolumeMounts(spec, storage.unboundVolumes) }
}

/** Returns the names of the volumes whose data has left the user's directory. */
export function unboundVolumeNames(volumes: readonly Volume[]): readonly string[] {
  return volumes.flatMap(volume =>
    volume.directory && !boundDirectory(volume) ? (volume.spec?.annotations?.name ?? []) : [],
  )
}

/** Like withUnboundMounts(), for showing a service. The result must not be stored. */
export function withTrueMounts<S extends Pick<Service, 'spec'>>(
  service: S,
  unbound: readonly string[],
): S {
  const { spec } = service
  if (!spec?.task || unbound.length === 0) return service
  return { ...service, spec: { ...spec, task: withVolumeMounts(spec.task, unbound) } }
}

/** Returns a function that applies withTrueMounts(). Lists the volumes only if that can matter. */
export async function trueMountsOf(
  control: Pick<CallsOf<'Control'>, 'listVolumes'>,
  services: readonly Service[],
): Promise<(service: Service) => Service> {
  const isAffected = services.some(({ spec }) =>
    spec?.task?.container?.mounts.some(({ bindVolume }) => bindVolume),
  )
  const unbound = isAffected ? unboundVolumeNames((await control.listVolumes({})).volumes) : []
  return service => withTrueMounts(service, unbound)
}

function withVolumeMounts(spec: TaskSpec, unbound: readonly string[]): TaskSpec {
  if (!spec.container) return spec
  const mounts = spec.container.mounts.map((mount): Mount => {
    const volume = mount.type === MountType.BIND ? volumeOfMount(mount) : undefined
    if (!volume || !unbound.includes(volume.name)) return mount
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
  return { ...spec, container: { ...spec.container, mounts } }
}
