import type { MoveVolumeRequest, Node, Volume, VolumeMove } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { namesText } from '../../../services/format/counted.ts'
import { directoryOn } from '../../../services/data/bound-volume.ts'
import { tiedMemberWarnings } from '../../../services/group/tied-members.ts'
import { displayName, nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { recreationWarnings } from '../../data/volumes/container-data.ts'
import { abortOperation } from '../../data/operation/volume-record.ts'
import { beginMove, moveObstacle } from '../../data/volumes/move/request.ts'
import { outsideUsers } from '../../data/volumes/outside-users.ts'
import { movingWith } from '../../data/volumes/together.ts'
import { accessOf } from '../node/drain.ts'
import { homeNodeIds, isRestoreInPlace } from '../../data/volumes/restore/state.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import type { ControlDeps } from '../deps.ts'
import { lostSlotHint } from '../../data/lost/slot-data.ts'
import { storedVolumesToMove } from '../../data/volumes/move/members.ts'

/**
 * Records a request to move a volume's data to another node. The leader's volume mover performs the
 * move.
 * @throws StatusError FailedPrecondition if the volume cannot be used on that node or has no data
 * to move
 */
export async function moveVolume(
  deps: ControlDeps,
  request: MoveVolumeRequest,
): Promise<{ volume: Volume; warnings: readonly string[] }> {
  const id = newId(deps.random)
  const volume = await deps.store.update(tx => {
    const volume = tx.resolve('volume', request.id)
    const requested = request.toNode === '' ? undefined : tx.resolve('node', request.toNode)
    if (volume.move?.restore)
      throw failedPrecondition(`volume ${displayName(volume)} is being restored`)
    if (volume.move && (!requested || volume.move.toNodeId === requested.id)) return volume
    const from = sourceOf(tx, volume, request.fromNode)
    const all = storedVolumesToMove(tx, volume, from.id)
    const obstacleOn = (node: Node): string => moveObstacle(tx, all, from, node)
    // The scheduler checks a requested node when the mover prepares the tasks there.
    const { nodeId, problem } = requested
      ? { nodeId: requested.id, problem: obstacleOn(requested) }
      : new DestinationPlanner(tx, deps.clock.now(), deps.addresses?.()).choose({
          volumes: all,
          fromNodeId: from.id,
          obstacleOn,
        })
    if (problem !== '') throw failedPrecondition(problem + lostSlotHint(tx, volume.id))
    const [first] = beginMove(tx, all, {
      id,
      fromNodeId: from.id,
      toNodeId: nodeId,
      startedAtMs: deps.clock.now(),
      keepSource: request.keepSource,
      ...(request.force && { force: true }),
    })
    return first ?? volume
  })
  const { move } = volume
  if (!move) return { volume, warnings: [] }
  const warnings = deps.store.view(tx => {
    const access = accessOf(deps, tx)
    const services = tx.list('service').filter(each => access.allows('view', 'service', each))
    const moving = [volume, ...movingWith(tx, move)].map(nameOf)
    return [
      ...tiedMemberWarnings(services, tx.list('volume'), { moving }),
      ...(move.force ? recreationWarnings(tx, [nameOf(volume)], move.fromNodeId, 'move') : []),
    ]
  })
  return { volume, warnings: [...warnings, ...(await outsideWarnings(deps, volume, move))] }
}

/** A directory keeps its files after a move, and an engine volume does not. */
async function outsideWarnings(
  deps: ControlDeps,
  volume: Volume,
  { fromNodeId }: VolumeMove,
): Promise<readonly string[]> {
  if (directoryOn(volume, fromNodeId)) return []
  const users = (await outsideUsers(deps, fromNodeId)).get(volume.id) ?? []
  if (users.length === 0) return []
  const name = displayName(volume)
  const names = deps.store.view(tx => accessOf(deps, tx).viewsAll) ? ` (${namesText(users)})` : ''
  return [
    `volume ${name}: containers outside the cluster mount it${names}. The move fails if one is running, and a stopped one will find the volume empty; to cancel, run: skein volume move --cancel ${name}`,
  ]
}

/** @throws StatusError FailedPrecondition if the volume is not being moved */
export async function cancelVolumeMove(
  deps: ControlDeps,
  request: { readonly id: string },
): Promise<{ volume: Volume }> {
  const volume = await deps.store.update(tx => {
    const volume = tx.resolve('volume', request.id)
    if (!volume.move) throw failedPrecondition(`volume ${displayName(volume)} is not being moved`)
    if (volume.move.restore && !isRestoreInPlace(volume.move)) {
      tx.delete('volume', volume.id)
      return volume
    }
    return abortOperation(tx, volume, deps.clock.now())
  })
  return { volume }
}

/** Returns the source node of the move. */
function sourceOf(tx: ReadTx, volume: Volume, fromNode: string): Node {
  const name = displayName(volume)
  const nodes = homeNodeIds(volume).flatMap(id => tx.get('node', id) ?? [])
  const requested = fromNode === '' ? undefined : tx.resolve('node', fromNode)
  const [first, second] = requested ? nodes.filter(({ id }) => id === requested.id) : nodes
  if (first && !second) return first
  if (requested) throw failedPrecondition(`volume ${name} has no data on ${nodeName(requested)}`)
  const hint = lostSlotHint(tx, volume.id)
  if (!first && homeNodeIds(volume).length > 0)
    throw failedPrecondition(`volume ${name} is on a node that was removed${hint}`)
  if (!first)
    throw failedPrecondition(
      `volume ${name} has no data to move yet; it will be created on the node that first mounts it`,
    )
  const hosts = nodes.map(nodeName).join(', ')
  throw failedPrecondition(
    `volume ${name} has data on several nodes (${hosts}); specify the source node with --from${hint}`,
  )
}
