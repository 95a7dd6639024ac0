import { statSync } from 'node:fs'
import { posix } from 'node:path'
import { make } from '../../../proto/codec.ts'
import { type PathLocation, v1 } from '../../../proto/index.ts'
import type { LocatedStack } from '../../../services/compose/request/locate.ts'
import { holdsDatabase, NO_RECORDS } from '../../../services/data/databases.ts'
import {
  locationOf,
  pathBelow,
  projectPathName,
  projectVolume,
} from '../../../services/project/project-path.ts'
import type { LeftSource } from './left-directory.ts'
import type { Seed } from './seed-volumes.ts'
import { usage } from '../../failure.ts'

export interface SyncedPaths {
  readonly synced: readonly string[]
  /** The paths that `--sync` selects. */
  readonly requested: readonly string[]
}

/**
 * Returns the volumes to populate from local paths. Each volume excludes any subpaths that are
 * mapped to a separate storage location.
 */
export function seedsOf(
  located: LocatedStack,
  directory: string,
  { synced, requested }: SyncedPaths = { synced: [], requested: [] },
): readonly Seed[] {
  const { stack, locations } = located
  const files = located.paths.flatMap(({ name, isFile }) => (isFile ? name : []))
  const within = (location: PathLocation, names: readonly string[]): readonly string[] =>
    names.flatMap(name => {
      const found = locationOf(name, locations)
      return found?.location === location ? found.below || location.fileName : []
    })
  return locations
    .filter(({ volume, nodeId }) => volume !== '' && nodeId !== '')
    .map(location => ({
      name: location.name,
      source: posix.resolve(directory, location.name),
      fileName: location.fileName,
      excluded: locations.flatMap(other => pathBelow(other.name, location.name) || []),
      volume: projectVolume(stack.name, location),
      nodeId: location.nodeId,
      synced: within(location, synced),
      requested: within(location, requested),
      mountedFiles: within(location, files),
      isReadOnly: isReadOnly(located, location),
      isOutdated: isOutdated(located, location),
      ...(location.inCopy && { isInCopy: true }),
      ...leftSource(located, location, posix.resolve(directory, location.name)),
    }))
}

function leftSource(
  located: LocatedStack,
  location: PathLocation,
  source: string,
): { readonly left?: LeftSource } {
  if (!location.left || !bindsClientPath(located, location)) return {}
  const uses = [...located.stack.services.values()].flatMap(spec => {
    const task = make(v1.TaskSpec, spec.task ?? {})
    return (task.container?.mounts ?? []).flatMap(mount => {
      const below = pathBelow(mount.source, source)
      const isDatabase = holdsDatabase(task, mount, NO_RECORDS)
      return below === undefined ? [] : { subpath: below || location.fileName, isDatabase }
    })
  })
  const subpaths = [...new Set(uses.map(({ subpath }) => subpath))]
  const databases = uses.flatMap(({ subpath, isDatabase }) => (isDatabase ? subpath : []))
  return { left: { ...location.left, subpaths, databases } }
}

function isReadOnly({ paths }: LocatedStack, location: PathLocation): boolean {
  return paths
    .filter(
      ({ name }) =>
        (pathBelow(name, location.name) ?? pathBelow(location.name, name)) !== undefined,
    )
    .every(({ mounts }) => mounts.every(({ readOnly }) => readOnly))
}

/**
 * Whether the client's path is the one that containers wrote to until a move or restore. Only then
 * do the specs bind the client's path although the data is in a volume.
 */
function isOutdated(located: LocatedStack, location: PathLocation): boolean {
  if (location.volume === '' || isReadOnly(located, location)) return false
  return bindsClientPath(located, location)
}

function bindsClientPath(
  { stack, paths, locations }: LocatedStack,
  location: PathLocation,
): boolean {
  const mounts = [...stack.services.values()].flatMap(({ task }) => task?.container?.mounts ?? [])
  return paths
    .filter(({ name }) => locationOf(name, locations)?.location === location)
    .some(path => mounts.some(({ source }) => source === path.source))
}

/**
 * Returns the names of the paths that `--sync` and `x-skein.paths` select.
 * @throws Failure if a path cannot be synced
 */
export function syncedPaths(
  located: LocatedStack,
  directory: string,
  flags: readonly string[] = [],
): SyncedPaths {
  const { stack, locations } = located
  const given = flags.map(path => {
    const name = projectPathName(directory, posix.resolve(directory, path))
    if (path !== '' && locationOf(name, locations)) return name
    const known = locations.map(location => location.name).join(', ') || 'none'
    throw usage(`--sync ${path}: not a data path of stack ${stack.name} (data paths: ${known})`)
  })
  const names = [
    ...given,
    ...[...stack.pathSettings].flatMap(([name, { sync }]) => (sync ? name : [])),
  ]
  for (const name of names) {
    const location = locationOf(name, locations)?.location
    // A deploy from the mounted directory itself has nothing to sync.
    if (location?.path && location.path !== posix.resolve(directory, location.name))
      throw usage(
        `cannot sync ${name}: it is mounted from ${location.path} on its node; change the files there`,
      )
    if (!location || !isOutdated(located, location)) continue
    const source = posix.resolve(directory, name)
    // Naming what the user has deleted there removes it from the volume.
    const isDeleted = location.left !== null && name !== location.name
    if (
      !given.includes(name) ||
      !(statSync(source, { throwIfNoEntry: false })?.isFile() ?? isDeleted)
    )
      throw usage(
        `cannot sync ${name}: ${source} has been outdated since its data was moved to volume ${location.volume}; sync single files with --sync FILE, or deploy from a checkout in another directory`,
      )
  }
  return { synced: names, requested: given }
}
