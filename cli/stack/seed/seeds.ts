import { posix } from 'node:path'
import type { LocatedStack } from '../../../services/compose/request/locate.ts'
import {
  locationOf,
  pathBelow,
  projectPathName,
  projectVolume,
} from '../../../services/model/project-path.ts'
import type { Seed } from './seed-volumes.ts'
import { usage } from '../../failure.ts'

/**
 * Returns the volumes to populate from local paths. Each volume excludes any subpaths that are
 * mapped to a separate storage location.
 * @param synced the result of syncedPaths()
 */
export function seedsOf(
  { stack, paths, locations }: LocatedStack,
  directory: string,
  synced: readonly string[] = [],
): readonly Seed[] {
  return locations
    .filter(({ volume, nodeId }) => volume !== '' && nodeId !== '')
    .map(location => ({
      name: location.name,
      source: posix.resolve(directory, location.name),
      fileName: location.fileName,
      excluded: locations.flatMap(other => pathBelow(other.name, location.name) || []),
      volume: projectVolume(stack.name, location),
      nodeId: location.nodeId,
      synced: synced.flatMap(name => {
        const found = locationOf(name, locations)
        return found?.location === location ? found.below : []
      }),
      isReadOnly: paths
        .filter(
          ({ name }) =>
            (pathBelow(name, location.name) ?? pathBelow(location.name, name)) !== undefined,
        )
        .every(({ mounts }) => mounts.every(({ readOnly }) => readOnly)),
    }))
}

/**
 * Returns the names of the paths that `--sync` and `x-skein.paths` select.
 * @throws Failure if a path cannot be synced
 */
export function syncedPaths(
  { stack, locations }: LocatedStack,
  directory: string,
  flags: readonly string[] = [],
): readonly string[] {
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
  }
  return names
}
