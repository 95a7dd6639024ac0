// Asks the managers where a stack's data is stored, and converts its relative paths to mounts.
// @see docs/workloads/host-paths.md
import type {
  LocatePathsRequest,
  LocatePathsResponse,
  PathLocation,
  ProjectPath,
  Service,
} from '../../../proto/index.ts'
import { locationOf } from '../../project/project-path.ts'
import type { Stack } from '../stack.ts'
import { classifyPaths, notProjectFiles, type PathClassification } from './classify.ts'
import { filesAt } from './kept-files.ts'
import { applyProjectFiles, type PathBundle, type ProjectFileSource } from './project-files.ts'
import { projectPaths, usedLocations, withLocations, withoutProjectPaths } from './project-paths.ts'
import { deployRequest } from './request.ts'

const ALREADY_DATA =
  'it is already stored on a node; to make it project files, set "kind: files" in x-skein.paths'

/** The client machine that runs the deploy. */
export interface DeployClient extends ProjectFileSource {
  /** Returns the client's node ID, or an empty string if it is not a cluster node. */
  nodeId(): Promise<string>
  locatePaths(request: LocatePathsRequest): Promise<LocatePathsResponse>
  /** Returns the deployed services. */
  services?(): Promise<readonly Service[]>
  /**
   * Whether a path's volume holds nothing but an earlier version of the client's files.
   * @param mayBeCurrent if true, the current version counts too
   */
  isOutdated?(volume: PathLocation, located: LocatedStack, mayBeCurrent: boolean): Promise<boolean>
}

export interface LocatedStack {
  /** The stack, with its relative paths converted to mounts. */
  readonly stack: Stack
  /** The paths that are data. */
  readonly paths: readonly ProjectPath[]
  /** The path locations to send in the deploy request. */
  readonly locations: readonly PathLocation[]
}

export interface ClassifiedStack extends LocatedStack {
  readonly bundles: readonly PathBundle[]
  /** The paths that the client does not have, and whose deployed project files are kept. */
  readonly kept: readonly string[]
  /** The reason why each read-only path that has or had content is data, by name. */
  readonly dataReasons: ReadonlyMap<string, string>
  /** See DeployStackRequest.convertedSources. */
  readonly convertedSources: readonly string[]
}

/**
 * Converts the stack's relative paths to project files, volumes and paths on nodes.
 * @throws StatusError returned by the managers, or if a path cannot have its declared kind
 */
export async function locate(stack: Stack, client: DeployClient): Promise<ClassifiedStack> {
  if (stack.hostPaths.length === 0) {
    const none = { paths: [], locations: [], bundles: [], kept: [], convertedSources: [] }
    return { stack, ...none, dataReasons: new Map() }
  }
  const { files, pack } = client
  const deployed = (await client.services?.()) ?? []
  const classified = classifyPaths(stack, { files, canBundle: pack !== undefined, deployed })
  const data = await findData(stack, client, classified, deployed)
  const { paths, locations } = data
  const dataReasons = dataReasonsOf(paths, classified, deployed)
  const names = new Set(classified.paths.keys())
  for (const { name } of paths) names.delete(name)
  const applied = await applyProjectFiles(stack, classified, names, client, deployed)
  return {
    stack: withLocations(applied.stack, locations),
    paths,
    locations: usedLocations(paths, locations),
    bundles: applied.bundles,
    kept: [...names].filter(name => classified.paths.get(name)?.encoding === 'kept'),
    dataReasons,
    convertedSources: data.convertedSources,
  }
}

type LocatedData = Omit<LocatedStack, 'stack'>

interface LeavingPaths {
  readonly paths: readonly ProjectPath[]
  /** The volumes of those paths that hold nothing but the client's files. */
  readonly unwrittenVolumes: readonly string[]
}

