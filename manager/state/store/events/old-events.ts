// Completes the events in a snapshot of 0.1 or 0.2, which have neither fields nor an owner. Events
// are not in the log, so each manager does this when it loads the snapshot.
// @see docs/design/store.md#older-state
import type { Event } from '../../../../proto/index.ts'
import { DESCRIPTORS } from '../../../../services/kinds/descriptors.ts'
import { releasedChange } from '../../../../services/events/released-messages.ts'
import { ownerOf } from '../../owner.ts'
import type { Kind, ReadTx } from '../types.ts'

/** @param tx the state in the same snapshot */
export function completeOldEvents(events: readonly Event[], tx: ReadTx): readonly Event[] {
  return events.map(event => {
    if (event.fields) return event
    const fields = { ...releasedChange(event), detail: '', summary: '' }
    return { ...event, fields, owner: event.owner || ownerOfSubject(event, tx) }
  })
}

/** Returns '' if the object has been removed, or is of a kind that has no owner. */
function ownerOfSubject({ kind: own, objectId, serviceId }: Event, tx: ReadTx): string {
  const kind = serviceId === '' ? own : 'service'
  if (!hasOwner(kind)) return ''
  const object = tx.get(kind, serviceId || objectId)
  return object ? ownerOf(tx, kind, object) : ''
}

function hasOwner(kind: string): kind is Kind {
  return Object.hasOwn(DESCRIPTORS, kind) && DESCRIPTORS[kind as Kind].visibility === 'owner'
}
