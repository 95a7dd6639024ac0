// @see docs/design/handover.md#data-and-host-ports
import type { Service } from '../../proto/index.ts'
import { holdsResources, isDesired } from '../../services/model/task.ts'
import type { ReadTx } from '../state/store/types.ts'
import { isWrittenOff } from './handover.ts'

/** Whether a pruned service may still be using the service's data or host ports. */
export function awaitsPredecessor(tx: ReadTx, { predecessors }: Service): boolean {
  return predecessors.some(({ serviceId }) => {
    const old = tx.get('service', serviceId)
    if (old) return old.retiring
    return tx
      .tasksOfService(serviceId)
      .filter(holdsResources)
      .some(task => isDesired(task) || !isWrittenOff(task, tx.get('node', task.nodeId)))
  })
}
