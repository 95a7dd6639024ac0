// A project path is a path in a compose file that is relative to the project directory. Its name,
// such as `./data`, `.` or `../shared`, is the same on every machine.
import { posix } from 'node:path'
import { type MountInit, MountType, type PathLocation, type VolumeSpec } from '../../proto/index.ts'
import { STACK_LABEL } from '../compose/stack.ts'
import { PATH_LABEL } from '../data/bound-volume.ts'

/**
 * Label on a volume that backs a single project file. Its value is the file's name in the volume.
 */
export const FILE_LABEL = 'io.skein.path.file'

/**
 * Returns the name of a path relative to the project directory.
 * @param directory the project directory; both paths must be absolute
 */
export function projectPathName(directory: string, path: string): string {
  const relative = posix.relative(directory, path)
  if (relative === '') return '.'
  return isAbove(relative) ? relative : `./${relative}`
}

/**
 * The path of `name` relative to `directory`. Returns '' if they are equal, and undefined if `name`
 * is outside `directory`.
 */
export function pathBelow(name: string, directory: string): string | undefined {
  if (name === directory) return ''
  const rest = name.startsWith(`${directory}/`) ? name.slice(directory.length + 1) : undefined
  return rest === undefined || isAbove(rest) ? undefined : rest
}

/** Whether the name is that of the project directory, or of one of its parents. */
export function containsProject(name: string): boolean {
  return /^(?:\.|\.\.(?:\/\.\.)*)$/.test(name)
}

/** Returns the key that identifies a project path in PathCopy.projectPaths. */
export function projectKey(stack: string, name: string): string {
  return `${stack}:${name}`
}

const isAbove = (relative: string): boolean => relative === '..' || relative.startsWith('../')

/** Returns the most deeply nested storage location that contains a path. */
export function locationOf(
  name: string,
  locations: readonly PathLocation[],
): { readonly location: PathLocation; readonly below: string } | undefined {
  let found: { location: PathLocation; below: string } | undefined
  for (const location of locations) {
    const below = pathBelow(name, location.name)
    if (below !== undefined && (!found || below.length < found.below.length))
      found = { location, below }
  }
  return found
}

/**
 * Returns the mounts that provide a project path: one for the path's own storage location, and one
 * for each nested path that an earlier deploy stored in a different location.
 * @param use.mount the bind mount as written in the compose file
 */
export function projectMounts(
  use: { readonly stack: string; readonly name: string; readonly mount: MountInit },
  locations: readonly PathLocation[],
): readonly MountInit[] {
  const { stack, name, mount } = use
  const base = locationOf(name, locations)
  if (!base) return [mount]
  const inner = locations.flatMap(location => {
    const below = pathBelow(location.name, name)
    if (!below || location === base.location) return []
    const shown = posix.join(base.location.path, base.below, below)
    if (base.location.path !== '' && location.path === shown && !location.movedVolume) return []
    return mountOf(stack, location, '', { ...mount, target: posix.join(mount.target ?? '', below) })
  })
  return [mountOf(stack, base.location, base.below, mount), ...inner]
}

/**
 * Returns the spec of the volume that stores a project path (a path relative to the compose project
 * directory).
 */
export function projectVolume(stack: string, { name, volume, fileName }: PathLocation): VolumeSpec {
  const labels = {
    [STACK_LABEL]: stack,
    [PATH_LABEL]: name,
    ...(fileName && { [FILE_LABEL]: fileName }),
  }
  return { annotations: { name: volume, labels }, driver: '', options: {} }
}

/**
 * Whether the mount refers to a subdirectory of a project path's volume. Such a subdirectory is
 * created if it is missing.
 */
export function createsSubpath({ volumeLabels, volumeSubpath }: MountInit): boolean {
  const labels = volumeLabels ?? {}
  return Boolean(volumeSubpath) && PATH_LABEL in labels && !(FILE_LABEL in labels)
}

function mountOf(
  stack: string,
  location: PathLocation,
  below: string,
  mount: MountInit,
): MountInit {
  if (location.volume === '') return { ...mount, source: posix.join(location.path, below) }
  const inVolume: MountInit = {
    type: MountType.VOLUME,
    source: location.volume,
    target: mount.target ?? '',
    readOnly: mount.readOnly ?? false,
    // Do not copy the image's files into the new volume, because the original bind mount would have
    // hidden them.
    volumeNoCopy: true,
    volumeLabels: projectVolume(stack, location).annotations?.labels ?? {},
    volumeSubpath: location.fileName || below,
    ...(mount.volumeShared && { volumeShared: true }),
  }
  return { ...inVolume, volumeCreateSubpath: createsSubpath(inVolume) }
}
