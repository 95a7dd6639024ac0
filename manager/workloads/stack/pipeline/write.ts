// Records a deploy in the history of the stack and its services.
import type { CheckpointPlan } from '../../../../proto/index.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import type { Tx } from '../../../state/store/types.ts'
import { recordRevisions } from '../../../revisions/history.ts'
import { recordStackRevision } from '../history/revisions.ts'
import { checkSize, fitsInTransaction } from '../history/size.ts'
import { recordSource } from '../history/source.ts'
import type { StackComparison } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

interface DeployedData {
  /** The names of the services whose files have changed. */
  readonly withNewFiles: readonly string[]
  readonly checkpoint: CheckpointPlan | undefined
}

/**
 * The records are written in order of importance, because those that do not fit are left out.
 * @returns the number of the stack's new revision, or 0 if none was recorded
 * @throws StatusError ResourceExhausted if the deploy is too large even without them
 */
export function write(
  tx: Tx,
  { declared, before, changes, specs }: StackComparison,
  { withNewFiles, checkpoint }: DeployedData,
  plan: StackPlanBuilder,
): number {
  const { name, author, restoredCheckpointId } = declared
  // After a restore, every service starts on other data, even if its code is the same.
  const withNewData = restoredCheckpointId ? specs.map(specName) : withNewFiles
  const isChanged = changes.length + withNewData.length > 0
  const about = { ...declared, checkpointId: checkpoint?.checkpointId }
  const changed = changes.filter(({ kind }) => kind === 'service').map(step => step.name)
  checkSize(tx, name, author)
  const [stack] = tx.byName('stack', name)
  const history =
    isChanged && stack
      ? recordStackRevision(tx, stack, about, [...changed, ...withNewData])
      : { revision: 0, warnings: [] }
  plan.warn(history.warnings)
  const revisions = recordRevisions(tx, [...before.keys()], author)
  if (!fitsInTransaction(tx, author)) for (const id of revisions) tx.delete('revision', id)
  plan.warn(recordSource(tx, declared, isChanged))
  return history.revision
}
