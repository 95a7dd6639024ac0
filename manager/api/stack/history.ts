// Reads a stack's revisions and Compose file, and pins revisions.
import type {
  GetStackSourceResponse,
  PinStackRevisionRequest,
  Revision,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { revisionAt } from '../../workloads/stack/history/revisions.ts'
import { stackVersion } from './plan-facts.ts'
import type { ControlDeps } from '../deps.ts'
import { revisionsOf } from '../../revisions/stacks.ts'

/** Lists the retained revisions of a stack, oldest first. */
export async function listStackRevisions(
  { store }: ControlDeps,
  { name }: { readonly name: string },
): Promise<{ revisions: readonly Revision[] }> {
  return store.view(tx => {
    const stack = tx.byName('stack', name)[0]
    if (!stack) throw new StatusError('NotFound', `stack ${name} not found`)
    return { revisions: revisionsOf(tx, stack.id) }
  })
}

/** Returns the compose file of the stack's last deploy, and the inputs of its builds. */
export async function getStackSource(
  { store, permits }: ControlDeps,
  { name }: { readonly name: string },
): Promise<GetStackSourceResponse> {
  return store.view(tx => ({
    source: tx.get('source', tx.byName('stack', name)[0]?.sourceId ?? '') ?? null,
    stackVersion: stackVersion(tx, name),
    builds: permits?.('deploy', name) === false ? [] : (tx.byName('stack', name)[0]?.builds ?? []),
  }))
}

/** @throws StatusError NotFound if the revision does not exist or has been pruned */
export async function pinStackRevision(
  { store }: ControlDeps,
  { name, number, pinned }: PinStackRevisionRequest,
): Promise<{ revision: Revision }> {
  const revision = await store.update(tx => {
    const changed = { ...revisionAt(tx, name, number), pinned }
    tx.update('revision', changed)
    return changed
  })
  return { revision }
}
