// Gives a volume to each relative path that a stack has bound on a node. No task is replaced.
import { posix } from 'node:path'
import { make } from '../../../../proto/codec.ts'
import {
  type PathLocation,
  type TaskSpec,
  v1,
  type Volume,
  type VolumeDirectory,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { boundDirectory, directoryOn, PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { isWithin, pathsOverlap } from '../../../../services/data/host-path.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { projectVolume, FILE_LABEL } from '../../../../services/project/project-path.ts'
import { isDesired } from '../../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { partsOf } from '../model/labels.ts'
import { recordedLocations, pathVolumeName } from './known-locations.ts'
import {
  directoriesOf,
  linkedService,
  usesEachNode,
} from '../../../data/volumes/directories/mounts.ts'
import { withRelocatedPaths } from '../../../data/volumes/directories/relocated.ts'
import { mapRetainedSpecs } from '../../../../services/release/working-revision.ts'

const { EMPTY, CONTENT } = v1.PathCopy.State
const FORMER_PATHS_MAX = 32

/**
 * Returns the stack's paths that need a volume. A path qualifies only once it exists, because until
 * then it is unknown whether it is on a network file system.
 */
export function adoptablePaths(tx: ReadTx, stack: string): readonly PathLocation[] {
  const candidates = recordedLocations(tx, stack)
    .filter(({ copy }) => copy.state === EMPTY || copy.state === CONTENT)
    .map(({ location }) => ({ ...location, volume: pathVolumeName(stack, location.name) }))
    .filter(location => isUnclaimed(tx, stack, location) && isUsedOnOneNode(tx, stack, location))
  return candidates.filter(
    ({ path }) => !candidates.some(outer => outer.path !== path && isWithin(path, outer.path)),
  )
}

/** Whether neither the name nor any of the files belong to another volume. */
function isUnclaimed(tx: ReadTx, stack: string, { volume, path, nodeId }: PathLocation): boolean {
  if (tx.byName('volume', volume).length > 0) return false
  const onNode = tx.list('volume').filter(other => directoryOn(other, nodeId) !== undefined)
  const superseded = new Set(supersededVolumes(tx, stack, { path, nodeId }).map(({ id }) => id))
  return ![...onNode, ...directoriesOf(tx, stack)].some(
    ({ id, directory }) =>
      directory &&
      !directory.backupOnly &&
      !superseded.has(id) &&
      pathsOverlap(directory.path, path),
  )
}

/**
 * Returns the volumes of subdirectories that services now mount only through this path. A volume
 * with backups, a move or missing data is left out, because deleting it would lose that record.
 */
function supersededVolumes(
  tx: ReadTx,
  stack: string,
  { path, nodeId }: Pick<PathLocation, 'path' | 'nodeId'>,
): readonly Volume[] {
  const isMounted = (name: string): boolean =>
    partsOf(tx, 'service', stack).some(({ spec }) =>
      claimsOfSpec(spec?.task).some(claim => claim.name === name),
    )
  return directoriesOf(tx, stack).filter(volume => {
    const inner = directoryOn(volume, nodeId)
    if (inner === undefined || inner === path || !isWithin(inner, path)) return false
    const { backup, failover, move, lastMove, marks, directory } = volume
    const isPlain = !backup && !failover && !move && !lastMove && !directory?.formerPaths.length
    return isPlain && marks.every(({ missing }) => missing === '') && !isMounted(nameOf(volume))
  })
}

function isUsedOnOneNode(tx: ReadTx, stack: string, { path, nodeId }: PathLocation): boolean {
  const bindsOf = (task: TaskSpec | null) =>
    claimsOfSpec(task).filter(claim => isWithin(claim.path, path))
  const users = partsOf(tx, 'service', stack).filter(
    ({ spec }) => spec && bindsOf(spec.task).some(({ mount }) => !usesEachNode(spec, mount)),
  )
  const tasks = users
    .flatMap(({ id }) => tx.tasksOfService(id))
    .filter(task => isDesired(task) && bindsOf(task.spec).length > 0)
  return users.length > 0 && tasks.every(task => [nodeId, ''].includes(task.nodeId))
}

export function adoptDirectory(
  tx: Tx,
  stack: string,
  location: PathLocation,
  { id, nowMs, isFile }: { readonly id: string; readonly nowMs: number; readonly isFile: boolean },
): void {
  const { path, nodeId } = location
  const spec = projectVolume(stack, { ...location, fileName: isFile ? posix.basename(path) : '' })
  const home = directoryFields(tx, { path, nodeId, backupOnly: false }, nowMs)
  for (const inner of supersededVolumes(tx, stack, location)) tx.delete('volume', inner.id)
  tx.create('volume', make(v1.Volume, { id, spec, owner: stack, dataId: id, ...home }))
  linkServices(tx, stack)
}

/**
 * Returns the fields of a new volume whose data is at a host path. It inherits the path's mark, so
 * that data that is already missing is not replaced by a stand-in.
 */
export function directoryFields(
  tx: ReadTx,
  directory: Omit<VolumeDirectory, 'formerPaths'>,
  nowMs: number,
): Pick<Volume, 'copies' | 'directory' | 'firstUsedAtMs' | 'marks'> {
  const { path, nodeId } = directory
  const copies = [make(v1.VolumeCopy, { nodeId, usedAtMs: nowMs })]
  const marks = (tx.get('path', path)?.marks ?? []).filter(mark => mark.nodeId === nodeId)
  return { copies, directory: make(v1.VolumeDirectory, directory), firstUsedAtMs: nowMs, marks }
}

/**
 * Points a bound volume at the location that a deploy gives its path, if that location differs.
 * @throws StatusError FailedPrecondition if the volume is being moved or restored
 */
export function rebindDirectory(
  tx: Tx,
  stack: string,
  location: PathLocation,
  nowMs: number,
): void {
  const { name, path, nodeId } = location
  const volume = directoriesOf(tx, stack).find(each => nameOf(each) === pathVolumeName(stack, name))
  if (!volume || !boundDirectory(volume) || directoryOn(volume, nodeId) === path) return
  if (volume.move)
    throw new StatusError(
      'FailedPrecondition',
      `volume ${nameOf(volume)} is being moved or restored; deploy again when that has finished`,
    )
  const copies = [make(v1.VolumeCopy, { nodeId, usedAtMs: nowMs })]
  const directory = make(v1.VolumeDirectory, {
    path,
    nodeId,
    formerPaths: vacatedPaths(tx, volume),
  })
  tx.update('volume', { ...volume, copies, directory, marks: [] })
  // A failed update returns to an earlier spec without passing through admission.
  for (const service of partsOf(tx, 'service', stack)) {
    const earlier = { ...service, spec: null }
    const moved = mapRetainedSpecs(earlier, spec => withRelocatedPaths(tx, spec))
    if (moved !== earlier) tx.update('service', { ...moved, spec: service.spec })
  }
  linkServices(tx, stack)
}

/** A read-only path can leave a directory that still has files. A rollback then returns to it. */
function vacatedPaths(tx: ReadTx, { directory }: Volume): readonly string[] {
  const { path = '', nodeId = '', formerPaths = [] } = directory ?? {}
  const copy = tx.get('path', path)?.copies.find(each => each.nodeId === nodeId)
  const others = formerPaths.filter(former => former !== path)
  const hasFiles = copy?.state === CONTENT && tx.get('node', nodeId) !== undefined
  return hasFiles ? others : [...others, path].slice(-FORMER_PATHS_MAX)
}

/** Updates a bound volume if a file has replaced its directory, or the reverse. */
export function recordFileType(tx: Tx, id: string, isFile: boolean): void {
  const volume = tx.get('volume', id)
  const path = boundDirectory(volume)
  const labels = volume?.spec?.annotations?.labels ?? {}
  if (!volume || volume.move || !path || isFile === FILE_LABEL in labels) return
  const location = {
    name: labels[PATH_LABEL] ?? '',
    volume: nameOf(volume),
    fileName: isFile ? posix.basename(path) : '',
  }
  tx.update('volume', {
    ...volume,
    spec: projectVolume(volume.owner, make(v1.PathLocation, location)),
  })
  linkServices(tx, volume.owner)
}

function linkServices(tx: Tx, stack: string): void {
  for (const service of partsOf(tx, 'service', stack)) {
    const linked = linkedService(tx, service)
    if (linked !== service) tx.update('service', linked)
  }
}
