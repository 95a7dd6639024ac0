import { make } from '../../../proto/codec.ts'
import {
  type Node,
  v1,
  type Volume,
  type VolumeCopy,
  type VolumeSpec,
  type VolumeUsers,
} from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { serviceVolumes } from '../../../services/data/selections.ts'
import { displayName, nodeName, specName } from '../../../services/kinds/object-names.ts'
import { hasPlugin } from '../../../services/node/plugin.ts'
import { validateVolume } from '../../../services/spec/validate-volume.ts'
import { requireNotCopied, requireNotHeld } from '../../data/volumes/set-aside/guards.ts'
import { discoverAllVolumes, discoverVolumes } from '../../data/volumes/discovery.ts'
import { recordRemoval } from '../../data/volumes/holders/removed.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { requireNotRestoring } from '../../data/checkpoints/records.ts'
import { pendingTransfers } from '../../data/checkpoints/transfers.ts'
import type { ControlDeps } from '../deps.ts'
import { type SelectingRequest, selectedObjects } from '../objects.ts'
import { readCommitted, requireSpec } from '../sequence.ts'
import { findMark, marksExcept } from '../../data/volumes/marks.ts'
import { withCopiesReplaced } from '../../data/volumes/identity.ts'
import { lostSlotHint } from '../../data/lost/slot-data.ts'
import { boundDirectory, directoryOn } from '../../../services/data/bound-volume.ts'
import { discoverPaths } from '../../data/paths/survey.ts'
import { relocationObstacle } from '../../data/volumes/directories/limits.ts'
import { lostDirectory, reclaimDirectory } from '../../data/volumes/directories/reclaim.ts'
import { releaseDirectory } from '../../data/volumes/directories/release.ts'
import { otherCopyNodeIds } from '../../data/volumes/other-copies.ts'
import { settleKeptSlot } from '../../data/volumes/anonymous.ts'
import { backupWait } from './backup-wait.ts'
import { volumeUses } from '../../data/volumes/users.ts'
import { requireUnused, endWatchesUsing } from '../usage.ts'
import { checkOtherCopies } from './settle-checks.ts'
import { backupGapWarnings } from '../../data/volumes/backup/gaps.ts'

/**
 * Creates an empty volume. The first task that mounts it determines its node. If a volume with this
 * name exists, it is returned unchanged.
 * @throws StatusError InvalidArgument, NotFound if no node has the driver, or AlreadyExists if the
 * volume exists with a different driver
 */
export async function createVolume(
  deps: ControlDeps,
  request: { readonly spec: VolumeSpec | null },
): Promise<{ volume: Volume }> {
  const spec = requireSpec(request.spec, 'volume create')
  validateVolume(spec)
  const name = specName(spec)
  const fresh = newId(deps.random)
  await discoverVolumes(deps, [name])
  const id = await deps.store.update(tx => {
    const [found] = tx.byName('volume', name)
    if (!found) requireDriver(tx, spec)
    if (!found) tx.create('volume', { ...make(v1.Volume, { id: fresh }), spec })
    const [has, requested] = [found?.spec?.driver || 'local', spec.driver || 'local']
    if (found && has !== requested) {
      // Unlike byName(), this throws NotFound if the caller may not view the volume.
      tx.resolve('volume', name)
      throw new StatusError('AlreadyExists', `volume ${name} already exists with driver ${has}`)
    }
    return found?.id ?? fresh
  })
  return { volume: readCommitted(deps.store, 'volume', id, name) }
}

/**
 * Checks the driver up front, because an engine would only reject the volume when a container first
 * mounts it.
 */
function requireDriver(tx: ReadTx, { driver, annotations }: VolumeSpec): void {
  const hasDriver = ({ description }: Node): boolean =>
    hasPlugin(description?.engine?.plugins ?? [], 'Volume', driver)
  if (['', 'local'].includes(driver) || tx.list('node').some(hasDriver)) return
  const problem = `error looking up volume plugin ${driver}: plugin "${driver}" not found`
  throw new StatusError('NotFound', `create ${annotations?.name}: ${problem}`)
}

export async function listVolumes(
  deps: ControlDeps,
  { askEngines = false, selection }: { readonly askEngines?: boolean } & SelectingRequest,
): Promise<{ volumes: readonly Volume[]; users: VolumeUsers[] }> {
  if (askEngines) await discoverAllVolumes(deps)
  return deps.store.view(tx => {
    const volumes = selectedObjects(tx, 'volume', selection)
    const [uses, transfers] = [volumeUses(tx), pendingTransfers(tx)]
    const users = volumes.flatMap(volume => {
      const use = uses.get(specName(volume.spec))
      if (!use) return []
      const services = [...use.services, ...use.tasks]
      const [containers, nodeIds] = [[...use.containers], [...use.nodeIds]]
      const wait = backupWait(tx, volume, deps.clock.now(), deps.backupQueue?.())
      const ofBackups = {
        backupGaps: backupGapWarnings(tx, volume),
        ...(wait && { backupWait: wait }),
      }
      const checkpointTransfers = transfers.get(specName(volume.spec)) ?? []
      return [
        { volumeId: volume.id, services, containers, nodeIds, checkpointTransfers, ...ofBackups },
      ]
    })
    return { volumes, users }
  })
}

