// Finds where a checkpoint's copies are, and where they have to be once their volumes have moved.
// @see docs/design/checkpoints.md#after-a-move
import {
  type Checkpoint,
  type CheckpointData,
  CheckpointState,
  type SlotVolumes,
} from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { isSetAside } from '../../../services/data/checkpoint.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nodeNameOf } from '../../../services/kinds/object-names.ts'
import { isSameSlot } from '../../../services/task/task.ts'
import { homeNodeIds } from '../volumes/restore/state.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** Returns the data with the node and the copy that a restore would use. */
export function usedCopy(data: CheckpointData): CheckpointData {
  if (!data.replica) return data
  const { replica, leftAt: _, ...rest } = data
  return { ...rest, nodeId: replica.nodeId, copy: replica.name }
}

/** Returns the node that the copy has to be transferred to, or undefined if it stays. */
export function transferDestination(
  tx: ReadTx,
  checkpoint: Checkpoint,
  data: CheckpointData,
): string | undefined {
  if (checkpoint.state !== CheckpointState.READY || checkpoint.restore) return undefined
  const [homes, { nodeId }] = [homesOf(tx, data), usedCopy(data)]
  if (data.transfer && homes.includes(data.transfer.nodeId)) return data.transfer.nodeId
  if (homes.includes(nodeId) || isLostNode(tx.get('node', transferSource(tx, checkpoint, data))))
    return undefined
  const copies = checkpoint.data.filter(({ volume }) => volume === data.volume)
  if (homes.length === 1 && copies.length === 1) return homes[0]
  // Replicas have their own data under this name, and only the move shows which one this is.
  const { fromNodeId, toNodeId = '' } = tx.byName('volume', data.volume)[0]?.lastMove ?? {}
  const wasHere = fromNodeId === (data.transfer?.nodeId ?? nodeId)
  return wasHere && homes.includes(toNodeId) ? toNodeId : undefined
}

/** Returns the node to read the copy from, or ''. A set-aside volume may have been moved itself. */
export function transferSource(tx: ReadTx, checkpoint: Checkpoint, data: CheckpointData): string {
  const { nodeId, copy, leftAt } = usedCopy(data)
  if (!isSetAside(checkpoint) || data.replica || leftAt) return nodeId
  const homes = tx.byName('volume', copy).flatMap(homeNodeIds)
  return homes.includes(nodeId) ? nodeId : (homes[0] ?? '')
}

/** Returns '' unless the data has left the node that has its copy. */
export function movedReason(tx: ReadTx, data: CheckpointData): string {
  const { name, nodeId, transfer } = usedCopy(data)
  const homes = homesOf(tx, data)
  const home = transfer?.nodeId ?? homes[0]
  if (home === undefined || (!transfer && homes.includes(nodeId))) return ''
  const [from, to] = [nodeNameOf(tx, nodeId), nodeNameOf(tx, home)]
  if (transfer && transfer.error === '')
    return `the copy of ${name} is being transferred to node ${to}; try again when it has arrived`
  const failure = transfer ? ` and could not be transferred (${transfer.error})` : ''
  const advice = tx.get('node', nodeId)
    ? `; to move it back, run: skein volume move ${shellQuote(data.volume)} --to ${shellQuote(from)}`
    : ''
  return `${name} has moved to node ${to}, but its copy is on ${from}${failure}${advice}`
}

export function slotOf(tx: ReadTx, data: CheckpointData): SlotVolumes | undefined {
  const slots = tx.byName('service', data.service)[0]?.keptVolumes?.slots
  return slots?.find(each => isSameSlot(each, data) && data.target in each.volumes)
}

/** Returns the nodes on which tasks use the data. Those of a global service are not recorded. */
function homesOf(tx: ReadTx, data: CheckpointData): readonly string[] {
  const slot = slotOf(tx, data)
  if (slot) return [slot.nodeId]
  const [volume] = tx.byName('volume', data.volume)
  return volume?.copies.some(({ unclaimed }) => !unclaimed) ? homeNodeIds(volume) : []
}
