import type { Node, Volume } from '../../../../proto/index.ts'
import { RESTORE_IN_PLACE_FORMAT } from '../../../../proto/log-format.ts'
import { nodeName } from '../../../../services/model/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { relocationObstacle } from '../directories/limits.ts'

/** Returns the reason why the volumes cannot be restored in place on the node, or ''. */
export function restoreObstacle(tx: ReadTx, volumes: readonly Volume[], to: Node): string {
  if ((to.description?.logFormat ?? 0) < RESTORE_IN_PLACE_FORMAT)
    return `${nodeName(to)} is running an older version of Skein`
  return volumes.map(volume => relocationObstacle(tx, volume, to)).find(Boolean) ?? ''
}
