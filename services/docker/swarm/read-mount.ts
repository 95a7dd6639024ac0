import type { DirectoryEntry, Mount, ServiceSpec } from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { MOUNT_TYPES } from '../../model/words.ts'
import { type Fields, readObject } from '../fields.ts'

/**
 * Reads a mount of a ContainerSpec. Settings that Docker's JSON lacks (where a volume's data may
 * be) are kept from the current mount with the same target.
 * @throws StatusError naming the field
 */
export function readMount(
  value: unknown,
  path: string,
  before: readonly Mount[],
  unread?: string[],
): Mount {
  const read = (fields: Fields): Mount => {
    const target = fields.text('Target')
    const kept = before.find(mount => mount.target === target)
    const type = fields.word('Type', MOUNT_TYPES) ?? 1
    const mount = {
      ...(kept?.type === type ? kept : make(v1.Mount, {})),
      type,
      target,
      source: fields.text('Source'),
      readOnly: fields.flag('ReadOnly'),
      consistency: fields.text('Consistency'),
    }
    fields.refuse('ClusterOptions', 'cluster volumes (CSI) are not offered; use a volume')
    const bind = fields.object('BindOptions', given => ({
      bindPropagation: given.text('Propagation'),
      bindNonRecursive: given.flag('NonRecursive'),
      bindReadOnlyNonRecursive: given.flag('ReadOnlyNonRecursive'),
      bindReadOnlyForceRecursive: given.flag('ReadOnlyForceRecursive'),
      bindCreateSource: given.flag('CreateMountpoint'),
      bindMustExist: given.optionalFlag('MustExist') ?? mount.bindMustExist,
    }))
    const volume = fields.object('VolumeOptions', given => {
      const driver = given.object('DriverConfig', config => ({
        volumeDriver: config.text('Name'),
        volumeOptions: config.map('Options'),
      }))
      // Docker's clients do not know these two fields, so that an update without them keeps them.
      const exclusive = given.optionalFlag('Exclusive')
      const locality = given.word('Locality', ['required', 'preferred'])
      return {
        volumeNoCopy: given.flag('NoCopy'),
        volumeLabels: given.map('Labels'),
        volumeSubpath: given.text('Subpath'),
        volumeCreateSubpath: given.optionalFlag('CreateSubpath') ?? mount.volumeCreateSubpath,
        volumeDriver: '',
        volumeOptions: {},
        ...driver,
        ...(exclusive !== undefined && { volumeExclusive: exclusive }),
        ...(locality !== undefined && { volumeLocality: locality }),
      }
    })
    const tmpfs = fields.object('TmpfsOptions', given => ({
      tmpfsSizeBytes: given.optionalInteger('SizeBytes') ?? 0,
      tmpfsMode: given.count('Mode'),
      // A pair each, or a word alone.
      tmpfsOptions: given.list('Options', option => [option].flat().join('=')),
      entries: given.has('Entries') ? given.objects('Entries', readEntry) : mount.entries,
    }))
    const image = fields.object('ImageOptions', given => ({ imageSubpath: given.text('Subpath') }))
    return {
      ...mount,
      ...(bind ?? NO_BIND),
      ...(volume ?? NO_VOLUME),
      ...(tmpfs ?? NO_TMPFS),
      imageSubpath: '',
      ...image,
      volumeCreateSubpath:
        volume !== undefined && volume.volumeCreateSubpath && volume.volumeSubpath !== '',
    }
  }
  return readObject(value, path, read, unread)
}

/**
 * Restores the subpaths that a client before API 1.45 dropped when it read the spec and sent it
 * back. Without them the service would mount the whole volumes.
 */
export function withKeptSubpaths(spec: ServiceSpec, before: ServiceSpec | null): ServiceSpec {
  const { task } = spec
  if (!task?.container) return spec
  const mounts = task.container.mounts.map(mount => {
    const kept = before?.task?.container?.mounts.find(
      ({ type, source, target }) =>
        type === mount.type && source === mount.source && target === mount.target,
    )
    if (!kept || mount.volumeSubpath !== '') return mount
    const { volumeSubpath, volumeCreateSubpath } = kept
    return { ...mount, volumeSubpath, volumeCreateSubpath }
  })
  return { ...spec, task: { ...task, container: { ...task.container, mounts } } }
}

function readEntry(fields: Fields): DirectoryEntry {
  return {
    path: fields.text('Path'),
    uid: fields.count('UID'),
    gid: fields.count('GID'),
    mode: fields.count('Mode'),
    linkTarget: fields.text('LinkTarget'),
    isFile: fields.flag('IsFile'),
  }
}

const NO_BIND = {
  bindPropagation: '',
  bindNonRecursive: false,
  bindReadOnlyNonRecursive: false,
  bindReadOnlyForceRecursive: false,
  bindCreateSource: false,
}
const NO_VOLUME = {
  volumeNoCopy: false,
  volumeLabels: {},
  volumeSubpath: '',
  volumeDriver: '',
  volumeOptions: {},
}
const NO_TMPFS = { tmpfsSizeBytes: 0, tmpfsMode: 0, tmpfsOptions: [] }
