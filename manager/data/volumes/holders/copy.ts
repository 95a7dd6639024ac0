// Copies backups between two nodes that store them. The volume's own node is not involved, so it
// does not need to be available and its tasks are not paused again.
import type { BackupHolder, Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import type { OperationContext } from '../../../controller/operations.ts'
import type { AgentStreamDeps } from '../../../nodes/dispatcher/streams.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { type BackupSource, backupSources } from '../backup/sources.ts'
import { orderNode } from '../node-orders.ts'
import { withRepositoryLink } from '../backup/repository-link.ts'
import { afterRefill, needsRefill, writeAccess } from './damage.ts'
import { type BackupPlacement, chosenFor, holderOn } from './placement.ts'
import { type ReceivedBackup, updateBackup, withHolder } from './records.ts'
import { dataIdOf } from '../identity.ts'
import { orderedRetention } from '../backup/retention.ts'
import { stackSetSize } from '../../../../services/backup/stack-backup.ts'

export interface MissingCopy {
  readonly volume: Volume
  readonly source: BackupSource
  /**
   * Whether the source may be removed after this copy. The receiver then checks all its files
   * first, because a copy skips the snapshots that it has, even if they are damaged.
   */
  readonly isHandover?: boolean
}

interface FinishedCopy {
  /** The source's record at the time when the copy started. */
  readonly from: BackupHolder | undefined
  readonly to: ReceivedBackup
  readonly isHandover: boolean
}

/** The newly created backup copies, keyed by volume ID. */
export type CopiedBackups = ReadonlyMap<string, FinishedCopy>

/**
 * Returns the volumes for which another available node has a newer backup than the given node,
 * including volumes for which the given node has no backup.
 */
export function missingOn(
  tx: ReadTx,
  volumes: readonly Volume[],
  nodeId: string,
): readonly MissingCopy[] {
  return volumes.flatMap(volume => {
    const [source] = backupSources(tx, volume)
    const ownMs = holderOn(volume, nodeId)?.capturedAtMs ?? -1
    return source && source.capturedAtMs > ownMs ? [{ volume, source }] : []
  })
}

/**
 * Returns the volumes for which a node that is no longer chosen has backups that the given node has
 * not received. They can be older than its own, for example if the other node was down for a while.
 * After a repair, the node also needs the backups of the chosen nodes.
 */
export function historyMissingOn(
  tx: ReadTx,
  placement: BackupPlacement,
  nodeId: string,
): readonly MissingCopy[] {
  return placement.volumes.flatMap(volume => {
    const chosen = chosenFor(volume, placement)
    const source = backupSources(tx, volume).find(({ holderId }) =>
      chosen.includes(holderId)
        ? needsRefill(volume.backup, nodeId, holderId)
        : !holderOn(volume, holderId)?.copiedTo.includes(nodeId),
    )
    if (!source || !chosen.includes(nodeId)) return []
    return [{ volume, source, isHandover: !chosen.includes(source.holderId) }]
  })
}

/** @throws StatusError see withRepositoryLink() */
export async function copyBackups(
  deps: AgentStreamDeps,
  missing: readonly MissingCopy[],
  nodeId: string,
  context: OperationContext,
): Promise<CopiedBackups> {
  const copied = new Map<string, FinishedCopy>()
  for (const { volume, source, isHandover = false } of missing) {
    const { holderId: from, setId, capturedAtMs, torn } = source
    const access = { holderId: nodeId, volumeId: volume.id, toNodeId: from, checkAll: isHandover }
    await withRepositoryLink(deps, writeAccess(context, access), context.signal, (to, linked) => {
      const copy = {
        to,
        snapshot: source.snapshot,
        ...orderedRetention(volume, stackSetSize(setId) > 0),
        dataId: dataIdOf(volume),
        recordedSnapshot: holderOn(volume, nodeId)?.snapshot ?? '',
      }
      const order = { moveId: '', volume: nameOf('volume', volume), kind: 'copy', copy } as const
      return orderNode(deps, from, order, linked, ({ snapshot }) => {
        const holder = { nodeId, snapshot, setId, capturedAtMs, ...(torn && { torn }) }
        if (snapshot !== '')
          copied.set(volume.id, { from: holderOn(volume, from), to: holder, isHandover })
      })
    })
    if (!copied.has(volume.id))
      throw new StatusError('Internal', 'the node did not report a snapshot')
  }
  return copied
}

/**
 * Records all copies in one transaction, so that a node is never listed as holding a partial backup
 * set.
 */
export function recordCopies(tx: Tx, copied: CopiedBackups): void {
  for (const [id, { from, to, isHandover }] of copied)
    updateBackup(tx, id, before => {
      const backup = afterRefill(withHolder(before, to), to.nodeId, from?.nodeId ?? '')
      const holders = backup.holders.map(each =>
        isHandover && each.nodeId === from?.nodeId && each.writes === from.writes
          ? { ...each, copiedTo: [...new Set([...each.copiedTo, to.nodeId])] }
          : each,
      )
      return { ...backup, holders }
    })
}
