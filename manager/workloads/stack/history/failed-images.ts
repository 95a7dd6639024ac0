// A rollback does not change the user's file, so the next deploy may repeat the failed release.
import {
  DeployState,
  type Revision,
  ServiceResult,
  type ServiceSpec,
} from '../../../../proto/index.ts'
import { isFailure, rollbackTarget } from '../../../../services/release/deploy-outcome.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { hasSameImage } from '../../../../services/release/same-tasks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { revisionsOf } from '../../../revisions/stacks.ts'
import type { StackComparison } from '../model/comparison.ts'

/** Warns of each image that has failed, and that the stack's newest revision has rolled back. */
export function failedImageWarnings(
  tx: ReadTx,
  { declared, specs }: StackComparison,
): readonly string[] {
  const [stack] = tx.byName('stack', declared.name)
  const revisions = stack && !declared.isRollback ? revisionsOf(tx, stack.id) : []
  const newest = revisions.at(-1)
  if (!newest?.outcome?.rollback) return []
  const working = rollbackTarget(revisions, newest.number)?.number ?? 0
  const undone = revisions.filter(({ number }) => number > working)
  return specs.flatMap(spec => {
    const name = specName(spec)
    const failed = undone.findLast(each => failedInRevision(each, name) && hasImageOf(each, spec))
    if (!failed || hasImageOf(newest, spec)) return []
    return `service ${name}: image ${spec.task?.container?.image} did not succeed in stack revision ${failed.number}, which was rolled back, and this deploy runs it again`
  })
}

/** A user who sees tasks crash may supersede the deploy before its failure is recorded. */
function failedInRevision({ outcome }: Revision, service: string): boolean {
  const result = outcome?.services.find(({ name }) => name === service)
  if (!result || result.result === ServiceResult.SERVICE_DEPLOYED) return false
  return isFailure(result) || outcome?.state === DeployState.DEPLOY_SUPERSEDED
}

function hasImageOf({ stack }: Revision, spec: ServiceSpec): boolean {
  const own = stack?.services.find(each => specName(each) === specName(spec))
  return own !== undefined && hasSameImage(own.task, spec.task)
}
