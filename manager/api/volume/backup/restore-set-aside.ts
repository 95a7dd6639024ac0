// Restores set-aside data like a backup: its node copies it, and sets aside what it replaces.
// @see docs/design/volumes.md#set-aside-data
import { make } from '../../../../proto/codec.ts'
import {
  type Node,
  NodeRole,
  type RestoreVolumeRequest,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { failedPrecondition, StatusError } from '../../../../runtime/errors.ts'
import { newId } from '../../../../runtime/random.ts'
import { checkObjectName } from '../../../../services/kinds/names.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { nameOf, nodeName, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import {
  isSetAsideFrom,
  isSetAsideVolume,
  setAsideFrom,
  setAsideOf,
  slotVolumeName,
} from '../../../../services/data/set-aside.ts'
import { type Principal, userOf } from '../../../access/principal.ts'
import { requireHostAccess } from '../../../access/require.ts'
import { requireNotContainer, requireRenamed } from '../../../data/volumes/set-aside/guards.ts'
import { allKeptSlots } from '../../../data/volumes/anonymous.ts'
import { beginRestore, type RestorePlan } from '../../../data/volumes/restore/begin.ts'
import { restoreGroupObstacle, runningPeerWarnings } from '../../../data/volumes/restore/group.ts'
import { homeNodeId, homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { volumesTogether } from '../../../data/volumes/together.ts'
import { tasksUsingAny } from '../../../data/volumes/users.ts'
import { volumesOfSlot } from '../../../state/kept-volume-objects.ts'
import { ownerOf, storedOwner } from '../../../state/owner.ts'
import { requireUpgraded } from '../../../state/peer-release.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { requireNotRestoring } from '../../../data/checkpoints/records.ts'
import type { ControlDeps } from '../../deps.ts'
import { authorizeRestore } from '../../../data/volumes/backup/access.ts'
import { checkContainers, newVolume, requireVolumeName } from './restore.ts'
import {
  mismatchWarning,
  otherNode,
  requireCapable,
  requireStopped,
} from '../../../relocation/restore/in-place.ts'
import { waitingWarnings } from '../../../relocation/restore/waiting.ts'
import { backedUpData } from '../../../workloads/stack/backup/data.ts'

interface Restoring {
  readonly request: RestoreVolumeRequest
  readonly user: Principal | undefined
  readonly id: string
  readonly moveId: string
  readonly nowMs: number
}

/** @throws StatusError NotFound, AlreadyExists, or FailedPrecondition if it cannot succeed */
export async function restoreSetAside(
  deps: ControlDeps,
  request: RestoreVolumeRequest,
  caller: Caller,
): Promise<{ volume: Volume; warnings: readonly string[] }> {
  const [id, moveId, nowMs] = [newId(deps.random), newId(deps.random), deps.clock.now()]
  const isNew = request.name !== '' && !request.replace
  if (isNew) requireVolumeName(request.name)
  if (request.stack !== '') checkObjectName(request.stack, 'stack')
  const resolve = (tx: ReadTx) => {
    const user = userOf(tx, caller, nowMs)
    const source = usableSource(tx, user, tx.resolve('volume', request.id))
    const target = isNew ? undefined : targetOf(tx, source, request.name)
    authorizeRestore(tx, user, target, '')
    return { source, target, restoring: { request, user, id, moveId, nowMs } }
  }
  const notes = await checkContainers(deps, deps.store.view(resolve).target, request.force)
  return deps.store.update(tx => {
    const { source, target, restoring } = resolve(tx)
    if (!target) return { volume: createCopy(tx, source, restoring), warnings: [] }
    const { volume, warnings } = replaceData(tx, source, target, restoring)
    return { volume, warnings: [...notes, ...warnings] }
  })
}

function usableSource(tx: ReadTx, user: Principal | undefined, source: Volume): Volume {
  const name = nameOf(source)
  authorizeRestore(tx, user, source, '')
  if (!isSetAsideVolume(source))
    throw failedPrecondition(
      `volume ${name} is not set aside; to list the volumes that are, run: skein volume ls --set-aside`,
    )
  const { path } = setAsideOf(source)
  if (user && path)
    requireHostAccess(user, [`host path ${path}`], storedOwner(source), `volume ${name}`)
  if (source.move) throw failedPrecondition(`volume ${name} is being moved or restored`)
  requireNotContainer(tx, source)
  requireRenamed(tx, source)
  requireNotRestoring(tx, name)
  return source
}

/** @param into the volume that the user has chosen, or '' for the one that the data came from */
function targetOf(tx: ReadTx, source: Volume, into: string): Volume {
  const [name, wanted] = [nameOf(source), into || (setAsideFrom(source) ?? '')]
  const target =
    slotVolume(tx, wanted) ?? (into ? tx.resolve('volume', into) : tx.byName('volume', wanted)[0])
  // Any user can label a volume, so the label alone must not choose another stack's volume.
  if (!target || (!into && !mayComeFrom(source, target)))
    throw failedPrecondition(
      `volume ${name} came from ${wanted}, which does not exist or has another owner; deploy its service first, or add --into VOLUME or --as NAME`,
    )
  if (target.id === source.id)
    throw new StatusError('InvalidArgument', `volume ${name} cannot be copied into itself`)
  if (homeNodeIds(target).length === 0)
    throw failedPrecondition(
      `volume ${nameOf(target)} has no data to replace; remove it, and add --as ${nameOf(target)}`,
    )
  return target
}

/** A volume that only the inventory has recorded is its own owner, and no user has created it. */
function mayComeFrom(source: Volume, target: Volume): boolean {
  return source.owner === '' || storedOwner(source) === storedOwner(target)
}

/** Finds an anonymous volume, which may have no record yet. */
function slotVolume(tx: ReadTx, name: string): Volume | undefined {
  for (const kept of allKeptSlots(tx))
    for (const [target, volume] of Object.entries(kept.volumes))
      if (name === volume || name === slotVolumeName(nameOf(kept.service), kept.slot, target))
        return volumesOfSlot(tx, kept).find(each => nameOf(each) === volume)
  return undefined
}

function createCopy(tx: Tx, source: Volume, restoring: Restoring): Volume {
  const { request, id } = restoring
  if (tx.byName('volume', request.name).length > 0)
    throw new StatusError(
      'AlreadyExists',
      `volume ${request.name} already exists; choose another name`,
    )
  const node = nodeOf(tx, source, request.node).id
  const from = { volume: setAsideFrom(source) ?? '', setAside: nameOf(source), dataId: id }
  const restore = make(v1.VolumeRestore, from)
  const volume = newVolume(tx, { ...request, node }, restore, source, restoring)
  tx.create('volume', volume)
  return volume
}

function replaceData(
  tx: Tx,
  source: Volume,
  target: Volume,
  { request, user, moveId: id, nowMs }: Restoring,
): { readonly volume: Volume; readonly warnings: readonly string[] } {
  const homeId = homeNodeId(target)
  const [home, to] = [tx.get('node', homeId), nodeOf(tx, source, request.node, homeId)]
  const sources = new Map([[target.id, source]])
  const together = mountedWith(tx, target, homeId)
  for (const other of request.name === '' ? together.slice(1) : []) {
    const sibling = siblingOf(tx, source, other, to.id)
    if (sibling) sources.set(other.id, usableSource(tx, user, sibling))
  }
  for (const each of sources.values()) requireWhole(each)
  const members = together.filter(each => sources.has(each.id))
  const left = together.filter(each => !sources.has(each.id)).map(nameOf)
  if (to.id !== homeId && !isLostNode(home) && left.length > 0)
    throw failedPrecondition(
      `volume ${nameOf(source)} is on ${nodeName(to)}, but the same tasks also mount ${left.join(', ')} on ${nodeNameOf(tx, homeId)}; first run: skein volume move ${nameOf(target)} --to ${nodeName(to)}`,
    )
  for (const each of members) authorizeRestore(tx, user, each, '')
  for (const each of members) if (!each.meta) tx.create('volume', each)
  const volumes = members.map(each => tx.get('volume', each.id) ?? each)
  if (to.id !== homeId) otherNode(tx, volumes, { homeId, requested: to, nowMs })
  if (home && isLostNode(home) && !request.force) requireStopped(tx, home, volumes)
  const obstacle = restoreGroupObstacle(tx, tasksUsingAny(tx, volumes.map(nameOf), homeId), nowMs)
  const planOf = (volume: Volume): Partial<RestorePlan> => {
    const from = sources.get(volume.id) ?? source
    const isOwn = isSetAsideFrom(from, nameOf(volume))
    const dataId = (isOwn && setAsideOf(from).dataId) || from.id
    return {
      setAside: nameOf(from),
      reason: `set-aside data of ${nameOf(from)}`,
      snapshots: new Map([[volume.id, { snapshot: '', holderId: '', dataId }]]),
    }
  }
  const common = { id, nowMs, toNodeId: to.id, source: { repository: '', secret: '' } }
  const plan = { ...common, ignoresGroup: Boolean(obstacle), discard: request.discard === true }
  const [volume = target] = beginRestore(tx, volumes, plan, planOf)
  const others = volumes.slice(1).map(each => `volume ${nameOf(each)} is restored with it`)
  const peers = obstacle ? [obstacle] : runningPeerWarnings(tx, volumes, homeId)
  return {
    volume,
    warnings: [
      ...others,
      ...stackWarning(tx, source, volumes),
      ...waitingWarnings(tx, volumes),
      ...peers,
    ],
  }
}

/** Lists the data of the volumes' stack that stays as it is, whether or not it has backups. */
function stackWarning(tx: ReadTx, source: Volume, restored: readonly Volume[]): readonly string[] {
  const owners = new Set(restored.map(each => storedOwner(each)))
  return [...owners]
    .flatMap(owner => tx.byName('stack', owner))
    .flatMap(stack => {
      const name = nameOf(stack)
      const checkpoint = stack.checkpoints.find(({ data }) =>
        data.some(({ copy }) => copy === nameOf(source)),
      )
      const command = checkpoint
        ? `skein stack rollback --checkpoint ${checkpoint.id.slice(0, 8)} ${name}`
        : ''
      const volumes = backedUpData(tx, stack, []).volumes.map(({ volume }) => volume)
      return mismatchWarning(tx, name, volumes, restored, command)
    })
}

/** Returns the target first, and then the other volumes of its tasks, including anonymous ones. */
function mountedWith(tx: ReadTx, target: Volume, homeId: string): readonly Volume[] {
  const named = volumesTogether(tx, target, homeId)
  const users = tasksUsingAny(tx, named.map(nameOf), homeId)
  const anonymous = allKeptSlots(tx)
    .filter(({ nodeId }) => nodeId === homeId)
    .filter(({ service, slot }) =>
      users.some(it => it.serviceId === service.id && it.slot === slot),
    )
    .flatMap(kept => volumesOfSlot(tx, kept))
  return [...named, ...anonymous.filter(each => !named.some(({ id }) => id === each.id))]
}

/** Finds the data of another volume that the same operation set aside on the node. */
function siblingOf(tx: ReadTx, source: Volume, other: Volume, nodeId: string): Volume | undefined {
  const suffixOf = (volume: Volume): string | undefined => /-before-\w+$/.exec(nameOf(volume))?.[0]
  const { atMs, reason } = setAsideOf(source)
  const isSameOperation = (each: Volume): boolean =>
    suffixOf(source)
      ? suffixOf(each) === suffixOf(source)
      : setAsideOf(each).atMs === atMs && setAsideOf(each).reason === reason
  return tx
    .list('volume')
    .filter(each => isSetAsideVolume(each) && isSameOperation(each))
    .filter(each => ownerOf(tx, 'volume', each) === ownerOf(tx, 'volume', source))
    .filter(({ copies }) => copies.some(copy => copy.nodeId === nodeId))
    .find(each => {
      const from = setAsideFrom(each) ?? ''
      return from === nameOf(other) || slotVolume(tx, from)?.id === other.id
    })
}

function requireWhole(source: Volume): void {
  if (!setAsideOf(source).partial) return
  throw failedPrecondition(
    `volume ${nameOf(source)} has only a part of ${setAsideFrom(source)}, so it cannot replace a volume; mount it, and copy the files that you need`,
  )
}

/** Returns the node that copies the data, which is one that has it. */
function nodeOf(tx: ReadTx, source: Volume, requested: string, homeId = ''): Node {
  const ids = source.copies.map(({ nodeId }) => nodeId)
  const usual = ids.length === 1 ? ids[0] : homeId
  const id = requested ? tx.resolve('node', requested).id : (usual ?? '')
  const node = ids.includes(id) ? tx.get('node', id) : undefined
  if (!node)
    throw failedPrecondition(
      `volume ${nameOf(source)} can be restored only on a node of the cluster that has it (${ids.map(each => nodeNameOf(tx, each)).join(', ')}); choose one with --to`,
    )
  requireCapable(node)
  const managers = tx.list('node').filter(({ role }) => role === NodeRole.MANAGER)
  requireUpgraded([...new Set([node, ...managers])], 'restoring set-aside data')
  return node
}
