// Decides where the relative paths of a Compose file are stored: where an earlier deploy stored
// them, in the project directory on the client's node, or in stack volumes.
import { posix } from 'node:path'
import { make } from '../../../../proto/codec.ts'
import {
  type LocatePathsRequest,
  MountType,
  type PathLocation,
  type ProjectPath,
  type ServiceSpec,
  v1,
} from '../../../../proto/index.ts'
import { objectError } from '../../../../runtime/errors.ts'
import { deployedFiles } from '../../../../services/project/carried-files.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { locationOf, projectMounts } from '../../../../services/project/project-path.ts'
import { isGlobal } from '../../../../services/service/service.ts'
import { satisfies } from '../../../../services/task/constraints.ts'
import { chooseNodes } from '../../../scheduler/data-groups/choose-nodes.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { stackOf } from '../model/labels.ts'
import { knownLocations, pathVolumeName } from './known-locations.ts'
import { dispensableLocations } from './unwritten.ts'
import { requireCurrentFiles } from '../../../data/volumes/directories/release.ts'

const { MISSING, EMPTY } = v1.PathCopy.State

/**
 * @param specs the stack's services with defaults applied, excluding the mounts of project paths
 * @throws StatusError FailedPrecondition if the client's files cannot be made available to a
 * service
 */
export function locateProjectPaths(
  tx: ReadTx,
  request: LocatePathsRequest,
  specs: readonly ServiceSpec[],
  nowMs: number,
): readonly PathLocation[] {
  const stack = request.stack?.name ?? ''
  const known = knownLocations(tx, request)
  const fresh = new Map<PathLocation, ProjectPath>()
  const all = (): readonly PathLocation[] => [...known, ...fresh.keys()]
  for (const path of request.paths.toSorted((a, b) => a.name.length - b.name.length)) {
    if (locationOf(path.name, all()) || isOrdinary(tx, path, request.clientNodeId)) continue
    requireCurrentFiles(tx, stack, path.source, request.clientNodeId)
    const fileName = path.isFile ? posix.basename(path.source) : ''
    const volume = pathVolumeName(stack, path.name)
    fresh.set(make(v1.PathLocation, { name: path.name, volume, fileName }), path)
  }
  if (fresh.size === 0) return known
  const locations = all()
  const complete = specs.map(spec => withPaths(spec, request, locations))
  const usersOf = ({ volume }: PathLocation): readonly ServiceSpec[] =>
    complete.filter(spec => spec.task?.container?.mounts.some(({ source }) => source === volume))
  const local = [...fresh].filter(([, path]) => isOnClientNode(tx, path, request.clientNodeId))
  const preferred = new Map(
    local.flatMap(([location]) =>
      usersOf(location).map(spec => [specName(spec), request.clientNodeId]),
    ),
  )
  const chosen = chooseNodes(tx, complete, { nowMs, preferred })
  const placed = [...fresh].map(([location, path]): PathLocation => {
    const users = usersOf(location)
    const nodeId = nodeOf(tx, path, users, chosen)
    const isLocal = nodeId === request.clientNodeId && local.some(([each]) => each === location)
    return isLocal && users.every(spec => !isGlobal(spec) || eligible(tx, spec).length === 1)
      ? make(v1.PathLocation, { name: path.name, path: path.source, nodeId })
      : { ...location, nodeId }
  })
  return [...known, ...placed]
}

/**
 * Returns the names of the offered paths that are project files. A path that is stored as data
 * stays data, unless the client overrides this or no application's data would be left behind.
 */
