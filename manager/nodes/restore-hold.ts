// Decides whether a node that outlived its managers may connect to the restored ones.
// @see docs/design/dispatcher.md#after-a-restore
import { type Node, type NodeWork, TaskState } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import {
  isHeldByRestore,
  restoreHoldRejection,
  withRestoreHold,
} from '../../services/node/restore-hold.ts'
import type { ReadTx, Store } from '../state/store/types.ts'

/** Whether the node has neither connected nor been released since a restore. */
export function needsRestoreCheck(node: Node | undefined): boolean {
  return node?.status?.leftBehind === true && (!node.status.survived || isHeldByRestore(node))
}

/**
 * Whether the node runs a task that is newer than the backup, or uses one on an absent node.
 * @param work if unset, the node is assumed to have newer work
 * @param awaitsPeers whether the node will wait for the absent nodes that are in the backup
 */
export function hasNewerWork(
  tx: ReadTx,
  work: NodeWork | null | undefined,
  { awaitsPeers = false } = {},
): boolean {
  if (!work) return true
  const isNewer = (id: string): boolean => tx.get('task', id)?.status?.state !== TaskState.RUNNING
  // The tasks of a node that has connected or was removed can no longer be protected.
  const isAbsent = (id: string): boolean => {
    const node = tx.get('node', id)
    if (node) return !awaitsPeers && node.status?.leftBehind === true
    return !tx.cluster().revoked.some(({ nodeId }) => nodeId === id)
  }
  return (
    work.taskIds.some(isNewer) ||
    Object.entries(work.endpoints).some(([id, nodeId]) => isNewer(id) && isAbsent(nodeId))
  )
}

/** @throws StatusError FailedPrecondition if the node is held, once the hold is stored */
export async function requireNoRestoreHold(
  store: Pick<Store, 'view' | 'update'>,
  nodeId: string,
  work: NodeWork | null | undefined,
): Promise<void> {
  const node = store.view(tx => tx.get('node', nodeId))
  if (!node || !needsRestoreCheck(node)) return
  if (!store.view(tx => hasNewerWork(tx, work, { awaitsPeers: true }))) return
  if (!isHeldByRestore(node))
    await store.update(
      tx => {
        const latest = tx.get('node', nodeId)
        if (latest && needsRestoreCheck(latest))
          tx.update('node', withRestoreHold(latest), { spec: true })
      },
      { author: nodeId },
    )
  throw new StatusError('FailedPrecondition', restoreHoldRejection(node))
}
