// Recognizes a checkpoint that an automatic restore has made pointless to advise.
import type { Checkpoint, Stack, StackContent } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { hasRestoredAllData } from '../../../services/model/auto-restore.ts'
import { isSetAside } from '../../../services/model/checkpoint.ts'
import { nameOf, specName } from '../../../services/model/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { revisionsOf, servicesOf } from '../revisions/stacks.ts'

/**
 * Whether the deploys since the checkpoint have changed only one service, whose automatic restore
 * has brought back all of the stack's data. Restoring the checkpoint would only discard writes.
 */
export function isRedundant(tx: ReadTx, stack: Stack, checkpoint: Checkpoint): boolean {
  const service = servicesOf(tx, nameOf(stack)).find(hasRestoredAllData)
  if (!service) return false
  const revisions = revisionsOf(tx, stack.id)
  const deploys = revisions.filter(
    ({ number, outcome }) => number > checkpoint.revision && !outcome?.rollback,
  )
  const restores = stack.checkpoints.filter(
    each =>
      isSetAside(each) && each.serviceId === service.id && each.takenAtMs >= checkpoint.takenAtMs,
  )
  // A release that has failed without a restore may have left its changes in the data.
  if (deploys.length > Math.max(restores.length, 1)) return false
  if (deploys.some(({ atMs }) => atMs > (service.autoRestore?.sinceMs ?? 0))) return false
  const others = (content: StackContent | null | undefined): unknown =>
    content && [
      content.services.filter(spec => specName(spec) !== nameOf(service)),
      content.networks,
    ]
  const before = revisions.find(({ number }) => number === checkpoint.revision)
  return equal(others(before?.stack), others(revisions.at(-1)?.stack))
}
