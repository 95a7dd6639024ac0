// Warnings about the parts of a compose file that a deploy does not apply as written.
import { make } from '../../../proto/codec.ts'
import { type ProjectPath, v1 } from '../../../proto/index.ts'
import { locationOf } from '../../project/project-path.ts'
import { maxReplicas } from '../../service/service.ts'
import type { ClassifiedStack } from '../request/locate.ts'
import type { Stack } from '../stack.ts'
import type { LocalProject } from './local.ts'

/** Returns warnings about local files that are not copied to the services. */
export async function pathWarnings(
  { stack, paths, locations, kept }: ClassifiedStack,
  local: LocalProject | undefined,
): Promise<readonly string[]> {
  const onNodes = paths.flatMap(path => {
    const location = locationOf(path.name, locations)?.location
    return path.hasContent && location?.path ? { path, location } : []
  })
  const nodeId = onNodes.length > 0 && local ? await local.nodeId() : ''
  const ignored = onNodes
    .filter(
      ({ path, location }) =>
        location.path !== path.source || nodeId === '' || ![nodeId, ''].includes(location.nodeId),
    )
    .map(
      ({ path, location }) =>
        `${path.name} remains in ${location.path} on its node, where an earlier deploy put it; the local files in ${path.source} are not copied there`,
    )
  const missing = kept.map(name =>
    local
      ? `${name} is missing or empty on this machine, so its deployed files are kept; to remove them, remove the mount, or deploy a directory that contains only a file named .empty`
      : `${name} keeps its deployed files because the console cannot upload local files; use skein deploy to update them`,
  )
  const unseeded = paths
    .filter(({ name, hasContent }) => {
      const location = locationOf(name, locations)?.location
      return hasContent && location?.volume && location.nodeId === ''
    })
    .map(
      ({ name }) =>
        `${name} remains a volume on the node of each task, and the local files are not copied there; to give each task a temporary copy of them instead, set "kind: files" in x-skein.paths`,
    )
  return [...missing, ...ignored, ...unseeded, ...colocationWarnings(stack, paths)]
}

/**
 * Warns about files mounted without `:ro`. Such file mounts are the usual reason why all replicas
 * of a service end up on the same node.
 */
function colocationWarnings({ services }: Stack, paths: readonly ProjectPath[]): readonly string[] {
  const hasReplicas = (name: string): boolean =>
    [...services.values()].some(
      spec => spec.annotations?.name === name && (maxReplicas(make(v1.ServiceSpec, spec)) ?? 1) > 1,
    )
  return paths
    .filter(({ isFile }) => isFile)
    .flatMap(({ name, mounts }) =>
      mounts
        .filter(({ service, readOnly }) => !readOnly && hasReplicas(service))
        .map(
          ({ service }) =>
            `service ${service}: all replicas run on one node because they can write to ${name}; mount it with :ro and set "kind: files" in x-skein.paths to spread them across nodes`,
        ),
    )
}
