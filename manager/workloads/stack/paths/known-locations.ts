// Finds where earlier deploys of a stack stored its project paths.
import { hash } from 'node:crypto'
import { make } from '../../../../proto/codec.ts'
import {
  type LocatePathsRequest,
  type PathCopy,
  type PathLocation,
  type ProjectPath,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { isWithin } from '../../../../services/data/host-path.ts'
import { directoriesOf } from '../../../data/volumes/directories/mounts.ts'
import { leftDirectoryOn } from '../../../data/volumes/directories/release.ts'
import { findMark } from '../../../data/volumes/marks.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { boundDirectory, PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import {
  FILE_LABEL,
  locationOf,
  pathBelow,
  projectKey,
} from '../../../../services/project/project-path.ts'
import { isGlobal } from '../../../../services/service/service.ts'
import { partsOf, stackOf } from '../model/labels.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { serviceOfUser } from '../../../data/paths/users.ts'
import { legacyLocation } from './compat.ts'
import { currentMountSource, isWritten } from './usage.ts'

const { MISSING, EMPTY, CONTENT } = v1.PathCopy.State

/** Returns the host paths that earlier deploys may have used, which the nodes check first. */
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
    .filter(
      ({ location, copy }) => !hasVolume(location) && keepsLocation(tx, request, location, copy),
    )
    .map(({ location }) => location)
  const adopted = directories.map(volume => directoryLocation(tx, request, volume))
  const byName = new Map(
    [...volumeLocations(tx, stack), ...onNodes, ...adopted].map(each => [each.name, each]),
  )
  const known = [...byName.values()].filter(isWanted)
  const unrecorded = request.paths
    .filter(({ name }) => !locationOf(name, known))
    .flatMap(path => perNodeLocation(tx, request, path) ?? legacyLocation(tx, request, path) ?? [])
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
    return make(v1.PathLocation, {
      name,
      path,
      ...moved,
      left: leftDirectoryOn(tx, volume, clientNodeId),
    })
  }
  const stateOf = (source: string, on: string): PathCopy['state'] =>
    tx.get('path', source)?.copies.find(copy => copy.nodeId === on)?.state ?? MISSING
  const state = stateOf(path, nodeId)
  const node = tx.get('node', nodeId)
  // Data on a disk that is not mounted still exists.
  const isAbsent = (state === MISSING || state === EMPTY) && !findMark(volume, nodeId)?.unmounted
  const isGone = !node || (isEngineUp(node) && isAbsent)
  const given = paths.find(each => each.name === name)
  const follows =
    given?.hasContent &&
    stateOf(given.source, clientNodeId) === CONTENT &&
    // A fresh clone on another node must not take the place of data that can be restored.
    (clientNodeId === nodeId ? isGone || !isWritten(paths, given) : isGone && !volume.backup)
  const place = follows ? { path: given.source, nodeId: clientNodeId } : { path, nodeId }
  return make(v1.PathLocation, { name, ...place })
}

/** A directory that global services write to has a volume on each node, and no recorded copies. */
function perNodeLocation(
  tx: ReadTx,
  request: LocatePathsRequest,
  { name, isFile, mounts }: ProjectPath,
): PathLocation | undefined {
  const { name: stack = '', services = [] } = request.stack ?? {}
  const users = services.filter(spec => mounts.some(({ service }) => service === specName(spec)))
  if (isFile || mounts.every(({ readOnly }) => readOnly) || !users.every(isGlobal)) return undefined
  const volume = pathVolumeName(stack, name)
  const isMounted = partsOf(tx, 'service', stack).some(({ spec }) =>
    spec?.task?.container?.mounts.some(({ source }) => source === volume),
  )
  return isMounted ? make(v1.PathLocation, { name, volume }) : undefined
}

function volumeLocations(tx: ReadTx, stack: string): readonly PathLocation[] {
  return tx.list('volume').flatMap(({ spec, copies, marks }) => {
    // A global service's volume has no single location.
    if (copies.length === 0 && marks.length > 0) return []
    const { name: volume = '', labels = {} } = spec?.annotations ?? {}
    const name = labels[PATH_LABEL]
    if (labels[STACK_LABEL] !== stack || name === undefined) return []
    // Check the name too, because copies of a volume, such as a restored backup, have the same
    // labels.
    const late = lateFileVolumeName(stack, name)
    if (volume !== (tx.byName('volume', late).length > 0 ? late : pathVolumeName(stack, name)))
      return []
    const nodeId = (copies.find(copy => !copy.unclaimed) ?? copies[0])?.nodeId ?? ''
    return make(v1.PathLocation, { name, volume, nodeId, fileName: labels[FILE_LABEL] ?? '' })
  })
}

/** Returns a project path's volume name, which is unique and stays the same across deploys. */
export function pathVolumeName(stack: string, name: string): string {
  const below = name === '.' ? '' : name.replace(/^\.\//, '')
  const words = pathWords(below)
  const suffix = words === below ? '' : hash('sha256', name).slice(0, 6)
  return [`${stack}_path`, words, suffix].filter(Boolean).join('-')
}

/** Returns the volume name for a file whose first volume was created for a directory. */
export function lateFileVolumeName(stack: string, name: string): string {
  // No path's name ends with a slash, so this cannot be another path's volume.
  return pathVolumeName(stack, `${name}/`)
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
function keepsLocation(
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
