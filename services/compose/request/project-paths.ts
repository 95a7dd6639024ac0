// Relative paths in a compose file refer to files on the client. The managers decide where each
// path is stored in the cluster (manager/workloads/stack/paths), and this module rewrites the
// mounts accordingly.
import { make } from '../../../proto/codec.ts'
import {
  type MountInit,
  MountType,
  type PathLocation,
  type ProjectPath,
  type ServiceSpecInit,
  v1,
} from '../../../proto/index.ts'
import { locationOf, projectMounts } from '../../project/project-path.ts'
import {
  type ComposeOptions,
  type HostPath,
  mountsOf,
  type Stack,
  withContainer,
} from '../stack.ts'

/** Returns the stack's relative paths, with details of what exists at each path on this machine. */
export function projectPaths(
  { hostPaths, services }: Stack,
  findPath: ComposeOptions['findPath'],
): readonly ProjectPath[] {
  const mounts = new Map(
    [...services.values()].map(spec => [spec.annotations?.name, mountsOf(spec)]),
  )
  const byName = Map.groupBy(hostPaths, ({ name }) => name)
  return [...byName].map(([name, uses]) => {
    const source = uses[0]?.source ?? ''
    const found = findPath?.(source)
    return make(v1.ProjectPath, {
      name,
      source,
      isFile: found?.kind === 'file',
      hasContent: found !== undefined && (found.kind !== 'folder' || found.names.length > 0),
      isAbsolute: uses.every(({ isAbsolute }) => isAbsolute),
      mounts: uses.map(({ service, target }) => ({
        service,
        target,
        readOnly: mounts.get(service)?.find(mount => mount.target === target)?.readOnly === true,
      })),
    })
  })
}

/**
 * Returns the stack without the mounts of its relative paths, because those mounts do not require
 * host access.
 */
export function withoutProjectPaths(stack: Stack): Stack {
  return withMounts(stack, () => [])
}

/**
 * Returns the stack with its mounts rewritten so that each relative path uses the storage location
 * assigned to it. Paths that have no assigned location are unchanged.
 */
export function withLocations(stack: Stack, locations: readonly PathLocation[]): Stack {
  return withMounts(stack, (mount, { name }, others) =>
    projectMounts({ stack: stack.name, name, mount }, locations).filter(
      ({ target }) => target === mount.target || !others.some(other => other.target === target),
    ),
  )
}

/**
 * Returns the locations that the deploy records: one for each volume and one for each mounted path.
 */
export function usedLocations(
  paths: readonly ProjectPath[],
  located: readonly PathLocation[],
): readonly PathLocation[] {
  // A moved directory is seeded and listed like any volume. Only its mounts keep the old path.
  const locations = located.map(({ movedVolume, ...location }) =>
    movedVolume ? { ...location, volume: movedVolume, path: '' } : location,
  )
  const nested = paths.flatMap(({ name }) => {
    const found = locationOf(name, locations)
    if (!found || found.below === '' || found.location.path === '') return []
    return { ...found.location, name, path: `${found.location.path}/${found.below}` }
  })
  return [...locations, ...nested]
}

function withMounts(
  stack: Stack,
  replace: (mount: MountInit, path: HostPath, all: readonly MountInit[]) => readonly MountInit[],
): Stack {
  const paths = new Map(stack.hostPaths.map(path => [`${path.service} ${path.target}`, path]))
  const services = [...stack.services].map(([key, spec]): [string, ServiceSpecInit] => {
    if (!spec.task?.container) return [key, spec]
    const mounts = mountsOf(spec).flatMap((mount, _, all) => {
      const path = paths.get(`${spec.annotations?.name} ${mount.target}`)
      return path && mount.type === MountType.BIND ? replace(mount, path, all) : mount
    })
    return [key, withContainer(spec, { mounts })]
  })
  return { ...stack, services: new Map(services) }
}
