import type { Node, Volume } from '../../../../proto/index.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { relocationObstacle } from '../directories/limits.ts'

/** Returns the reason why the volumes cannot be restored in place on the node, or ''. */
export function restoreObstacle(tx: ReadTx, volumes: readonly Volume[], to: Node): string {
  return volumes.map(volume => relocationObstacle(tx, volume, to)).find(Boolean) ?? ''
}
