import { type ServiceSpec, v1 } from '../../../../proto/index.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { volumeOfBind } from './mounts.ts'

/** Returns a warning for each mounted path of a bound volume that has disappeared. */
export function directoryAdvice(tx: ReadTx, { task }: ServiceSpec): readonly string[] {
  return claimsOfSpec(task).flatMap(({ mount, path }) => {
    const nodeId = volumeOfBind(tx, mount)?.directory?.nodeId
    if (!nodeId) return []
    const copy = tx.get('path', path)?.copies.find(each => each.nodeId === nodeId)
    if (!copy?.existed || copy.state !== v1.PathCopy.State.MISSING) return []
    return `path ${path} no longer exists on node ${nodeNameOf(tx, nodeId)}; restore it, or start without its data: skein volume accept ${path}`
  })
}
