// A checkpoint is restored together with a revision, which has to be the code that ran on the data.
import type { ServiceSpec, Stack } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { effectiveService } from '../../../../services/release/rollout.ts'
import { desiredReplicas } from '../../../../services/service/service.ts'
import { isUpdating } from '../../../../services/release/update.ts'
import { hasFailedRevision } from '../../../../services/release/working-revision.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { hasSucceeded } from '../../../data/checkpoints/retention.ts'
import { portable, revisionsOf, servicesOf } from '../../../revisions/stacks.ts'
import { currentContent, recordStackRevision, type RevisionMetadata } from './revisions.ts'

/**
 * Adds a revision if commands such as `service update` have changed the stack since its last
 * deploy. Such a revision counts as successful, so none is added for changes that have not worked.
 */
export function recordAsFound(
  tx: Tx,
  stack: Stack,
  about: Omit<RevisionMetadata, 'message'>,
): void {
  const newest = revisionsOf(tx, stack.id).at(-1)
  const services = servicesOf(tx, nameOf(stack))
  if (!hasSucceeded(newest) || services.some(each => hasFailedRevision(each) || isUpdating(each)))
    return
  if (
    newest?.stack &&
    equal(codeOf(newest.stack.services), codeOf(currentContent(tx, stack).services))
  )
    return
  recordStackRevision(tx, stack, { ...about, message: 'changes made outside of deploys' })
}

/** Returns the newest revision, unless a failed release has fallen back to all of an earlier one. */
export function runningRevision(tx: ReadTx, stack: Stack): number {
  const specs = servicesOf(tx, nameOf(stack)).flatMap(each => effectiveService(each).spec ?? [])
  const running = codeOf(specs.map(spec => portable(tx, spec)))
  const revisions = revisionsOf(tx, stack.id)
  const same = revisions.findLast(each => equal(codeOf(each.stack?.services ?? []), running))
  return (same ?? revisions.at(-1))?.number ?? 0
}

function codeOf(services: readonly ServiceSpec[]): object {
  return Object.fromEntries(
    services.map(spec => [
      specName(spec),
      [{ ...spec.task, forceUpdate: 0 }, desiredReplicas(spec)],
    ]),
  )
}
