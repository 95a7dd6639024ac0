// Converts what an older release stored: its data directory, a restored backup, or a cluster whose
// last upgrade was never finished. A new leader does this before it starts its control loops, so no
// other code sees such state. The conversion goes through the log, which keeps all replicas
// identical, and it replaces no task.
// @see docs/design/store.md#older-state
import type { ReadTx, Store } from '../state/store/types.ts'
import { hasUnrecordedArbiters, recordArbiters } from './arbiters.ts'
import { convertFormat, hasOldFormat } from './old-formats.ts'
import { hasUnsealedCopies, resealCopies } from './sealed-copies.ts'
import { convertServiceCopies, hasServiceCopies } from './service-restores.ts'
import { convertOldShapes, hasOldShapes } from './shapes.ts'

export function needsConversion(tx: ReadTx): boolean {
  return [
    hasOldFormat,
    hasOldShapes,
    hasUnrecordedArbiters,
    hasServiceCopies,
    hasUnsealedCopies,
  ].some(has => has(tx))
}

/** @param author the node ID of this manager */
export async function convertState(store: Store, author: string, nowMs: number): Promise<void> {
  await convertOldShapes(store, nowMs, { author })
  await store.update(recordArbiters, { author })
  await store.update(convertServiceCopies, { author })
  await store.update(resealCopies, { author })
  await convertFormat(store, author)
}
