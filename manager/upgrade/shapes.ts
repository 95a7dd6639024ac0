// Converts the objects that earlier releases stored in another shape. Several releases share a log
// format, so each shape is recognized by its content.
// @see docs/design/store.md#older-state
import type { ReadTx, Store, UpdateOptions } from '../state/store/types.ts'
import type { OldShape } from './old-shape.ts'
import { OPEN_DURING_ROLLBACK, ROLLOUT_WITHOUT_STAGE, UNWATCHED_UPDATE } from './rollouts.ts'
import {
  BACKUP_WITHOUT_SET,
  FINISHED_ROUTE_MOVE,
  NODE_WITHOUT_LISTENERS,
  STOP_WITHOUT_CAUSE,
  UNRECORDED_FILE_COPY,
} from './records.ts'
import {
  MOVE_WAIT_AS_TEXT,
  RETIREMENT_WAIT_AS_TEXT,
  STOP_WAIT_AS_TEXT,
  STRICT_PORT_WAIT,
  UPDATE_WAIT_AS_TEXT,
} from './waits.ts'

/** Oldest first, because a conversion expects the results of those before it. */
const SHAPES: readonly OldShape[] = [
  ROLLOUT_WITHOUT_STAGE,
  OPEN_DURING_ROLLBACK,
  BACKUP_WITHOUT_SET,
  NODE_WITHOUT_LISTENERS,
  UNWATCHED_UPDATE,
  STOP_WITHOUT_CAUSE,
  UNRECORDED_FILE_COPY,
  FINISHED_ROUTE_MOVE,
  STOP_WAIT_AS_TEXT,
  MOVE_WAIT_AS_TEXT,
  UPDATE_WAIT_AS_TEXT,
  RETIREMENT_WAIT_AS_TEXT,
  STRICT_PORT_WAIT,
]

export function hasOldShapes(tx: ReadTx): boolean {
  return SHAPES.some(shape => matchingIds(tx, shape).length > 0)
}

export async function convertOldShapes(
  store: Pick<Store, 'view' | 'batch'>,
  nowMs: number,
  options?: UpdateOptions,
): Promise<void> {
  for (const shape of SHAPES) {
    const ids = store.view(tx => matchingIds(tx, shape))
    if (ids.length === 0) continue
    await store.batch(
      ids,
      (tx, id) => {
        const object = tx.get(shape.kind, id)
        if (object && shape.matches(object, tx))
          tx.update(shape.kind, shape.convert(object, tx, nowMs))
      },
      options,
    )
  }
}

function matchingIds(tx: ReadTx, shape: OldShape): readonly string[] {
  return tx.list(shape.kind).flatMap(object => (shape.matches(object, tx) ? object.id : []))
}
