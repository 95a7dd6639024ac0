// Decides the next step of an in-place restore. The backups are staged next to the existing data
// while the tasks are running. Then the tasks stop, the data is swapped, and one transaction
// commits the restore of all volumes. A new leader resends the requests for the stored phase, and
// nodes skip any work that they have already done.
import {
  NodeAvailability,
  type Task,
  v1,
  type Volume,
  type VolumeMove,
} from '../../../../proto/index.ts'
import { nodeName } from '../../../../services/model/object-names.ts'
import { isDesired } from '../../../../services/model/task.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import {
  COPYING_RETRY_TIMEOUT_MS,
  type VolumeMoveFailure,
  SETTLING_RETRY_TIMEOUT_MS,
} from '../move/step.ts'
import { isOutOfService, needsCleanupOn } from './state.ts'
import { tasksUsingAny } from '../users.ts'
import { isLostNode } from '../../../../services/model/node.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { restoreGroupObstacle } from './group.ts'

/** This leader's progress in restoring one volume. */
export interface RestoreJob {
  isStaged?: boolean
  isSwapped?: boolean
  /**
   * Whether the volume's previous data was preserved (set aside) when the restored data was swapped
   * in.
   */
  hasSetAside?: boolean
  failure?: VolumeMoveFailure | undefined
}

export interface RestoreMember {
  readonly volume: Volume
  readonly move: VolumeMove
  readonly job: RestoreJob
}

export type RestoreStep =
  | { readonly do: 'wait' | 'commit' }
  | { readonly do: 'stop' }
  | { readonly do: 'stage' | 'swap'; readonly members: readonly RestoreMember[] }
  | { readonly do: 'give up'; readonly error: string }

/** @param members the volumes that are restored together, on any nodes */
export function nextRestoreStep(
  tx: ReadTx,
  members: readonly RestoreMember[],
  clock: Clock,
): RestoreStep {
  const [first] = members
  if (!first) return { do: 'wait' }
  const { move } = first
  const usersOn = (nodeId: string): readonly Task[] => {
    const local = members.filter(each => each.move.fromNodeId === nodeId)
    return tasksUsingAny(
      tx,
      local.map(({ volume }) => nameOf('volume', volume)),
      nodeId,
    )
  }
  const users = [...new Set(members.map(each => each.move.fromNodeId))].flatMap(usersOn)
  const obstacles = members.map(each => nodeObstacle(tx, each.move, usersOn(each.move.fromNodeId)))
  const error =
    members.length > move.together.length
      ? obstacles.find(Boolean) || permanentFailure(members, clock.monotonic())
      : 'another volume in the same restore was removed'
  if (error !== '') return { do: 'give up', error }
  if (!isSettling(move)) {
    if (members.some(each => needsCleanupOn(each.volume, each.move.toNodeId))) return { do: 'wait' }
    const unstaged = members.filter(({ job }) => job.isStaged !== true)
    if (unstaged.length > 0) return { do: 'stage', members: unstaged }
    const obstacle = move.force ? undefined : restoreGroupObstacle(tx, users, clock.now())
    if (obstacle === undefined) return { do: 'stop' }
    return obstacle === '' ? { do: 'wait' } : { do: 'give up', error: obstacle }
  }
  if (users.some(isDesired)) return { do: 'stop' }
  if (users.some(({ nodeId }) => !isLostNode(tx.get('node', nodeId)))) return { do: 'wait' }
  const unswapped = members.filter(({ job }) => job.isSwapped !== true)
  return unswapped.length > 0 ? { do: 'swap', members: unswapped } : { do: 'commit' }
}

function nodeObstacle(tx: ReadTx, move: VolumeMove, users: readonly Task[]): string {
  const [from, to] = [tx.get('node', move.fromNodeId), tx.get('node', move.toNodeId)]
  if (!to) return 'the destination node was removed'
  if (isLostNode(to)) return `${nodeName(to)} is down`
  if (to.id !== from?.id && to.spec?.availability === NodeAvailability.DRAIN)
    return `${nodeName(to)} is drained`
  if (!from || (isSettling(move) && users.length === 0)) return ''
  const { homeLost = false, homeSinceMs = 0, automatic = false } = move.restore ?? {}
  if (homeLost && isOutOfService(from) && from.status?.sinceMs === homeSinceMs) return ''
  // If the node was lost after the restore began, the state of its containers is unknown.
  if (isLostNode(from)) return `${nodeName(from)} is down`
  return automatic && !isSettling(move) ? `${nodeName(from)} is back online` : ''
}

function permanentFailure(members: readonly RestoreMember[], nowMs: number): string {
  for (const { volume, move, job } of members) {
    const { failure } = job
    const timeoutMs = isSettling(move) ? SETTLING_RETRY_TIMEOUT_MS : COPYING_RETRY_TIMEOUT_MS
    if (!failure || (failure.isTransient && nowMs < failure.sinceMs + timeoutMs)) continue
    return members.length > 1 ? `${nameOf('volume', volume)}: ${failure.message}` : failure.message
  }
  return ''
}

const isSettling = ({ phase }: VolumeMove): boolean => phase === v1.VolumeMove.Phase.SETTLING
