import { posix } from 'node:path'
import type { LocatedStack } from '../../../services/compose/request/locate.ts'
import { pathBelow, projectVolume } from '../../../services/model/project-path.ts'
import type { Seed } from './seed-volumes.ts'

/**
 * Returns the volumes to populate from local paths. Each volume excludes any subpaths that are
 * mapped to a separate storage location.
 */
export function seedsOf({ stack, locations }: LocatedStack, directory: string): readonly Seed[] {
  return locations
    .filter(({ volume, nodeId }) => volume !== '' && nodeId !== '')
    .map(location => ({
      name: location.name,
      source: posix.resolve(directory, location.name),
      fileName: location.fileName,
      excluded: locations.flatMap(other => pathBelow(other.name, location.name) || []),
      volume: projectVolume(stack.name, location),
      nodeId: location.nodeId,
    }))
}
