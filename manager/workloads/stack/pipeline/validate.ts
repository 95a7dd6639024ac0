// Rejects a stack that cannot work, or would harm its data. The checks only read, so their order
// decides nothing but the order of the errors.
import { ErrorCollector } from '../../../../runtime/error-collector.ts'
import { checkBackedUpVolumes } from '../../../data/volumes/backup/single-copy.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { checkJoined } from '../../admission/joined.ts'
import { checkOrder } from '../../admission/order.ts'
import { checkServiceRoutes } from '../../admission/route-checks.ts'
import { checkRisks } from '../data/risks.ts'
import { checkDeclaredSharing } from '../data/undeclared-sharing.ts'
import { checkUnattended } from './unattended.ts'
import type { StackComparison } from '../model/comparison.ts'

/** @throws StatusError with one line for each failed check */
export function validate(tx: ReadTx, comparison: StackComparison): void {
  const { declared, earlier, before } = comparison
  const { services, nowMs, isUnattended } = declared
  const errors = new ErrorCollector()
  for (const { spec } of services) errors.run(() => checkJoined(tx, spec))
  errors.run(() => checkServiceRoutes(tx, before, nowMs))
  // Stop at the first error, so that a dependency cycle is reported only once.
  errors.run(() => services.forEach(({ spec }) => checkOrder(tx, spec)))
  errors.run(() => {
    // The missing line also decides whether a volume can be backed up.
    checkDeclaredSharing(tx, comparison)
    checkBackedUpVolumes(tx, before)
  })
  errors.throwAny()
  // The next errors advise --force, which does not help against those above. It overrides both of
  // the next checks, so the user has to see their errors together.
  errors.run(() => checkRisks(tx, comparison))
  if (isUnattended) errors.run(() => checkUnattended(tx, declared, earlier))
  errors.throwAny()
}
