// Rejects a stack that cannot work, or would harm its data. The checks only read, so their order
// decides nothing but the order of the errors.
import { ErrorCollector } from '../../../../runtime/error-collector.ts'
import { checkChangedMounts } from '../../../data/paths/changed-mounts.ts'
import { checkBackedUpVolumes } from '../../../data/volumes/backup/single-copy.ts'
import { checkServiceWriters } from '../../../data/volumes/exclusive-writers.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { checkJoined } from '../../admission/joined.ts'
import { checkOrder } from '../../admission/order.ts'
import { checkServiceRoutes } from '../../admission/route-checks.ts'
import { checkLeftOverWriters } from '../data-checks.ts'
import { checkUnattended } from '../unattended.ts'
import type { StackComparison } from './comparison.ts'

/** @throws StatusError with one line for each failed check */
export function validate(tx: ReadTx, { declared, earlier, before }: StackComparison): void {
  const { name, services, nowMs, isRollback, isUnattended } = declared
  const errors = new ErrorCollector()
  for (const { spec } of services) errors.run(() => checkJoined(tx, spec))
  errors.run(() => checkServiceRoutes(tx, before, nowMs))
  // Stop at the first error, so that a dependency cycle is reported only once.
  errors.run(() => services.forEach(({ spec }) => checkOrder(tx, spec)))
  errors.run(() => checkServiceWriters(tx, before))
  errors.run(() => checkBackedUpVolumes(tx, before))
  errors.run(() => checkLeftOverWriters(tx, earlier, before))
  // A rollback restores mounts that have worked.
  if (!isRollback) for (const old of earlier) errors.run(() => checkChangedMounts(tx, old))
  errors.throwAny()
  // Its advice is to force the deploy, which does not help against the other errors.
  if (isUnattended) checkUnattended(tx, name, earlier)
}
