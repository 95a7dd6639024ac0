// Stops a sealed copy as soon as it could lose its seal, or take the last of a node's disk space.
// @see docs/design/clones.md#when-a-copy-yields
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isSealedTask } from '../../../../services/seal/constraint.ts'
import { sealedCopies, stopReasonOf } from '../../../state/copies.ts'
import { isOutdated } from '../../../state/peer-release.ts'
import type { ReadTx, StoreChange, Tx } from '../../../state/store/types.ts'
import { partsOf } from '../model/labels.ts'
import { stoppedService } from './stop.ts'

export interface YieldingService {
  readonly id: string
  readonly stopReason: string
}

export function mayStopCopy({ kind, before, after }: StoreChange): boolean {
  if (kind === 'task') return !!after && after.nodeId !== before?.nodeId && isSealedTask(after)
  return kind === 'node' && !!after && (isOutdated(after) || !!after.description?.diskPressure)
}

export function yieldingServices(tx: ReadTx): readonly YieldingService[] {
  return sealedCopies(tx).flatMap(stack => {
    const stopReason = stopReasonOf(tx, nameOf(stack))
    if (stopReason === undefined) return []
    return partsOf(tx, 'service', nameOf(stack))
      .filter(({ stopped, oneOff, runs }) => (oneOff ? runs?.current && !stopped : !stopped))
      .map(({ id }) => ({ id, stopReason }))
  })
}

export function stopYielding(tx: Tx, { id, stopReason }: YieldingService): void {
  const service = tx.get('service', id)
  if (service && !service.stopped) tx.update('service', { ...stoppedService(service), stopReason })
}
