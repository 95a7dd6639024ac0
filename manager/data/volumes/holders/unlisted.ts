import type { Volume } from '../../../../proto/index.ts'
import { isAgentUp } from '../../../../services/node/node.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { holderOn, holdersOf } from './placement.ts'

/** Warns about the holders that are down and may have backups that the listed holder lacks. */
export function unlistedWarnings(
  tx: ReadTx,
  volume: Volume | undefined,
  listedId: string,
): string[] {
  const listed = volume && holderOn(volume, listedId)
  if (!listed) return []
  return holdersOf(volume)
    .filter(
      ({ nodeId, copiedTo }) => !isAgentUp(tx.get('node', nodeId)) && !copiedTo.includes(listedId),
    )
    .map(({ nodeId, capturedAtMs }) => {
      const has = capturedAtMs > listed.capturedAtMs ? 'has newer' : 'may have other'
      return `${nodeNameOf(tx, nodeId)} is down and ${has} backups (up to ${new Date(capturedAtMs).toISOString()}), which are not listed until it returns`
    })
}
