// Finds the volumes of an operation that is stored in `Volume.move`, and what would abort it.
import {
  NodeAvailability,
  type Task,
  v1,
  type Volume,
  type VolumeMove,
} from '../../../proto/index.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isOutOfService, isRestoreInPlace } from '../volumes/restore/state.ts'
import { isOn, movingWith } from '../volumes/together.ts'
import { tasksUsing } from '../volumes/users.ts'

export interface VolumeMember {
  readonly volume: Volume
  readonly move: VolumeMove
  /** The tasks that mount the old data, and have not terminated. */
  readonly users: readonly Task[]
}

export function kindOf(move: VolumeMove): 'move' | 'restore' | 'newVolume' {
  if (!move.restore) return 'move'
  return isRestoreInPlace(move) ? 'restore' : 'newVolume'
}

export function isSettling({ phase }: VolumeMove): boolean {
  return phase === v1.VolumeMove.Phase.SETTLING
}

/** Returns the volume first, and then the others. The list is empty if it has no operation. */
export function membersWith(tx: ReadTx, volumeId: string): readonly VolumeMember[] {
  const first = tx.get('volume', volumeId)
  if (!first?.move) return []
  const others = first.move.restore
    ? first.move.together
        .flatMap(id => tx.get('volume', id) ?? [])
        .filter(({ move }) => move?.restore && move.together.includes(volumeId))
    : movingWith(tx, first.move).filter(({ move }) => !move?.restore)
  return [first, ...others].flatMap(volume => {
    const { move } = volume
    if (!move) return []
    const users = move.fromNodeId === '' ? [] : tasksUsing(tx, nameOf(volume), move.fromNodeId)
    return { volume, move, users }
  })
}

/** Returns why the operation has to be aborted, or ''. */
export function volumeObstacle(tx: ReadTx, members: readonly VolumeMember[]): string {
  const obstacleOf = (member: VolumeMember): string =>
    missingMember(tx, member.move, members) ||
    destinationObstacle(tx, member.move) ||
    sourceObstacle(tx, member)
  return members.map(obstacleOf).find(Boolean) ?? ''
}

function missingMember(tx: ReadTx, move: VolumeMove, members: readonly VolumeMember[]): string {
  const missing = move.together.filter(id => !members.some(({ volume }) => volume.id === id))
  if (move.restore)
    return missing.length > 0 ? 'another volume in the same restore was removed' : ''
  const staying = missing
    .flatMap(id => tx.get('volume', id) ?? [])
    .find(volume => !isOn(volume, move.toNodeId))
  return staying ? `volume ${nameOf(staying)} is mounted by the same tasks but is not moving` : ''
}

function destinationObstacle(tx: ReadTx, { fromNodeId, toNodeId }: VolumeMove): string {
  const to = tx.get('node', toNodeId)
  if (!to) return 'the destination node was removed'
  if (isLostNode(to)) return `${nodeName(to)} is down`
  const isDrained = toNodeId !== fromNodeId && to.spec?.availability === NodeAvailability.DRAIN
  return isDrained ? `${nodeName(to)} is drained` : ''
}

/** A move needs the old data. A restore only needs to know that no task is using it. */
function sourceObstacle(tx: ReadTx, { move, users }: VolumeMember): string {
  const { restore } = move
  const from = tx.get('node', move.fromNodeId)
  if (!from) return restore ? '' : 'the source node was removed'
  if (restore && isSettling(move) && users.length === 0) return ''
  if (restore?.homeLost && isOutOfService(from) && from.status?.sinceMs === restore.homeSinceMs)
    return ''
  // If the node was lost after the operation began, the state of its containers is unknown.
  if (isLostNode(from)) return `${nodeName(from)} is down`
  return restore?.automatic && !isSettling(move) ? `${nodeName(from)} is back online` : ''
}
