import type { HostPath, Volume } from '../../../../proto/index.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { StoreChange } from '../types.ts'
import type { EventContext } from './causes.ts'
import { type EventSink, subjectOf } from './sink.ts'

/** Emits an event when the data on a lost node has been given up. */
export function emitAbandonEvent(
  { kind, before, after }: Extract<StoreChange, { kind: 'volume' | 'path' }>,
  facts: EventContext,
  to: EventSink,
): void {
  if (!before || !after) return
  const nodeId = kind === 'path' ? leftPath(before, after) : leftVolume(before, after)
  if (nodeId === undefined || !isLostNode(facts.get('node', nodeId))) return
  const subject = subjectOf(kind, after.id, kind === 'path' ? after.id : nameOf(after))
  const nodeName = facts.get('node', nodeId)
    ? nodeNameOf(facts, nodeId)
    : to.removedNodeName(nodeId)
  const detail = `the copy on ${nodeName} is no longer used`
  to.tell({ ...subject, nodeId, nodeName }, 'data-abandoned', { detail })
}

function leftVolume(before: Volume, after: Volume): string | undefined {
  if (before.move || before.dataId === after.dataId) return undefined
  return before.copies.find(
    ({ nodeId, owner }) => !after.copies.some(now => now.nodeId === nodeId && now.owner === owner),
  )?.nodeId
}

function leftPath(before: HostPath, after: HostPath): string | undefined {
  const wasCurrent = (nodeId: string): boolean =>
    before.copies.some(old => old.nodeId === nodeId && old.users.length > 0 && !old.outdatedFor)
  return after.copies.find(
    ({ nodeId, users, outdatedFor }) => outdatedFor && users.length === 0 && wasCurrent(nodeId),
  )?.nodeId
}
