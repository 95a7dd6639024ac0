// A relative path that is deployed on a node is a bind mount of the user's directory, and also a
// volume. The volume is "bound" while its data is in that directory. After a move or a restore, the
// spec still has the bind mount, but the node mounts an engine volume in its place.
import { type Mount, MountType, type Volume } from '../../proto/index.ts'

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
