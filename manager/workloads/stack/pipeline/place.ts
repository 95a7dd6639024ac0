// Assigns the stack's data to nodes. This follows the validation, which has to see where the data
// was before the deploy.
import { checkNewPaths } from '../../../data/paths/unchecked.ts'
import type { Tx } from '../../../state/store/types.ts'
import { deployPaths } from '../paths/deploy.ts'
import { deploySeededFiles } from '../seeded-files.ts'
import { startServices } from '../stop.ts'
import type { StackComparison } from './comparison.ts'
import type { StackPlanBuilder } from './plan.ts'

/**
 * A stopped stack is started here too, because that requires the nodes that have its data.
 * @returns the names of the services whose files differ from those of the newest revision
 * @throws StatusError FailedPrecondition if the data may be on a node that is down
 */
export function place(
  tx: Tx,
  comparison: StackComparison,
  plan: StackPlanBuilder,
): readonly string[] {
  const { declared, before, specs } = comparison
  const { name, nowMs, locations = [] } = declared
  for (const step of deployPaths(tx, { stack: name, specs, locations, nowMs })) plan.add(step)
  if (!declared.isRollback) checkNewPaths(tx, before)
  const files = deploySeededFiles(tx, declared, specs)
  for (const step of [...files.steps, ...startServices(tx, name, nowMs)]) plan.add(step)
  return files.services
}
