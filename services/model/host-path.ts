// The paths of a host that bind mounts name, and which of them hold data.
import { type Mount, MountType, VolumeLocality } from '../../proto/index.ts'

/** The source of a bind mount. */
export interface BoundPath {
  /** Absolute and normalized. */
  readonly path: string
  /** Whether the container can store data there, so that it has to stay on the node. */
  readonly writes: boolean
  /** Whether a missing path is created as a directory. */
  readonly mayCreate: boolean
  /** Whether the task starts without the data when no node with it is available. */
  readonly isOptional: boolean
}

export type BindMount = Pick<
  Mount,
  'type' | 'source' | 'readOnly' | 'bindCreateSource' | 'bindMustExist' | 'volumeLocality'
>

/** Paths that every host with an engine has. */
const ON_EVERY_HOST =
  /^\/(?:|dev|dev\/shm|etc|etc\/(?:hostname|hosts|passwd|group|resolv\.conf)|tmp|var|(?:var\/)?run(?:\/docker\.sock|\/skein(?:\/.*)?)?|(?:proc|sys|var\/lib\/docker)(?:\/.*)?)$/
/** Paths that describe or serve the host, on the hosts that have them. */
const OF_THE_SYSTEM =
  /^\/(?:etc\/(?:localtime|timezone|machine-id|os-release)|(?:dev|(?:usr\/)?lib\/modules|usr\/share\/zoneinfo)(?:\/.*)?)$/
/** Paths that a reboot may remove. Removable disks are mounted below /run/media. */
const VOLATILE = /^\/(?:tmp|(?:var\/)?run(?!\/media\/))\//

/** Whether the path belongs to the host's system: any node's own copy is as good as another's. */
export function isSystemPath(path: string): boolean {
  return ON_EVERY_HOST.test(path) || OF_THE_SYSTEM.test(path)
}

/** Whether the path is created again when it has disappeared, because hosts do not keep it. */
export function isVolatile(path: string): boolean {
  return VOLATILE.test(path)
}

/** Whether `path` is `directory` or lies below it. */
export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(directory === '/' ? '/' : `${directory}/`)
}

/** Whether two paths have files in common. */
export function pathsOverlap(a: string, b: string): boolean {
  return isWithin(a, b) || isWithin(b, a)
}

/**
 * The sources of the bind mounts that affect placement: all but those that every host has, and
 * those with a template.
 * @param createsReadOnly whether missing sources of read-only mounts are created, as Compose does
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
    if (ON_EVERY_HOST.test(path)) continue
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

/** An absolute path without `.`, `..` and redundant slashes. */
export function normalPath(path: string): string {
  const parts: string[] = []
  for (const part of path.split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '' && part !== '.') parts.push(part)
  }
  return `/${parts.join('/')}`
}
