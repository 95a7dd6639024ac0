import type { Node, Volume } from '../../../../proto/index.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { relocationObstacle } from '../directories/limits.ts'
import { idRangeObstacle } from '../id-ranges.ts'
import { homeNodeIds } from './state.ts'

/** Returns the reason why the volumes cannot be restored in place on the node, or ''. */
export function restoreObstacle(tx: ReadTx, volumes: readonly Volume[], to: Node): string {
  const obstacleOf = (volume: Volume): string =>
    relocationObstacle(tx, volume) ||
    idRangeObstacle(tx, volume, tx.get('node', homeNodeIds(volume)[0] ?? ''), to)
  return volumes.map(obstacleOf).find(Boolean) ?? ''
}
