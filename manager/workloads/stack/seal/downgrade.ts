// Stops a sealed copy as soon as a node that could unseal it is no longer upgraded.
// @see docs/design/clones.md#downgrades
import type { Service } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { sealedCopies, unsealingNodes } from '../../../state/copies.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { partsOf } from '../model/labels.ts'

/** Returns the services that have to stop. */
export function endangeredServices(tx: ReadTx): readonly Service[] {
  return sealedCopies(tx)
    .map(nameOf)
    .filter(copy => unsealingNodes(tx, copy).length > 0)
    .flatMap(copy => partsOf(tx, 'service', copy))
    .filter(({ stopped }) => !stopped)
}

export function stopEndangered(tx: Tx, id: string): void {
  const service = tx.get('service', id)
  if (service && !service.stopped) tx.update('service', { ...service, stopped: true })
}