/**
 * Selects which node's copy to use when several nodes have data under the same volume name.
 * @throws StatusError NotFound, or FailedPrecondition if the node has no data for the volume, the
 * volume is being moved, or a database uses another copy
 */
export async function settleVolume(
  deps: ControlDeps,
  request: { readonly id: string; readonly nodeId: string; readonly force?: boolean | undefined },
): Promise<{ volume: Volume; warnings: readonly string[] }> {
  let warnings: readonly string[] = []
  const path = deps.store.view(tx => lostDirectory(tx, tx.resolve('volume', request.id)))
  if (path) await discoverPaths(deps, [path])
  const id = await deps.store.update(tx => {
    const volume = tx.resolve('volume', request.id)
    const node = tx.resolve('node', request.nodeId)
    const name = displayName(volume)
    const host = nodeName(node)
    if (volume.move)
      throw failedPrecondition(`volume ${name} is being moved; wait for the move to finish`)
    const hasCopy = volume.copies.some(copy => copy.nodeId === node.id)
    if (!hasCopy && reclaimDirectory(tx, volume, node)) return volume.id
    if (!hasCopy)
      throw failedPrecondition(
        `node ${host} has no data for volume ${name}${lostSlotHint(tx, volume.id)}`,
      )
    const others = new Set(volume.copies.map(({ nodeId }) => nodeId).filter(at => at !== node.id))
    warnings = checkOtherCopies(deps, tx, volume, host, [...others], request.force)
    const leavesDirectory = boundDirectory(volume) && otherCopyNodeIds(volume).includes(node.id)
    const obstacle = leavesDirectory && relocationObstacle(tx, volume)
    if (obstacle) throw failedPrecondition(obstacle)
    // What a move has left behind must not be offered as a copy later.
    for (const at of others)
      if (directoryOn(volume, at) || findMark(volume, at)?.moved) others.delete(at)
    const usedAtMs = deps.clock.now()
    const copies = [
      { nodeId: node.id, owner: '', usedAtMs, unclaimed: false },
      ...[...others].map(nodeId => ({ nodeId, owner: '', usedAtMs: 0, unclaimed: true })),
    ]
    const marks = leavesDirectory ? [] : volume.marks
    tx.update('volume', { ...withCopies(deps, volume, copies), marks })
    if (leavesDirectory) releaseDirectory(tx, volume.id, usedAtMs)
    settleKeptSlot(tx, volume, node.id)
    return volume.id
  })
  return { volume: readCommitted(deps.store, 'volume', id, request.id), warnings }
}

/**
 * Removes a volume from the store. The engines keep their copies.
 * @throws StatusError FailedPrecondition if this would remove the last valid copy of a volume that
 * is in use, unless `force` is set
 */
export async function removeVolume(
  deps: ControlDeps,
  request: { readonly id: string; readonly force: boolean; readonly nodeId: string },
): Promise<object> {
  const removed = await deps.store.update(tx => {
    const volume = tx.resolve('volume', request.id)
    const name = displayName(volume)
    requireNotRestoring(tx, name)
    requireNotCopied(tx, name)
    if (request.nodeId === '') requireNotHeld(tx, name)
    const isLeft = ({ nodeId }: VolumeCopy): boolean => nodeId !== request.nodeId
    const left = request.nodeId === '' ? [] : volume.copies.filter(isLeft)
    const rest = {
      ...withCopies(deps, volume, left),
      marks: marksExcept(volume, request.nodeId),
    }
    if (left.some(copy => !copy.unclaimed)) {
      tx.update('volume', rest)
      return undefined
    }
    const { services = [], tasks = [], containers = [] } = volumeUses(tx).get(name) ?? {}
    const users = { services: [...services], tasks: [...tasks, ...containers] }
    // Without the record, services would return to the files that a move left behind.
    if (!request.force || (volume.directory && users.services.length > 0))
      requireUnused(deps, tx, `volume ${name}`, users)
    if (left.length > 0) tx.update('volume', rest)
    else {
      tx.delete('volume', volume.id)
      recordRemoval(tx, volume, deps.clock.now())
    }
    return name
  })
  if (removed) await endWatchesUsing(deps.store, spec => serviceVolumes(spec).includes(removed))
  return {}
}

function withCopies(
  { clock, random }: ControlDeps,
  volume: Volume,
  copies: readonly VolumeCopy[],
): Volume {
  return withCopiesReplaced(volume, copies, { nowMs: clock.now(), newId: () => newId(random) })
}
