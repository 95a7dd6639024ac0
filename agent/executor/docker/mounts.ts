import { type Mount, MountType, type Task, type VolumeSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { MountBody, VolumeBody } from './body.ts'
import { withTag } from '../../../services/spec/image.ts'
import { isTimeZoneMount } from '../../../services/data/time-zone.ts'

/**
 * Converts a mount to the engine's format.
 * @throws StatusError InvalidArgument if the mount is invalid; the message identifies the mount and
 * the problem
 */
export function mountBody(mount: Mount): MountBody {
  if (!mount.target.startsWith('/')) {
    throw new StatusError('InvalidArgument', `mount target ${mount.target} is not an absolute path`)
  }
  const common = {
    Target: mount.target,
    ...(mount.readOnly && { ReadOnly: true }),
    ...(mount.consistency && { Consistency: mount.consistency }),
  }
  switch (mount.type) {
    case MountType.BIND:
      return { Type: 'bind', Source: absoluteSource(mount), ...common, ...bindOptions(mount) }
    case MountType.VOLUME:
      return {
        Type: 'volume',
        ...(mount.source && { Source: mount.source }),
        ...common,
        VolumeOptions: volumeOptions(mount),
      }
    case MountType.TMPFS:
      if (mount.source !== '') {
        throw new StatusError(
          'InvalidArgument',
          `tmpfs mount ${mount.target} must not have a source`,
        )
      }
      return { Type: 'tmpfs', ...common, ...tmpfsOptions(mount) }
    case MountType.IMAGE:
      return {
        Type: 'image',
        Source: withTag(mount.source),
        ...common,
        ...(mount.imageSubpath && { ImageOptions: { Subpath: mount.imageSubpath } }),
      }
    case MountType.NPIPE:
      throw new StatusError(
        'InvalidArgument',
        `mount ${mount.target}: named pipes are only supported on Windows`,
      )
    case MountType.CLUSTER_VOLUME:
      throw new StatusError(
        'InvalidArgument',
        `mount ${mount.target}: CSI cluster volumes cannot be mounted; use type=volume`,
      )
  }
}

/**
 * Returns the images that the container mounts. They must be present on the node before the
 * container is created.
 */
export function mountedImages(mounts: readonly Mount[]): readonly string[] {
  return mounts.filter(mount => mount.type === MountType.IMAGE).map(mount => mount.source)
}

/**
 * Returns the bind mount sources that the agent must create if they are missing. Engines before API
 * 1.42 ignore `CreateMountpoint`.
 */
export function createdSources({ newPaths }: Task, mounts: readonly Mount[]): readonly string[] {
  const requested = mounts.filter(mount => mount.type === MountType.BIND && mount.bindCreateSource)
  const optional = mounts.filter(isTimeZoneMount).map(({ source }) => source)
  return [...new Set([...newPaths, ...requested.map(absoluteSource)])].filter(
    path => !optional.includes(path),
  )
}

/** Returns the named volumes that must exist before the container is created. */
export function volumeBodies(mounts: readonly Mount[]): readonly VolumeBody[] {
  return mounts
    .filter(mount => mount.type === MountType.VOLUME && mount.source !== '')
    .map(mount => ({
      Name: mount.source,
      ...(mount.volumeDriver && { Driver: mount.volumeDriver }),
      ...(isNonEmpty(mount.volumeOptions) && { DriverOpts: mount.volumeOptions }),
      ...(isNonEmpty(mount.volumeLabels) && { Labels: mount.volumeLabels }),
    }))
}

/** Builds the engine's create request for a volume that a user defined in the cluster. */
export function createdVolumeBody({ annotations, driver, options }: VolumeSpec): VolumeBody {
  const labels = annotations?.labels ?? {}
  return {
    Name: annotations?.name ?? '',
    ...(driver && { Driver: driver }),
    ...(isNonEmpty(options) && { DriverOpts: options }),
    ...(isNonEmpty(labels) && { Labels: labels }),
  }
}

function absoluteSource(mount: Mount): string {
  if (mount.source.startsWith('/')) return mount.source
  throw new StatusError(
    'InvalidArgument',
    `bind mount ${mount.target}: source ${mount.source || '(none)'} is not an absolute path`,
  )
}

function bindOptions(mount: Mount): Pick<MountBody, 'BindOptions'> {
  const options = {
    ...(mount.bindPropagation && { Propagation: mount.bindPropagation }),
    ...(mount.bindNonRecursive && { NonRecursive: true }),
    ...(mount.bindReadOnlyNonRecursive && { ReadOnlyNonRecursive: true }),
    ...(mount.bindReadOnlyForceRecursive && { ReadOnlyForceRecursive: true }),
    ...(mount.bindCreateSource && { CreateMountpoint: true }),
  }
  return isNonEmpty(options) ? { BindOptions: options } : {}
}

function volumeOptions(mount: Mount): NonNullable<MountBody['VolumeOptions']> {
  const driver = {
    ...(mount.volumeDriver && { Name: mount.volumeDriver }),
    ...(isNonEmpty(mount.volumeOptions) && { Options: mount.volumeOptions }),
  }
  return {
    // Do not populate the volume from the image if the subpath has to be created. The engine would
    // copy the files when it creates the container, before the subpath exists.
    ...((mount.volumeNoCopy || mount.volumeCreateSubpath) && { NoCopy: true }),
    ...(isNonEmpty(mount.volumeLabels) && { Labels: mount.volumeLabels }),
    ...(isNonEmpty(driver) && { DriverConfig: driver }),
    ...(mount.volumeSubpath && { Subpath: mount.volumeSubpath }),
  }
}

function tmpfsOptions(mount: Mount): Pick<MountBody, 'TmpfsOptions'> {
  const options = {
    ...(mount.tmpfsSizeBytes > 0 && { SizeBytes: mount.tmpfsSizeBytes }),
    ...(mount.tmpfsMode > 0 && { Mode: mount.tmpfsMode }),
  }
  return isNonEmpty(options) ? { TmpfsOptions: options } : {}
}

export function isNonEmpty(record: object): boolean {
  return Object.keys(record).length > 0
}
