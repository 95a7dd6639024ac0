// Starts a volume failover by turning the failover decision into an in-place restore.
import type { Volume } from '../../../proto/index.ts'
import {
  DestinationPlanner,
  type DestinationRequest,
  type VolumeDestination,
} from '../../scheduler/data-groups/destination.ts'
import { restoreObstacle } from '../../data/volumes/restore/obstacle.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { beginRestore } from '../../data/volumes/restore/begin.ts'
import { homeNodeIds, settleAdvice } from '../../data/volumes/restore/state.ts'
import { volumesTogether } from '../../data/volumes/together.ts'
import type { FailoverDecision, FailoverInput } from './decide.ts'
import { tasksThatUsed } from '../../data/volumes/users.ts'
import { nameOf } from '../../state/store/kinds.ts'
import { decideAmongDestinations } from './backups.ts'

export interface FailoverOptions extends Pick<FailoverInput, 'mode' | 'nowMs'> {
  /** The destination node. Defaults to any node that can run the volume's tasks. */
  readonly toNodeId?: string | undefined
  /** Lets several plans share one view of the cluster. */
  readonly planner?: DestinationPlanner
}

export type ReadyFailover = Extract<FailoverDecision, { do: 'restore' }> & {
  readonly toNodeId: string
}

export type FailoverPlan = Exclude<FailoverDecision, { do: 'restore' }> | ReadyFailover

/**
 * Plans the failover of a volume and of all volumes that are mounted together with it, and chooses
 * their new node.
 */
export function planFailover(tx: ReadTx, volume: Volume, options: FailoverOptions): FailoverPlan {
  const { mode, nowMs, toNodeId } = options
  const [homeId] = homeNodeIds(volume)
  if (homeId === undefined) return { do: 'wait' }
  const volumes = volumesTogether(tx, volume, homeId)
  const tasks = tasksThatUsed(
    tx,
    volumes.map(each => nameOf('volume', each)),
    homeId,
  )
  const decision = decideAmongDestinations(tx, volume, volumes, {
    home: tx.get('node', homeId),
    tasks,
    mode,
    nowMs,
  })
  if (decision.do !== 'restore') return decision
  const split = volumes.find(each => homeNodeIds(each).length > 1)
  if (split)
    return {
      do: 'block',
      obstacle: `the volume has data on more than one node; ${settleAdvice(split)}`,
    }
  // Prefer nodes that store a backup, because they can restore it from their local disk.
  const preferred = decision.members.flatMap(({ sources }) => sources.map(each => each.holderId))
  const planner = options.planner ?? new DestinationPlanner(tx, nowMs)
  const choose = (avoided?: string): VolumeDestination =>
    failoverDestination(tx, planner, {
      volumes,
      fromNodeId: homeId,
      preferred,
      accepts: id => id !== avoided && id === (toNodeId ?? id),
    })
  const failed = failedNodeOf(volume)
  const untried = choose(failed)
  const { nodeId, problem } = untried.nodeId === '' && failed ? choose() : untried
  return nodeId === '' ? { do: 'block', obstacle: problem } : { ...decision, toNodeId: nodeId }
}

export function failoverDestination(
  tx: ReadTx,
  planner: DestinationPlanner,
  request: Omit<DestinationRequest, 'obstacleOn'>,
): VolumeDestination {
  const { nodeId, problem } = planner.choose({
    ...request,
    obstacleOn: node => restoreObstacle(tx, request.volumes, node),
  })
  return { nodeId, problem: problem && `no node can run the tasks that use the volume: ${problem}` }
}

/** @returns the updated volumes */
export function beginFailover(
  tx: Tx,
  { members, toNodeId, capturedAtMs, lostMs }: ReadyFailover,
  { id, mode, nowMs }: FailoverOptions & { readonly id: string },
): readonly Volume[] {
  const snapshots = new Map(
    members.flatMap(({ volume, sources }) => {
      const source = sources.find(({ holderId }) => holderId === toNodeId) ?? sources[0]
      return source ? [[volume.id, source] as const] : []
    }),
  )
  const torn = [...snapshots.values()].some(source => source.torn)
  const automatic = mode === 'automatic'
  const volumes = members.map(({ volume }) => volume)
  const plan = { id, nowMs, toNodeId, snapshots, reason: 'failover', automatic }
  return beginRestore(tx, volumes, plan).map(volume => {
    const moveId = volume.move?.id ?? ''
    const lastFailover = { moveId, capturedAtMs, lostMs, automatic, ...(torn && { torn }) }
    const after = { ...volume, lastFailover, failoverObstacle: '' }
    tx.update('volume', after)
    return after
  })
}

/** Returns the destination node of the last failover, if that failover failed. */
function failedNodeOf({ lastMove, lastFailover }: Volume): string | undefined {
  return lastMove?.error && lastMove.id === lastFailover?.moveId ? lastMove.toNodeId : undefined
}