async function findData(
  stack: Stack,
  client: DeployClient,
  { paths, inline }: PathClassification,
  deployed: readonly Service[],
): Promise<LocatedData & Pick<ClassifiedStack, 'convertedSources'>> {
  const open = projectPaths(stack, client.files?.findPath).flatMap(path => {
    const own = paths.get(path.name)
    const { encoding, declared } = own ?? {}
    // Small files are not looked up by an absolute path, which would require the host permission.
    if (encoding === 'kept' || (path.isAbsolute && inline?.isBasic(path.name))) return []
    const offer = { mayTravel: encoding === 'inline', mayBundle: encoding === 'bundle' }
    const hasContent = path.hasContent && !(own?.kind === 'data' && own.isEmpty)
    return { ...path, ...offer, hasContent, leavesData: declared === 'files' }
  })
  const first = await query(stack, client, open)
  const leaving = await outdatedPaths(stack, client, first, deployed)
  const staying = first.paths.filter(path => !leaving.paths.includes(path))
  const data = leaving.paths.length === 0 ? first : await query(stack, client, staying)
  // A file on this node is uploaded with whatever containers have written to it.
  const uploaded = open.filter(
    path => path.isFile && !path.leavesData && !first.paths.includes(path),
  )
  const ownFiles = uploaded.length > 0 && (await client.nodeId()) !== '' ? uploaded : []
  return {
    ...data,
    convertedSources: [...leaving.unwrittenVolumes, ...ownFiles.map(({ source }) => source)],
  }
}

async function query(
  stack: Stack,
  client: DeployClient,
  paths: readonly ProjectPath[],
): Promise<LocatedData> {
  if (paths.length === 0) return { paths, locations: [] }
  const { locations, carried } = await client.locatePaths({
    stack: deployRequest(withoutProjectPaths(stack), { prune: false, dryRun: true }),
    paths,
    clientNodeId: await client.nodeId(),
  })
  return { paths: paths.filter(({ name }) => !carried.includes(name)), locations }
}

/** Returns the read-only paths that become project files instead of staying in their volumes. */
async function outdatedPaths(
  stack: Stack,
  client: DeployClient,
  { paths, locations }: LocatedData,
  deployed: readonly Service[],
): Promise<LeavingPaths> {
  const offered = paths.filter(path => isOffered(path) && isReadOnly(path))
  const outdated: ProjectPath[] = []
  const unwrittenVolumes: string[] = []
  for (const location of locations) {
    const inside = offered.filter(({ name }) => locationOf(name, locations)?.location === location)
    if (location.volume === '' || inside.length === 0) continue
    // A file that was missing in the first deploy got a directory, which cannot hold it.
    const isFileVolume = location.fileName !== ''
    const isMisfit = inside.some(
      ({ name, isFile }) => name === location.name && isFile !== isFileVolume,
    )
    // The same files convert too, unless that would replace the tasks of an unchanged service.
    const mounts = deployed
      .flatMap(({ spec }) => spec?.task?.container?.mounts ?? [])
      .filter(({ source }) => source === location.volume)
    const isEdited = mounts.length === 0 || mounts.some(({ readOnly }) => !readOnly)
    const isUnwritten =
      !isMisfit && (await client.isOutdated?.(location, { stack, paths, locations }, isEdited))
    if (isUnwritten) unwrittenVolumes.push(location.volume)
    if (isMisfit || isUnwritten) outdated.push(...inside)
  }
  return { paths: outdated, unwrittenVolumes }
}

function dataReasonsOf(
  paths: readonly ProjectPath[],
  classified: PathClassification,
  deployed: readonly Service[],
): ReadonlyMap<string, string> {
  const reasons = new Map<string, string>()
  for (const path of paths) {
    const own = classified.paths.get(path.name)
    const reason = own?.kind === 'data' ? own.reason : ALREADY_DATA
    if (!own || reason === undefined) continue
    if (own.declared === 'files') throw notProjectFiles(own, reason)
    if (isReadOnly(path) && (path.hasContent || own.binds.some(bind => filesAt(bind, deployed))))
      reasons.set(path.name, reason)
  }
  return reasons
}

const isOffered = (path: ProjectPath): boolean => path.mayTravel || path.mayBundle === true
const isReadOnly = ({ mounts }: ProjectPath): boolean => mounts.every(({ readOnly }) => readOnly)
