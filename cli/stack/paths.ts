// The relative paths of a deploy: where they live, and the copy of this machine's files.
import { posix } from 'node:path'
import { make } from '../../proto/codec.ts'
import { type ProjectPath, StackChange, type StackStep, v1 } from '../../proto/index.ts'
import { type Located, locate } from '../../services/compose/request/locate.ts'
import type { ComposeOptions, Stack } from '../../services/compose/stack.ts'
import { counted } from '../../services/format/counted.ts'
import { locationOf, pathBelow, projectVolume } from '../../services/model/project-path.ts'
import { wantedReplicas } from '../../services/model/service.ts'
import type { Api } from '../connection.ts'
import type { Seed, SeedResult } from './seed/seed-volumes.ts'

/** Files that a warning names. */
const NAMED_MAX = 3

export function locatePaths(api: Api, stack: Stack, files: ComposeOptions): Promise<Located> {
  return locate(stack, {
    files,
    nodeId: async () => (isLocal(api) ? (await api.local.info({})).nodeId : ''),
    locatePaths: request => api.control.locatePaths(request),
  })
}

const isLocal = ({ dockerHost }: Api): boolean => dockerHost.startsWith('unix:')

/** The volumes that stand for paths of this machine. Paths below one may live elsewhere. */
export function seedsOf({ stack, locations }: Located, directory: string): readonly Seed[] {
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

/** The plan's steps with what was copied, or would be. */
export function withSeeded(
  steps: readonly StackStep[],
  results: ReadonlyMap<string, SeedResult>,
): readonly StackStep[] {
  return steps.map(step => {
    const { copied = 0, removed = 0 } = (step.kind === 'path' && results.get(step.name)) || {}
    if (copied + removed === 0) return step
    const details = [
      ...(copied > 0 ? [`${counted(copied, 'file')} from this machine`] : []),
      ...(removed > 0 ? [`${counted(removed, 'file')} removed`] : []),
    ]
    const change = step.change === StackChange.KEEP ? StackChange.CHANGE : step.change
    return { ...step, change, details }
  })
}

/** Warnings about files of this machine that the services do not get. */
export async function pathWarnings(
  api: Api,
  { stack, paths, locations }: Located,
  results: ReadonlyMap<string, SeedResult>,
): Promise<readonly string[]> {
  const kept = [...results].flatMap(([name, { kept }]) => {
    if (kept.length === 0) return []
    const more = kept.length > NAMED_MAX ? ` and ${kept.length - NAMED_MAX} more` : ''
    return `${name}: not updated, because containers have changed them too: ${kept.slice(0, NAMED_MAX).join(', ')}${more}`
  })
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
        `${path.name} stays where an earlier deploy put it, in ${location.path} of its node; the files in ${path.source} of this machine are not copied there`,
    )
  return [...kept, ...ignored, ...unspread(stack, paths)]
}

/** A file that lacks `:ro` is the usual reason why the replicas of a service share a node. */
function unspread({ services }: Stack, paths: readonly ProjectPath[]): readonly string[] {
  const hasReplicas = (name: string): boolean =>
    [...services.values()].some(
      spec =>
        spec.annotations?.name === name && (wantedReplicas(make(v1.ServiceSpec, spec)) ?? 1) > 1,
    )
  return paths
    .filter(({ isFile }) => isFile)
    .flatMap(({ name, mounts }) =>
      mounts
        .filter(({ service, readOnly }) => !readOnly && hasReplicas(service))
        .map(
          ({ service }) =>
            `service ${service}: all replicas run on one node, because they may write to ${name}; mount it with :ro to let them spread`,
        ),
    )
}
