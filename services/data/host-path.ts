// Finds the host paths used by bind mounts and determines which of them contain application data.
import { type Mount, MountType, VolumeLocality } from '../../proto/index.ts'
import { isWithin } from './path-overlap.ts'
import { isTimeZoneMount } from './time-zone.ts'

export { isWithin, pathsOverlap } from './path-overlap.ts'

/** The source of a bind mount. */
export interface BoundPath {
  /** The absolute, normalized host path. */
  readonly path: string
  /** Whether the container can store data in the path, which pins the container to the node. */
  readonly writes: boolean
  /** Whether a missing path is created as a directory. */
  readonly mayCreate: boolean
  /** Whether the task may start without the data if no node that holds the data is available. */
  readonly isOptional: boolean
}

export type BindMount = Pick<
  Mount,
  'type' | 'source' | 'readOnly' | 'bindCreateSource' | 'bindMustExist' | 'volumeLocality'
> &
  Partial<Pick<Mount, 'bindVolume'>>

/** Paths that exist on every Docker host. */
const ON_EVERY_HOST =
  /^\/(?:|dev|dev\/shm|etc|etc\/(?:hostname|hosts|passwd|group|resolv\.conf)|tmp|var|(?:var\/)?run(?:\/docker\.sock|\/skein(?:\/.*)?)?|(?:proc|sys|var\/lib\/docker)(?:\/.*)?)$/
/** System paths that exist only on some hosts. */
const OF_THE_SYSTEM =
  /^\/(?:etc\/(?:localtime|timezone|machine-id|os-release)|(?:dev|(?:usr\/)?lib\/modules|usr\/share\/zoneinfo)(?:\/.*)?)$/
/**
 * System paths that any number of tasks can use concurrently: API sockets, facts about the host,
 * and devices without state. Other system paths can contain a lock, a listening socket, a real
 * device or another application's data.
 */
const SHAREABLE: readonly RegExp[] = [
  /^\/(?:var\/)?run\/(?:docker\.sock|skein(?:\/(?:skein|local|control)\.sock)?)$/,
  /^\/etc\/(?:localtime|timezone|hostname|machine-id|os-release)$/,
  /^\/usr\/share\/zoneinfo(?:\/.*)?$/,
  /^\/dev\/(?:null|zero|u?random|log)$/,
]
/**
 * Paths that may not survive a reboot. /run/media is excluded because removable disks are mounted
 * there.
 */
const VOLATILE = /^\/(?:tmp|(?:var\/)?run(?!\/media\/))\//

/**
 * Whether the path is a system path, in which case the task can run on any node and use that node's
 * own copy.
 */
export function isSystemPath(path: string): boolean {
  return ON_EVERY_HOST.test(path) || OF_THE_SYSTEM.test(path)
}

/** Whether the mount holds no data and needs no single writer, even if it is writable. */
export function isShareableMount({ type, source }: Pick<Mount, 'type' | 'source'>): boolean {
  if (type !== MountType.BIND || !source.startsWith('/')) return false
  const path = normalPath(source)
  return SHAREABLE.some(pattern => pattern.test(path))
}

/**
 * Whether the path is in a temporary directory. A reboot may empty it, so it is recreated if it
 * disappears, and never blocks a task or a deploy. It can still hold data: see isScratchMount().
 */
export function isVolatile(path: string): boolean {
  return VOLATILE.test(path)
}

/**
 * Returns the directories that contain a path, except for the root: `/a` and `/a/b` for `/a/b/c`.
 * An index finds the paths that overlap with these. A volume's name may precede the first slash.
 */
export function parentPaths(path: string): readonly string[] {
  const parents: string[] = []
  for (let at = path.indexOf('/', 1); at > 0; at = path.indexOf('/', at + 1))
    parents.push(path.slice(0, at))
  return parents
}

/**
 * Returns the bind mount sources that affect placement. Paths that exist on every host, contain a
 * template or belong to a volume are excluded, as are read-only time zone files.
 * @param createsReadOnly whether to create missing sources of read-only mounts, as Compose does
 */
export function boundPaths(
  mounts: readonly BindMount[],
  createsReadOnly = false,
): readonly BoundPath[] {
  const paths = new Map<string, BoundPath>()
  for (const mount of mounts) {
    const { type, source, readOnly, bindCreateSource, bindMustExist } = mount
    if (type !== MountType.BIND || !source.startsWith('/') || source.includes('{{')) continue
    const path = normalPath(source)
    if (mount.bindVolume || isTimeZoneMount(mount) || ON_EVERY_HOST.test(path)) continue
    const other = paths.get(path)
    const isOptional = mount.volumeLocality === VolumeLocality.PREFERRED
    const isData = !readOnly && !isSystemPath(path)
    const writes = isData && !isOptional
    const mayCreate = !bindMustExist && (isData || bindCreateSource || createsReadOnly)
    paths.set(path, {
      path,
      writes: writes || other?.writes === true,
      mayCreate: mayCreate || other?.mayCreate === true,
      isOptional: isOptional && other?.isOptional !== false,
    })
  }
  return [...paths.values()]
}

/** Normalizes an absolute path by resolving `.` and `..` and removing redundant slashes. */
export function normalPath(path: string): string {
  const parts: string[] = []
  for (const part of path.split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '' && part !== '.') parts.push(part)
  }
  return `/${parts.join('/')}`
}

/**
 * Whether an engine's mount is of the volume, or of files within the path.
 * @param source a volume name or an absolute path
 */
export function isMountOf(
  mount: { readonly Name?: string | undefined; readonly Source: string },
  source: string,
): boolean {
  if (!source.startsWith('/')) return mount.Name === source
  return !mount.Name && isWithin(normalPath(mount.Source), source)
}