export function carriedPaths(tx: ReadTx, request: LocatePathsRequest): readonly string[] {
  const offered = request.paths.filter(({ mayTravel, mayBundle }) => mayTravel || mayBundle)
  if (offered.length === 0) return []
  const known = knownLocations(tx, request)
  const isDispensable = dispensableLocations(tx, request, known)
  const isData = (path: ProjectPath): boolean =>
    (locationOf(path.name, known) !== undefined && !isDispensable(path)) ||
    isOrdinary(tx, path, request.clientNodeId)
  const isDeployed = ({ mounts }: ProjectPath): boolean =>
    mounts.some(({ service, target }) =>
      tx
        .byName('service', service)
        .some(each => stackOf(each) === request.stack?.name && deployedFiles(each.spec, target)),
    )
  return offered
    .filter(path => path.leavesData || !isData(path) || isDeployed(path))
    .map(({ name }) => name)
}

/**
 * Returns the node on which to create a new path, or an empty string if no node has been chosen yet
 * and there are no files to copy.
 */
function nodeOf(
  tx: ReadTx,
  path: ProjectPath,
  users: readonly ServiceSpec[],
  chosen: ReadonlyMap<string, string>,
): string {
  const globals = users.filter(isGlobal).map(spec => ({ spec, nodeIds: eligible(tx, spec) }))
  const spread = globals.find(({ nodeIds }) => nodeIds.length > 1)
  if (spread && path.hasContent)
    throw objectError(
      'FailedPrecondition',
      `service ${specName(spread.spec)}`,
      `cannot copy ${path.name} to every node of a global service, because the path is larger than 1 GiB, is declared as data, or is shared with another service that must see changes to it; add the files to the image, or use an absolute path that exists on every node`,
    )
  const [nodeId = ''] = [
    ...users.flatMap(spec => chosen.get(specName(spec)) ?? []),
    ...(spread ? [] : globals.flatMap(({ nodeIds }) => nodeIds)),
  ]
  if (nodeId === '' && path.hasContent)
    throw objectError(
      'FailedPrecondition',
      `service ${path.mounts[0]?.service}`,
      `cannot choose a node for the files in ${path.name}: no available node satisfies the constraints and holds the other data of ${users.map(specName).join(', ')}`,
    )
  return nodeId
}

/**
 * Whether a path is treated as an ordinary host path. This applies to any path that was specified
 * as absolute, unless it exists only on the client.
 */
function isOrdinary(
  tx: ReadTx,
  { isAbsolute, hasContent, source }: ProjectPath,
  clientNodeId: string,
): boolean {
  if (!isAbsolute) return false
  const isOnNodes = tx.get('path', source)?.copies.some(({ state }) => state !== MISSING) ?? false
  return isOnNodes || (!hasContent && clientNodeId === '')
}

/**
 * Whether the client and the node that it runs on see the same files at this path. A client in a
 * container can use a node's socket and still see a different file system.
 */
function isOnClientNode(
  tx: ReadTx,
  { source, hasContent }: ProjectPath,
  clientNodeId: string,
): boolean {
  const copy = tx.get('path', source)?.copies.find(({ nodeId }) => nodeId === clientNodeId)
  const isFilled = copy !== undefined && copy.state !== MISSING && copy.state !== EMPTY
  return clientNodeId !== '' && (isFilled || !hasContent)
}

/** Returns the spec as it will be deployed, including the mounts of project paths. */
function withPaths(
  spec: ServiceSpec,
  request: LocatePathsRequest,
  locations: readonly PathLocation[],
): ServiceSpec {
  const container = spec.task?.container
  if (!spec.task || !container) return spec
  const stack = request.stack?.name ?? ''
  const added = request.paths.flatMap(({ name, source, mounts }) =>
    mounts
      .filter(({ service }) => service === specName(spec))
      .flatMap(({ target, readOnly }) =>
        projectMounts(
          { stack, name, mount: { type: MountType.BIND, source, target, readOnly } },
          locations,
        ),
      ),
  )
  const mounts = [...container.mounts, ...added.map(mount => make(v1.Mount, mount))]
  return { ...spec, task: { ...spec.task, container: { ...container, mounts } } }
}

function eligible(tx: ReadTx, { task }: ServiceSpec): readonly string[] {
  const constraints = task?.placement?.constraints ?? []
  return tx.list('node').flatMap(node => (satisfies(constraints, node) ? node.id : []))
}
