// Brings state in an older log format to the current one.
// @see docs/design/store.md#older-state
import { CredentialKind, type Stack } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { equal } from '../../runtime/equal.ts'
import { boundOwners } from '../state/name-binding.ts'
import { OLDEST_PEER } from '../state/peer-release.ts'
import type { ReadTx, Store, Tx } from '../state/store/types.ts'
import { recordStackRevision } from '../workloads/stack/history/revisions.ts'

/** The format that introduced the history of stacks. */
const HISTORY_FORMAT = 5
const WORKLOAD_KINDS = ['service', 'container'] as const

interface WorkloadKey {
  readonly kind: (typeof WORKLOAD_KINDS)[number]
  readonly id: string
}

export function hasOldFormat(tx: ReadTx): boolean {
  return tx.list('cluster').some(({ logFormat }) => logFormat < LOG_FORMAT)
}

/**
 * Raises the format last, so that the next leader repeats an interrupted conversion. The previous
 * release reads the result, so a downgrade remains possible.
 * @param author the node ID of this manager
 */
export async function convertFormat(store: Store, author: string): Promise<void> {
  if (!store.view(hasOldFormat)) return
  const options = { author, ownUse: true }
  if (store.view(tx => tx.cluster().logFormat) < HISTORY_FORMAT) {
    await store.batch(store.view(orphanedRevisions), (tx, id) => tx.delete('revision', id), options)
    await store.batch(store.view(stacksWithoutRevision), recordFirstRevision, options)
  }
  await store.update(closeSessions, options)
  await store.batch(store.view(workloadKeys), bindNames, options)
  await store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT, logRelease: OLDEST_PEER })
  }, options)
}

/** Release 0.2 deleted a service before its revisions, and could be interrupted in between. */
function orphanedRevisions(tx: ReadTx): readonly string[] {
  return tx
    .list('revision')
    .filter(({ serviceId }) => serviceId !== '' && !tx.get('service', serviceId))
    .map(({ id }) => id)
}

function stacksWithoutRevision(tx: ReadTx): readonly Stack[] {
  const known = new Set(tx.list('revision').map(({ stackId }) => stackId))
  return tx.list('stack').filter(({ id, removing }) => !removing && !known.has(id))
}

function recordFirstRevision(tx: Tx, stack: Stack): void {
  recordStackRevision(tx, stack, { nowMs: stack.meta?.updatedAtMs ?? 0, author: '', message: '' })
}

/** Release 0.3 stored console sessions in cookies, which the host's other ports received. */
function closeSessions(tx: Tx): void {
  for (const { id, spec } of tx.list('credential'))
    if (spec?.kind === CredentialKind.SESSION) tx.delete('credential', id)
}

function workloadKeys(tx: ReadTx): readonly WorkloadKey[] {
  return WORKLOAD_KINDS.flatMap(kind => tx.list(kind).map(({ id }) => ({ kind, id })))
}

/** Records the owners of the services that a workload refers to. Its spec does not change. */
function bindNames(tx: Tx, { kind, id }: WorkloadKey): void {
  const workload = tx.get(kind, id)
  if (!workload) return
  const referenceOwners = boundOwners(tx, workload)
  if (!equal(referenceOwners, workload.referenceOwners))
    tx.update(kind, { ...workload, referenceOwners })
}
