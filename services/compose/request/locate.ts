// Decides, together with the managers, which relative paths are project files and which are data.
// @see docs/guides/host-paths.md
import type {
  LocatePathsRequest,
  LocatePathsResponse,
  PathLocation,
  ProjectPath,
  Service,
} from '../../../proto/index.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import { locationOf } from '../../model/project-path.ts'
import type { Stack } from '../stack.ts'
import { notProjectFiles } from './path-kinds.ts'
import { type PathBundle, ProjectFiles, type ProjectFileSource } from './project-files.ts'
import { projectPaths, usedLocations, withLocations, withoutProjectPaths } from './project-paths.ts'
import { deployRequest } from './request.ts'

const NOTHING_LOCATED: LocatePathsResponse = { locations: [], carried: [] }

/** The client machine that runs the deploy. */
export interface DeployClient extends ProjectFileSource {
  /** Returns the client's node ID, or an empty string if it is not a cluster node. */
  nodeId(): Promise<string>
  locatePaths(request: LocatePathsRequest): Promise<LocatePathsResponse>
  /** Returns the deployed services. */
  services?(): Promise<readonly Service[]>
  /** Whether a path's volume holds nothing but an earlier version of the client's files. */
  isOutdated?(volume: PathLocation, all: readonly PathLocation[]): Promise<boolean>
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
}

/**
 * Converts the stack's relative paths to project files, volumes and paths on nodes.
 * @throws StatusError returned by the managers, or if a path cannot have its declared kind
 */
export async function locate(stack: Stack, client: DeployClient): Promise<ClassifiedStack> {
  if (stack.hostPaths.length === 0)
    return { stack, paths: [], locations: [], bundles: [], kept: [], dataReasons: new Map() }
  const files = new ProjectFiles(stack, client, (await client.services?.()) ?? [])
  const all = projectPaths(stack, client.files?.findPath).map(path => ({
    ...path,
    ...files.offer(path.name),
    leavesData: files.candidates.get(path.name)?.isDeclared ?? false,
  }))
  // Small files are not looked up by an absolute path, which would require the host permission.
  const open = all.filter(
    ({ name, isAbsolute }) => !files.kept.has(name) && !(isAbsolute && files.isBasic(name)),
  )
  const { paths, locations, acceptsBundles } = await findData(stack, client, files, open)
  const dataReasons = dataReasonsOf({ paths, locations, acceptsBundles }, files)
  const data = new Set(paths.map(({ name }) => name))
  const applied = await files.apply(
    new Set(all.flatMap(({ name }) => (data.has(name) ? [] : name))),
  )
  return {
    stack: withLocations(applied.stack, locations),
    paths,
    locations: usedLocations(paths, locations),
    bundles: applied.bundles,
    kept: [...files.kept.keys()],
    dataReasons,
  }
}

interface LocatedData extends Omit<LocatedStack, 'stack'> {
  readonly acceptsBundles: boolean
}

async function findData(
  stack: Stack,
  client: DeployClient,
  files: ProjectFiles,
  open: readonly ProjectPath[],
): Promise<LocatedData> {
  const first = await query(stack, client, open)
  // Until the upgrade is finished, small files are project files even if they were data before.
  const leaving = first.acceptsBundles
    ? await outdatedPaths(client, first)
    : first.paths.filter(({ name }) => files.isBasic(name))
  if (leaving.length === 0) return first
  return query(
    stack,
    client,
    first.paths.filter(path => !leaving.includes(path)),
  )
}

async function query(
  stack: Stack,
  client: DeployClient,
  paths: readonly ProjectPath[],
): Promise<LocatedData> {
  if (paths.length === 0) return { paths, locations: [], acceptsBundles: false }
  const response = await client
    .locatePaths({
      stack: deployRequest(withoutProjectPaths(stack), { prune: false, dryRun: true }),
      paths,
      clientNodeId: await client.nodeId(),
    })
    // A manager that does not implement this call mounts the paths unchanged.
    .catch(ignoreCodes('Unimplemented'))
  const { locations, carried, acceptsBundles } = response ?? NOTHING_LOCATED
  return {
    paths: paths.filter(({ name }) => !carried.includes(name)),
    locations,
    acceptsBundles: acceptsBundles === true,
  }
}

/** Returns the read-only paths that become project files instead of staying in their volumes. */
async function outdatedPaths(
  client: DeployClient,
  { paths, locations }: LocatedData,
): Promise<readonly ProjectPath[]> {
  const offered = paths.filter(path => isOffered(path) && isReadOnly(path))
  const outdated: ProjectPath[] = []
  for (const location of locations) {
    const inside = offered.filter(({ name }) => locationOf(name, locations)?.location === location)
    if (location.volume === '' || inside.length === 0) continue
    // A file that was missing in the first deploy got a directory, which cannot hold it.
    const isFileVolume = location.fileName !== ''
    const isMisfit = inside.some(
      ({ name, isFile }) => name === location.name && isFile !== isFileVolume,
    )
    if (isMisfit || (await client.isOutdated?.(location, locations))) outdated.push(...inside)
  }
  return outdated
}

function dataReasonsOf(
  { paths, locations, acceptsBundles }: LocatedData,
  files: ProjectFiles,
): ReadonlyMap<string, string> {
  const reasons = new Map<string, string>()
  for (const path of paths) {
    const candidate = files.candidates.get(path.name)
    const staysBound = !path.leavesData && locationOf(path.name, locations)?.location.volume === ''
    const reason = isOffered(path) ? refusal(acceptsBundles, staysBound) : files.obstacle(path.name)
    if (!candidate || reason === undefined) continue
    if (candidate.isDeclared) throw notProjectFiles(candidate, reason)
    if (isReadOnly(path) && (path.hasContent || files.isDeployed(candidate)))
      reasons.set(path.name, reason)
  }
  return reasons
}

function refusal(acceptsBundles: boolean, staysBound: boolean): string {
  const advice = 'to make it project files, set "kind: files" in x-skein.paths'
  if (acceptsBundles) return `it is already stored on a node; ${advice}`
  return staysBound
    ? `it is mounted from a node; ${advice} after the cluster upgrade is finished`
    : 'the cluster upgrade is not finished; run: skein upgrade --finish'
}

const isOffered = (path: ProjectPath): boolean => path.mayTravel || path.mayBundle === true
const isReadOnly = ({ mounts }: ProjectPath): boolean => mounts.every(({ readOnly }) => readOnly)
