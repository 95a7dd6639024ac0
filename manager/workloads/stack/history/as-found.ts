// A checkpoint is restored together with a revision, which has to be the code that ran on the data.
import type { Stack, StackContent } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { nameOf, specName } from '../../../../services/model/object-names.ts'
import { desiredReplicas } from '../../../../services/model/service.ts'
import { isUpdating } from '../../../../services/model/update.ts'
import { hasFailedRevision } from '../../../../services/model/working-revision.ts'
import type { Tx } from '../../../state/store/types.ts'
import { hasSucceeded } from '../../checkpoints/retention.ts'
import { revisionsOf, servicesOf } from '../../revisions/stacks.ts'
import { contentOf, recordStackRevision, type RevisionMetadata } from './revisions.ts'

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
  if (newest?.stack && equal(codeOf(newest.stack), codeOf(contentOf(tx, stack)))) return
  recordStackRevision(tx, stack, { ...about, message: 'changes made outside of deploys' })
}

function codeOf({ services }: StackContent): object {
  return Object.fromEntries(
    services.map(spec => [
      specName(spec),
      [{ ...spec.task, forceUpdate: 0 }, desiredReplicas(spec)],
    ]),
  )
}
