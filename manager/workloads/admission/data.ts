import type { ServiceSpec } from '../../../proto/index.ts'
import { pathsOfService, serviceVolumes } from '../../../services/data/selections.ts'
import { discoverDatabases } from '../../data/marks/databases.ts'
import { discoverPaths } from '../../data/paths/survey.ts'
import {
  type VolumeDiscoveryDeps,
  discoverAllVolumes,
  discoverVolumes,
} from '../../data/volumes/discovery.ts'

/**
 * Queries the nodes for the volumes and host paths that the specs mount. This runs before the specs
 * are accepted.
 * @param before the service's stored spec. Its mounts are not queried again, so that an
 * unresponsive node does not delay scaling.
 * @param otherPaths host paths to query as well, regardless of the caller's permissions
 */
export async function discoverMountedData(
  deps: VolumeDiscoveryDeps & { readonly permits?: (permission: 'host') => boolean },
  specs: readonly ServiceSpec[],
  before: ServiceSpec | null = null,
  otherPaths: readonly string[] = [],
): Promise<void> {
  const added = (namesOf: (spec: ServiceSpec) => readonly string[]): readonly string[] => {
    const known = before ? namesOf(before) : []
    return specs.flatMap(namesOf).filter(name => !known.includes(name))
  }
  const isConfined = deps.permits?.('host') === false
  // A template can expand to any engine volume, including one that exposes a host path.
  if (isConfined && added(templatesOf).length > 0) await discoverAllVolumes(deps)
  const paths = [...otherPaths, ...(isConfined ? [] : added(pathsOf))]
  await Promise.all([
    discoverVolumes(deps, added(serviceVolumes), { isForService: true }),
    discoverPaths(deps, paths),
    discoverDatabases(deps, specs),
  ])
}

const templatesOf = ({ task }: ServiceSpec): readonly string[] =>
  (task?.container?.mounts ?? []).map(({ source }) => source).filter(name => name.includes('{{'))
const pathsOf = (spec: ServiceSpec): readonly string[] =>
  pathsOfService(spec).map(({ path }) => path)
