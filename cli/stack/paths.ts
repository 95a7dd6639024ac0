// Determines where a deploy stores the files that its relative paths refer to, and reports which
// local files are copied there.
import { make } from '../../proto/codec.ts'
import { type ProjectPath, v1 } from '../../proto/index.ts'
import { projectDirectory } from '../../services/compose/reader/path.ts'
import { type ClassifiedStack, locate } from '../../services/compose/request/locate.ts'
import type { ComposeOptions, Stack } from '../../services/compose/stack.ts'
import { locationOf } from '../../services/model/project-path.ts'
import { desiredReplicas } from '../../services/model/service.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { packBundle } from './bundle/pack.ts'
import { compareSeed } from './seed/compare.ts'
import { seedsOf } from './seed/seeds.ts'

export function locatePaths(
  context: CommandContext,
  api: Api,
  stack: Stack,
  files: ComposeOptions,
): Promise<ClassifiedStack> {
  return locate(stack, {
    files,
    pack: (tree, isWritable) => packBundle(tree, isWritable, context.interrupt),
    nodeId: async () => (isLocal(api) ? (await api.local.info({})).nodeId : ''),
    services: async () => (await api.control.listServices({})).services,
    locatePaths: request => api.control.locatePaths(request),
    async isOutdated({ name }, locations) {
      const seeds = seedsOf({ stack, paths: [], locations }, projectDirectory(files))
      const seed = seeds.find(each => each.name === name)
      // A volume without a node never receives the client's files.
      return seed === undefined || (await compareSeed(context, api, seed)) === 'changed'
    },
  })
}

const isLocal = ({ dockerHost }: Api): boolean => dockerHost.startsWith('unix:')

/** Returns warnings about local files that are not copied to the services. */
export async function pathWarnings(
  api: Api,
  { stack, paths, locations, kept }: ClassifiedStack,
): Promise<readonly string[]> {
  const onNodes = paths.flatMap(path => {
    const location = locationOf(path.name, locations)?.location
    return path.hasContent && location?.path ? { path, location } : []
  })
  const nodeId = onNodes.length > 0 && isLocal(api) ? (await api.local.info({})).nodeId : ''
  const ignored = onNodes
    .filter(
      ({ path, location }) =>
        location.path !== path.source || nodeId === '' || ![nodeId, ''].includes(location.nodeId),
    )
    .map(
      ({ path, location }) =>
        `${path.name} remains in ${location.path} on its node, where an earlier deploy put it; the local files in ${path.source} are not copied there`,
    )
  const missing = kept.map(
    name =>
      `${name} is missing or empty on this machine, so its deployed files are kept; to remove them, remove the mount, or deploy a directory that contains only a file named .empty`,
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
      spec =>
        spec.annotations?.name === name && (desiredReplicas(make(v1.ServiceSpec, spec)) ?? 1) > 1,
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
