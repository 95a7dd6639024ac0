import {
  type DirectoryEntry,
  type Mount,
  MountType,
  type ServiceSpec,
  v1,
} from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { volumeOfMount } from '../../data/bound-volume.ts'
import { MOUNT_TYPES } from '../../kinds/enum-names.ts'
import type { JsonFieldReader } from '../fields.ts'
import { LOCALITIES } from './enum-names.ts'

/**
 * Reads a mount of a ContainerSpec. Settings that the Docker API does not have (such as volume
 * locality) are preserved from the current mount with the same target.
 * @throws StatusError that identifies the field
 */
export function readMount(fields: JsonFieldReader, before: readonly Mount[]): Mount {
  const target = fields.text('Target')
  const type = fields.word('Type', MOUNT_TYPES) ?? MountType.VOLUME
  const found = before.find(mount => mount.target === target)
  const kept = found?.type === type ? found : make(v1.Mount, {})
  const mount = {
    ...kept,
    type,
    target,
    source: fields.text('Source'),
    readOnly: fields.flag('ReadOnly'),
    consistency: fields.text('Consistency'),
  }
  fields.rejectUnsupported(
    'ClusterOptions',
    'cluster volumes (CSI) are not supported; use a regular volume',
  )
  const read = {
    ...mount,
    ...fields.section('BindOptions', given => ({
      bindPropagation: given.text('Propagation'),
      bindNonRecursive: given.flag('NonRecursive'),
      bindReadOnlyNonRecursive: given.flag('ReadOnlyNonRecursive'),
      bindReadOnlyForceRecursive: given.flag('ReadOnlyForceRecursive'),
      bindCreateSource: given.flag('CreateMountpoint'),
      bindMustExist: given.optionalFlag('MustExist') ?? kept.bindMustExist,
      bindVolume: given.text('Volume') || kept.bindVolume,
    })),
    ...fields.section('VolumeOptions', given => readVolumeOptions(given, kept)),
    ...fields.section('TmpfsOptions', given => ({
      tmpfsSizeBytes: given.optionalInteger('SizeBytes') ?? 0,
      tmpfsMode: given.count('Mode'),
      // Each tmpfs option is either a key-value pair or a single flag.
      tmpfsOptions: given.list('Options', option => [option].flat().join('=')),
      entries: given.has('Entries') ? given.objects('Entries', readEntry) : kept.entries,
      bundle: given.text('Bundle') || kept.bundle,
    })),
    imageSubpath: fields.section('ImageOptions', given => given.text('Subpath')),
  }
  return found && isShownFor(read, found) ? { ...found, readOnly: read.readOnly } : read
}

/**
 * Whether the client has sent back the volume mount that it was shown for a moved directory. Old
 * clients drop the subpath.
 */
function isShownFor({ type, source, volumeSubpath }: Mount, stored: Mount): boolean {
  const volume = stored.type === MountType.BIND ? volumeOfMount(stored) : undefined
  if (type !== MountType.VOLUME || source !== volume?.name) return false
  return volumeSubpath === '' || volumeSubpath === volume.subpath
}

function readVolumeOptions(given: JsonFieldReader, kept: Mount): Partial<Mount> {
  const volumeShared = given.optionalFlag('Shared') ?? kept.volumeShared
  const options = {
    ...given.section('DriverConfig', config => ({
      volumeDriver: config.text('Name'),
      volumeOptions: config.map('Options'),
    })),
    // Docker clients do not send these fields, so an update that omits them preserves the
    // current values.
    volumeExclusive: given.optionalFlag('Exclusive') ?? kept.volumeExclusive,
    volumeLocality: given.word('Locality', LOCALITIES) ?? kept.volumeLocality,
    ...(volumeShared !== undefined && { volumeShared }),
    volumeNoCopy: given.flag('NoCopy'),
    volumeLabels: given.map('Labels'),
    volumeSubpath: given.text('Subpath'),
  }
  const creates = given.optionalFlag('CreateSubpath') ?? kept.volumeCreateSubpath
  return { ...options, volumeCreateSubpath: creates && options.volumeSubpath !== '' }
}

/**
 * Restores the subpaths that a client older than API 1.45 drops when it reads the spec and sends it
 * back. Without them, the service would mount entire volumes.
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

function readEntry(fields: JsonFieldReader): DirectoryEntry {
  return {
    path: fields.text('Path'),
    uid: fields.count('UID'),
    gid: fields.count('GID'),
    mode: fields.count('Mode'),
    linkTarget: fields.text('LinkTarget'),
    isFile: fields.flag('IsFile'),
  }
}
