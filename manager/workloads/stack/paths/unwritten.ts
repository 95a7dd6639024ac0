// Decides whether a read-only path that an earlier deploy stored as data can become project files,
// as it would in a fresh deploy. The old directory or volume stays in any case.
import { posix } from 'node:path'
import {
  type LocatePathsRequest,
  type Mount,
  MountType,
  type PathCopy,
  type PathLocation,
  type ProjectPath,
  type TaskSpec,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { isSystemPath, normalPath, pathsOverlap } from '../../../../services/data/host-path.ts'
import { locationOf, pathBelow } from '../../../../services/project/project-path.ts'
import { changeCopies } from '../../../data/paths/record.ts'
import { directoriesOf } from '../../../data/volumes/directories/mounts.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { partsOf } from '../model/labels.ts'
import { recordedLocations, pathVolumeName } from './known-locations.ts'

const { MISSING, EMPTY } = v1.PathCopy.State

/** Returns a predicate: whether a path's known location has nothing that the client's files lack. */
export function dispensableLocations(
  tx: ReadTx,
  request: LocatePathsRequest,
  known: readonly PathLocation[],
): (path: ProjectPath) => boolean {
  const stack = request.stack?.name ?? ''
  const services = partsOf(tx, 'service', stack)
  const deployed = services.flatMap(({ spec }) => taskMounts(spec?.task))
  return path => {
    const found = locationOf(path.name, known)
    if (!found || path.mounts.some(({ readOnly }) => !readOnly)) return false
    const { location, below } = found
    const mounts = deployed.filter(mount => exposesFiles(mount, location, below))
    // If the stack no longer mounts the data that contains this path, it may become project files.
    // A stack without services was removed, and is expected to use its data again.
    const isEnclosed = request.paths.some(outer => pathBelow(path.name, outer.name))
    if (below !== '' && mounts.length === 0) return services.length > 0 && !isEnclosed

    const [volume] = tx.byName('volume', pathVolumeName(stack, location.name))
    if (location.path === '' || location.movedVolume || isTreatedAsData(volume)) return false
    const isClients =
      location.nodeId === request.clientNodeId && posix.join(location.path, below) === path.source
    const copy = copyAt(tx, location)
    if (copy?.unwritten && mounts.every(({ readOnly }) => readOnly))
      return isClients || isEmpty(copy)
    // Nothing is lost if the client sends the same file that containers wrote to. A file that is
    // already read-only is not converted, because that would replace an unchanged service's tasks.
    const isUnchanged = mounts.length > 0 && mounts.every(({ readOnly }) => readOnly)
    return isClients && below === '' && path.isFile && path.mayTravel && !isUnchanged
  }
}

/**
 * Updates PathCopy.unwritten. Call it after the deploy has staged the services and recorded the
 * locations, and before any task of the deploy exists.
 */
export function recordUnwritten(tx: Tx, stack: string, placed: readonly PathLocation[]): void {
  // An earlier location counts too, because the deploy may mount its parent for writing.
  const earlier = recordedLocations(tx, stack).filter(({ copy }) => copy.unwritten)
  const locations = [...placed, ...earlier.map(({ location }) => location)]
  if (locations.length === 0) return
  const written = tx
    .list('service')
    .flatMap(({ spec }) => bindsOf(spec?.task).filter(({ readOnly }) => !readOnly))
  const used = [
    ...partsOf(tx, 'service', stack)
      .flatMap(({ id }) => tx.tasksOfService(id))
      .flatMap(({ spec }) => bindsOf(spec).map(({ source }) => normalPath(source))),
    ...directoriesOf(tx, stack).flatMap(({ directory }) => directory?.path ?? []),
  ]
  for (const location of locations) {
    const copy = copyAt(tx, location)
    if (!copy) continue
    const overlaps = (other: string): boolean => pathsOverlap(other, location.path)
    const unwritten =
      !written.some(({ source }) => overlaps(normalPath(source))) &&
      (copy.unwritten === true || isEmpty(copy) || !used.some(overlaps))
    if (unwritten !== (copy.unwritten ?? false))
      changeCopies(tx, location.path, copies =>
        copies.map(each => (each === copy ? { ...copy, unwritten } : each)),
      )
  }
}

/** Whether a mount shows any of the files at `below` in a location. */
function exposesFiles(mount: Mount, { path, volume }: PathLocation, below: string): boolean {
  if (volume !== '')
    return mount.source === volume && pathsOverlap(`/${mount.volumeSubpath}`, `/${below}`)
  return isDataBind(mount) && pathsOverlap(normalPath(mount.source), posix.join(path, below))
}

/** Whether a directory's volume shows that the user treats it as data, or that data is missing. */
function isTreatedAsData(volume: Volume | undefined): boolean {
  return Boolean(volume?.backup ?? volume?.move ?? volume?.marks.some(({ missing }) => missing))
}

function copyAt(tx: ReadTx, { path, nodeId }: PathLocation): PathCopy | undefined {
  return tx.get('path', path)?.copies.find(copy => copy.nodeId === nodeId)
}

const isEmpty = ({ state }: PathCopy): boolean => state === MISSING || state === EMPTY
const isDataBind = ({ type, source }: Mount): boolean =>
  type === MountType.BIND && !isSystemPath(normalPath(source))
const taskMounts = (task: TaskSpec | null | undefined): readonly Mount[] =>
  task?.container?.mounts ?? []
const bindsOf = (task: TaskSpec | null | undefined): readonly Mount[] =>
  taskMounts(task).filter(isDataBind)
