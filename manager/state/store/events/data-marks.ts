import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { StoreChange } from '../types.ts'
import type { EventContext } from './causes.ts'
import { type EventSink, subjectOf } from './sink.ts'

/** Emits an event for each node on which data has gone missing or can be used again. */
export function emitMarkEvents(
  { kind, before, after }: Extract<StoreChange, { kind: 'volume' | 'path' }>,
  facts: EventContext,
  to: EventSink,
): void {
  if (!after) return
  const wasMissingOn = new Set(before?.marks.flatMap(mark => (mark.missing ? mark.nodeId : [])))
  for (const { nodeId, missing: detail } of after.marks) {
    if (wasMissingOn.has(nodeId) === (detail !== '')) continue
    const subject = subjectOf(kind, after.id, kind === 'path' ? after.id : nameOf(after))
    const action = detail === '' ? 'data-available' : 'data-missing'
    to.tell({ ...subject, nodeId, nodeName: nodeNameOf(facts, nodeId) }, action, { detail })
  }
}
