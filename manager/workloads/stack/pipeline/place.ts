// Assigns the stack's data to nodes. This follows the validation, which has to see where the data
// was before the deploy.
import { dataLeftBehind } from '../../../../services/stack/step-marks.ts'
import { awaitDownNodes } from '../../../data/paths/unchecked.ts'
import type { Tx } from '../../../state/store/types.ts'
import { deployPaths } from '../paths/deploy.ts'
import { markRisks } from '../data/risks.ts'
import { deploySeededFiles } from '../data/seeded-files.ts'
import { startServices } from '../lifecycle/stop.ts'
import type { StackComparison } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

/**
 * A stopped stack is started here too, because that requires the nodes that have its data.
 * @returns the names of the services whose files differ from those of the newest revision
 * @throws StatusError FailedPrecondition if a stopped stack's data is unavailable
 */
export function place(
  tx: Tx,
  comparison: StackComparison,
  plan: StackPlanBuilder,
): readonly string[] {
  const { declared, specs } = comparison
  const { name, nowMs, locations = [] } = declared
  markRisks(tx, comparison, plan)
  const checkNewPaths = (): void => planNewPaths(tx, comparison, plan)
  const paths = { stack: name, specs, locations, nowMs, checkNewPaths }
  for (const step of deployPaths(tx, paths)) plan.add(step)
  const files = deploySeededFiles(tx, declared, specs)
  for (const step of [...files.steps, ...startServices(tx, name, nowMs)]) plan.add(step)
  return files.services
}

function planNewPaths(tx: Tx, { declared, before }: StackComparison, plan: StackPlanBuilder): void {
  if (declared.isRollback) return
  for (const { service: name, text } of awaitDownNodes(tx, before, declared.force)) {
    const outcome = declared.force ? { marks: [dataLeftBehind(text)] } : { blocked: text }
    plan.add({ kind: 'service', name, ...outcome })
  }
}
