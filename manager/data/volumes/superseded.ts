// A replica that starts elsewhere without its data leaves a copy under the volume's name.
import { v1, type Volume } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { markedSource, marksExcept } from './marks.ts'
import { boundedLeftovers } from './restore/end.ts'

/**
 * Has the node set its copy aside as soon as it can. A user's directory stays where it is.
 * @param left.moveId the ID from which the set-aside volume gets its name
 */
export function withSupersededCopy(
  tx: ReadTx,
  volume: Volume,
  left: { readonly nodeId: string; readonly moveId: string; readonly sinceMs: number },
): Volume {
  const canBeRenamed = markedSource(volume, left.nodeId) === nameOf(volume)
  const added = canBeRenamed ? [{ ...left, kind: v1.VolumeLeftover.Kind.SUPERSEDED }] : []
  return {
    ...volume,
    marks: marksExcept(volume, left.nodeId),
    leftovers: boundedLeftovers(tx, [...volume.leftovers, ...added]),
  }
}
