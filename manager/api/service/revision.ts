import type { ListRevisionsResponse, Revision } from '../../../proto/index.ts'
import { messageOf, StatusError } from '../../../runtime/errors.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { servingText } from '../../../services/release/serving-text.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { defaultRollbackTarget } from '../../workloads/admission/revision.ts'
import { historyOf, revisionId, specVersionOf, storeHistory } from '../../revisions/history.ts'
import type { ControlDeps } from '../deps.ts'
import { readCommitted } from '../sequence.ts'
import { serviceUndoCommand } from '../../data/checkpoints/advice.ts'

/** Lists the retained revisions of a service, oldest first. */
export async function listRevisions(
  { store }: ControlDeps,
  request: { readonly id: string },
): Promise<ListRevisionsResponse> {
  const { events } = store
  return store.view(tx => {
    const service = tx.resolve('service', request.id)
    const revisions = historyOf(tx, service, events)
    const serving = servingText(
      service,
      tx.tasksOfService(service.id),
      serviceUndoCommand(tx, service),
    )
    const rollbackTarget = defaultRollbackTarget(tx, service)
    const listed = { revisions, ...(rollbackTarget && { rollbackTarget }) }
    const newest = revisions.at(-1)
    if (serving === '' || !newest) return listed
    // This result is not stored, because the update can be resumed.
    const result = `failed: ${service.rollout?.pause?.failure ?? 'the update is paused'}; ${serving}`
    return { ...listed, revisions: revisions.with(-1, { ...newest, result }) }
  })
}

/** @throws StatusError NotFound if the revision does not exist or is no longer retained */
export async function pinRevision(
  deps: ControlDeps,
  request: { readonly id: string; readonly number: number; readonly pinned: boolean },
): Promise<{ revision: Revision }> {
  const { store } = deps
  const id = await store.update(tx => {
    const service = tx.resolve('service', request.id)
    storeHistory(tx, service, store.events)
    const revision = tx.get('revision', revisionId(service.id, request.number))
    if (!revision) {
      const name = displayName(service)
      throw new StatusError('NotFound', `service ${name} has no revision ${request.number}`)
    }
    tx.update('revision', { ...revision, pinned: request.pinned })
    return revision.id
  })
  const revision = readCommitted(store, 'revision', id)
  return { revision: { ...revision, specVersion: specVersionOf(revision) } }
}

/**
 * Stores the revisions that could not be written in the same transaction as the service change.
 * This applies to very large revisions. If storing fails, it is retried on the next change.
 */
export async function storeLateRevisions(
  { store, log }: ControlDeps,
  ids: readonly string[],
): Promise<void> {
  const isBehind = (tx: ReadTx, id: string): boolean => {
    const service = tx.get('service', id)
    return service !== undefined && historyOf(tx, service).some(({ meta }) => !meta)
  }
  for (const id of store.view(tx => ids.filter(each => isBehind(tx, each))))
    await store
      .update(tx => storeHistory(tx, tx.resolve('service', id), store.events), { author: '' })
      .catch((error: unknown) =>
        log.warn('failed to store revision', { id, error: messageOf(error) }),
      )
}
