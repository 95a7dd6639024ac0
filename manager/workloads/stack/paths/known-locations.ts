// Finds where earlier deploys of a stack stored its project paths.
import { createHash } from 'node:crypto'
import { make } from '../../../../proto/codec.ts'
import {
  type LocatePathsRequest,
  MountType,
  type PathCopy,
  type PathLocation,
  type ProjectPath,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { normalPath, pathsOverlap, isWithin } from '../../../../services/model/host-path.ts'
import { directoriesOf } from '../../../data/volumes/directories/mounts.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { isReady } from '../../../../services/model/node.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { boundDirectory } from '../../../../services/model/bound-volume.ts'
import {
  FILE_LABEL,
  locationOf,
  PATH_LABEL,
  pathBelow,
  projectKey,
} from '../../../../services/model/project-path.ts'
import { stackOf } from '../labels.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { pathsOfService, serviceOfUser } from '../../../data/paths/task-paths.ts'

const { MISSING, EMPTY, CONTENT } = v1.PathCopy.State

/**
 * Returns the candidate host paths for the stack's project paths. These candidates are looked up on
 * the nodes first.
 */
export function earlierPaths(
  tx: ReadTx,
  stack: string,
  paths: readonly ProjectPath[],
): readonly string[] {
  return [
    ...recordedLocations(tx, stack).map(({ location }) => location.path),
    ...directoriesOf(tx, stack).flatMap(volume => boundDirectory(volume) ?? []),
    ...paths.flatMap(path => currentMountSource(tx, stack, path) ?? []),
  ]
}

/** Returns the project path locations that already hold data or are in use by running services. */
export function knownLocations(tx: ReadTx, request: LocatePathsRequest): readonly PathLocation[] {
  const stack = request.stack?.name ?? ''
  const isWanted = ({ name }: PathLocation): boolean =>
    request.paths.some(
      path => (pathBelow(path.name, name) ?? pathBelow(name, path.name)) !== undefined,
    )
  const directories = directoriesOf(tx, stack)
  const hasVolume = ({ path }: PathLocation): boolean =>
    directories.some(({ directory }) => directory && isWithin(path, directory.path))
  const onNodes = recordedLocations(tx, stack)
    .filter(({ location, copy }) => !hasVolume(location) && isKept(tx, request, location, copy))
    .map(({ location }) => location)
  const adopted = directories.map(volume => directoryLocation(tx, request, volume))
  const byName = new Map(
    [...volumesOf(tx, stack), ...onNodes, ...adopted].map(each => [each.name, each]),
  )
  const known = [...byName.values()].filter(isWanted)
  const unrecorded = request.paths
    .filter(({ name }) => !locationOf(name, known))
    .flatMap(path => legacyLocation(tx, request, path) ?? [])
  return [...known, ...unrecorded]
}

/**
 * Returns the location of a path that was bound on a node and has a volume. The path follows a
 * client on a node in two cases: the data has disappeared and the client has it, or nothing writes
 * to the path and the client has another release of it on the same node.
 */
function directoryLocation(tx: ReadTx, request: LocatePathsRequest, volume: Volume): PathLocation {
  const { paths, clientNodeId } = request
  const { path = '', nodeId = '' } = volume.directory ?? {}
  const { [PATH_LABEL]: name = '', [FILE_LABEL]: fileName = '' } =
    volume.spec?.annotations?.labels ?? {}
  if (nodeId === '') {
    const moved = { movedVolume: nameOf(volume), nodeId: homeNodeIds(volume)[0] ?? '', fileName }
    return make(v1.PathLocation, { name, path, ...moved })
  }
  const stateOf = (source: string, on: string): PathCopy['state'] =>
    tx.get('path', source)?.copies.find(copy => copy.nodeId === on)?.state ?? MISSING
  const state = stateOf(path, nodeId)
  const node = tx.get('node', nodeId)
  const isGone = !node || (isReady(node) && (state === MISSING || state === EMPTY))
  const given = paths.find(each => each.name === name)
  const follows =
    given?.hasContent &&
    stateOf(given.source, clientNodeId) === CONTENT &&
    // A fresh clone on another node must not take the place of data that can be restored.
    (clientNodeId === nodeId ? isGone || !isWritten(paths, given) : isGone && !volume.backup)
  const place = follows ? { path: given.source, nodeId: clientNodeId } : { path, nodeId }
  return make(v1.PathLocation, { name, ...place })
}

function volumesOf(tx: ReadTx, stack: string): readonly PathLocation[] {
  return tx.list('volume').flatMap(({ spec, copies, marks }) => {
    // A global service's volume has no single location.
    if (copies.length === 0 && marks.length > 0) return []
    const { name: volume = '', labels = {} } = spec?.annotations ?? {}
    const name = labels[PATH_LABEL]
    if (labels[STACK_LABEL] !== stack || name === undefined) return []
    // Check the name too, because copies of a volume, such as a restored backup, have the same
    // labels.
    if (volume !== volumeName(stack, name)) return []
    const nodeId = (copies.find(copy => !copy.unclaimed) ?? copies[0])?.nodeId ?? ''
    return make(v1.PathLocation, { name, volume, nodeId, fileName: labels[FILE_LABEL] ?? '' })
  })
}

/**
 * Returns the volume name for a project path. The name is stable across deploys and unique per
 * path.
 */
export function volumeName(stack: string, name: string): string {
  const below = name === '.' ? '' : name.replace(/^\.\//, '')
  const words = pathWords(below)
  const suffix = words === below ? '' : createHash('sha256').update(name).digest('hex').slice(0, 6)
  return [`${stack}_path`, words, suffix].filter(Boolean).join('-')
}

const NAME_MAX = 32

/** Converts the end of a path to the characters that a volume name may contain. */
export function pathWords(path: string): string {
  return path
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
    .slice(-NAME_MAX)
    .replaceAll(/^-|-$/g, '')
}

/** Returns the stack's project paths that the host path records list. */
export function recordedLocations(
  tx: ReadTx,
  stack: string,
): readonly { readonly location: PathLocation; readonly copy: PathCopy }[] {
  const prefix = projectKey(stack, '')
  return tx.list('path').flatMap(({ id: path, copies }) =>
    copies.flatMap(copy =>
      copy.projectPaths
        .filter(key => key.startsWith(prefix))
        .map(key => {
          const name = key.slice(prefix.length)
          return { location: make(v1.PathLocation, { name, path, nodeId: copy.nodeId }), copy }
        }),
    ),
  )
}

/**
 * Whether a path keeps its recorded location. A path stays on its node as long as its data is there
 * or services are waiting for that data. A client on a node replaces the location if no service
 * writes to the path, or if the data has moved to the client's node.
 */
function isKept(
  tx: ReadTx,
  request: LocatePathsRequest,
  location: PathLocation,
  copy: PathCopy,
): boolean {
  const { paths, clientNodeId } = request
  const given = paths.find(({ name }) => name === location.name)
  if (given?.source === location.path && clientNodeId === copy.nodeId) return true
  const stack = request.stack?.name ?? ''
  if (given?.hasContent && !isWritten(paths, given))
    return clientNodeId === '' && currentMountSource(tx, stack, given) === location.path
  const isGone = copy.state === MISSING || copy.state === EMPTY || !tx.get('node', copy.nodeId)
  if (!isGone) return true
  const isInUse = copy.users.some(user =>
    tx.byName('service', serviceOfUser(user)).some(service => stackOf(service) === stack),
  )
  return isInUse && copy.existed && !(given?.hasContent && clientNodeId !== '')
}

/** Earlier releases mounted the client's absolute path on whichever node ran the task. */
function legacyLocation(
  tx: ReadTx,
  request: LocatePathsRequest,
  given: ProjectPath,
): PathLocation | undefined {
  const path = currentMountSource(tx, request.stack?.name ?? '', given)
  if (path === undefined) return undefined
  if (path !== given.source && given.hasContent && !isWritten(request.paths, given))
    return undefined
  const copies = tx.get('path', path)?.copies ?? []
  if (copies.some(({ projectPaths }) => projectPaths.length > 0)) return undefined
  const present = copies.filter(({ state }) => state !== MISSING)
  const used = present.filter(({ users }) => users.length > 0)
  const [only, ...others] = used.length > 0 ? used : present
  if (!only) return undefined
  return make(v1.PathLocation, {
    name: given.name,
    path,
    nodeId: others.length === 0 ? only.nodeId : '',
  })
}

/** Returns the source of the deployed service's bind mount that corresponds to the project path. */
function currentMountSource(
  tx: ReadTx,
  stack: string,
  { name, source, mounts }: ProjectPath,
): string | undefined {
  const ending = name.replace(/^[./]*\/|^\.+$/, '/')
  for (const { service: serviceName, target } of mounts) {
    const service = tx.byName('service', serviceName).find(each => stackOf(each) === stack)
    const mount = service?.spec?.task?.container?.mounts.find(each => each.target === target)
    const path = mount?.type === MountType.BIND ? normalPath(mount.source) : undefined
    if (!pathsOfService(service?.spec).some(bound => bound.path === path)) continue
    if (path === source || ending === '/' || path?.endsWith(ending)) return path
  }
  return undefined
}

/**
 * Whether a service writes to the path, to one of its parent directories, or to a path under it.
 */
function isWritten(paths: readonly ProjectPath[], { source }: ProjectPath): boolean {
  return paths.some(
    other => pathsOverlap(other.source, source) && other.mounts.some(({ readOnly }) => !readOnly),
  )
}
