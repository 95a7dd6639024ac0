// Describes a planned or running drain.
import { type Node, type PlanDrainResponse, type Volume } from '../../../proto/index.ts'
import { count } from '../../model/text.ts'

/** Summarizes the results of a plan that the user may not expect. */
export function drainWarnings(
  { steps, volumes }: PlanDrainResponse,
  node: string,
  moveData: boolean,
): readonly string[] {
  const stuck = volumes.filter(({ obstacle }) => obstacle !== '').length
  if (moveData && stuck > 0)
    return [
      `${node} will not be drained, because ${count(stuck, 'volume')} cannot be moved. ${
        stuck < volumes.length
          ? 'Only the other volumes and their tasks will move.'
          : 'Nothing will move.'
      }`,
    ]
  const blocked = (action: string): number =>
    steps.filter(step => step.blocked && step.action === action).length
  const [down, kept] = [blocked('stop'), blocked('stay')]
  return [
    ...(down > 0 ? [`${count(down, 'task')} will stop and stay down.`] : []),
    ...(kept > 0 ? [`${count(kept, 'task')} cannot move and will keep running on ${node}.`] : []),
  ]
}

export interface DrainVolumeStatus {
  readonly volume: Volume
  readonly state: 'copying' | 'settling' | 'moved' | 'failed' | 'staying'
  /** Empty if no move was started. */
  readonly toNodeId: string
}

/** Returns the volumes that are on the node or have left it during its pending drain. */
export function drainVolumes(
  { id, drain }: Node,
  volumes: readonly Volume[],
): readonly DrainVolumeStatus[] {
  return volumes.flatMap((volume): DrainVolumeStatus | [] => {
    const { move, lastMove, copies } = volume
    if (move?.fromNodeId === id && !move.restore)
      return {
        volume,
        state: move.settlingAtMs === 0 ? 'copying' : 'settling',
        toNodeId: move.toNodeId,
      }
    if (drain && lastMove?.fromNodeId === id && lastMove.endedAtMs > drain.startedAtMs)
      return {
        volume,
        state: lastMove.error === '' ? 'moved' : 'failed',
        toNodeId: lastMove.toNodeId,
      }
    const isHere = copies.some(copy => copy.nodeId === id && !copy.unclaimed)
    return isHere && !volume.directory?.backupOnly ? { volume, state: 'staying', toNodeId: '' } : []
  })
}
