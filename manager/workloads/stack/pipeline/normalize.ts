// Completes the declared stack with what the cluster already stores.
import { withRelocatedPaths } from '../../../data/volumes/directories/relocated.ts'
import type { Tx } from '../../../state/store/types.ts'
import { withRestoredLogin } from '../../admission/logins.ts'
import { requireNoRollback } from '../../checkpoints/records.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { finishRemoval } from '../lifecycle/removal.ts'

/** A revision stores no registry logins, and its paths may have moved since, so both are updated. */
export function normalize(tx: Tx, declared: DeclaredStack): DeclaredStack {
  requireNoRollback(tx, declared.name)
  finishRemoval(tx, tx.byName('stack', declared.name)[0])
  if (!declared.isRollback) return declared
  const services = declared.services.map(each => ({
    ...each,
    spec: withRestoredLogin(tx, declared.name, withRelocatedPaths(tx, each.spec)),
  }))
  return { ...declared, services }
}
