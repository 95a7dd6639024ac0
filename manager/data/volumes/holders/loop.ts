// Replicates backups to the nodes that should hold them, and removes them from other nodes.

import type { BackupHolder, Volume, VolumeBackup, VolumeRestore } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { newId } from '../../../../runtime/random.ts'
import { isAgentUp } from '../../../../services/node/node.ts'
import type { LeaderLoop } from '../../../controller/loop.ts'
import {
  type LeaderOperation,
  type OperationPlan,
  OperationRunner,
} from '../../../controller/operations.ts'
import type { LoopWriter } from '../../../controller/writer.ts'
import type { ReadTx, StoreChange } from '../../../state/store/types.ts'
import { awaitsFirstData, type StackWait } from '../backup/first-backup.ts'
import { isPruning } from '../backup/schedule.ts'
import { backupSources } from '../backup/sources.ts'
import { isTransient, type NodeLoopDeps } from '../node-orders.ts'
import {
  type CopiedBackups,
  copyBackups,
  historyMissingOn,
  missingOn,
  recordCopies,
} from './copy.ts'
import {
  type BackupPlacement,
  chosenFor,
  firstHolder,
  holderOn,
  isHeldByNodes,
  placementOf,
  placements,
} from './placement.ts'
import {
  copyShortage,
  isHolderFailure,
  recordFailure,
  replacedHolders,
  updateBackup,
} from './records.ts'
import { RepositorySweeper } from './sweeps.ts'

const TRANSIENT_RETRY_MS = 5_000
const RETRY_MS = 60_000
/**
 * How long to avoid a node after it fails to store a backup copy, provided that the volume has all
 * of its requested copies.
 */
const FAILURE_MS = 24 * 3_600_000

const copyKey = ({ volumes }: BackupPlacement, nodeId: string): string =>
  `${volumes[0]?.id}/${nodeId}`

export function backupHolders(deps: NodeLoopDeps, awaitsStackData: StackWait): LeaderLoop {
  const { store, clock, random, log } = deps
  const sweeps = new RepositorySweeper(deps)
  /**
   * Backup copy errors that were not caused by the destination node, indexed by the key of the copy
   * operation.
   */
  const copyErrors = new Map<string, string>()
  /** Transient errors, by the same key. They matter only while the node has no copy at all. */
  const interruptions = new Map<string, string>()

  /**
   * The handovers that finished just before this pass, as "volume/source/receiver". Only these
   * allow a removal, because the receiver of an earlier one may have been damaged since.
   */
  const handovers = new Set<string>()
  const removable = (tx: ReadTx, volume: Volume, placement: BackupPlacement): BackupHolder[] =>
    replacedHolders(tx, volume, placement).filter(({ nodeId }) =>
      chosenFor(volume, placement).some(id => handovers.has(`${volume.id}/${nodeId}/${id}`)),
    )

  const isUsed = (): boolean => store.view(tx => tx.list('cluster')[0]?.hasBackupsOnNodes === true)

  const plan = async (writer: LoopWriter): Promise<OperationPlan<CopiedBackups>> => {
    if (!isUsed()) {
      if (!store.view(tx => tx.list('volume').some(isHeldByNodes))) return { operations: [] }
      await writer.one({ kind: 'cluster', id: store.view(tx => tx.cluster().id) }, tx =>
        tx.update('cluster', { ...tx.cluster(), hasBackupsOnNodes: true }),
      )
    }
    await updateRecords(writer).finally(() => handovers.clear())
    const all = store.view(placements)
    const copies = all.flatMap(placement =>
      [...new Set(placement.volumes.flatMap(volume => chosenFor(volume, placement)))].flatMap(
        nodeId => store.view(tx => wantedCopy(tx, placement, nodeId)) ?? [],
      ),
    )
    for (const errors of [copyErrors, interruptions])
      for (const key of errors.keys())
        if (!copies.some(copy => copy.key === key)) errors.delete(key)
    return { operations: [...copies, ...sweeps.due()], dueMs: clock.now() + RETRY_MS }
  }

  const updateRecords = async (writer: LoopWriter): Promise<void> => {
    const ownPlacement = (tx: ReadTx, volume: Volume): BackupPlacement | undefined =>
      isHeldByNodes(volume) ? placementOf(tx, volume) : undefined
    const outdated = store.view(tx =>
      tx
        .list('volume')
        .filter(volume => !equal(updated(tx, volume, ownPlacement(tx, volume)), volume.backup)),
    )
    for (const { id } of outdated) {
      const replaced = await writer.one({ kind: 'volume', id }, tx => {
        const volume = tx.get('volume', id)
        if (!volume) return []
        const placement = ownPlacement(tx, volume)
        updateBackup(tx, id, backup => updated(tx, volume, placement) ?? backup)
        return placement ? removable(tx, volume, placement) : []
      })
      for (const { nodeId } of replaced ?? []) sweeps.removeReplaced(nodeId, id)
    }
  }

  const updated = (
    tx: ReadTx,
    volume: Volume,
    placement?: BackupPlacement,
  ): VolumeBackup | null => {
    const { backup } = volume
    if (!backup) return null
    if (!placement) return withoutHolders(backup)
    const replaced = replacedHolders(tx, volume, placement)
    const exists = ({ nodeId }: { readonly nodeId: string }): boolean =>
      tx.get('node', nodeId) !== undefined
    const removed = removable(tx, volume, placement)
    const holders = backup.holders
      .filter(holder => exists(holder) && !removed.includes(holder))
      // Repeat a handover that is no longer recent.
      .map(holder => (replaced.includes(holder) ? { ...holder, copiedTo: [] } : holder))
    const shortage = copyShortage(tx, volume, placement, nodeId => {
      const key = copyKey(placement, nodeId)
      const isHolder = backup.holders.some(each => each.nodeId === nodeId)
      return copyErrors.get(key) ?? (isHolder ? undefined : interruptions.get(key))
    })
    const copiesError = shortage?.text ?? ''
    const { copyingSinceMs = clock.now(), ...rest } = backup
    const copying = shortage?.isCopying && { copyingSinceMs }
    const holderFailures = backup.holderFailures.filter(
      each => exists(each) && (copiesError !== '' || clock.now() < each.atMs + FAILURE_MS),
    )
    const isDue =
      needsBackup(tx, volume, placement) &&
      !awaitsFirstData(tx, volume, clock.now(), awaitsStackData)
    const run = isDue && { runId: newId(random), askedAtMs: clock.now() }
    const damage = backup.damage.filter(each => each.nodeId === '' || exists(each))
    return { ...rest, ...copying, holders, damage, copiesError, holderFailures, ...run }
  }

  const wantedCopy = (
    tx: ReadTx,
    placement: BackupPlacement,
    nodeId: string,
  ): LeaderOperation<CopiedBackups> | undefined => {
    const key = copyKey(placement, nodeId)
    const volumes = placement.volumes.filter(each => chosenFor(each, placement).includes(nodeId))
    // The running backup writes directly to this node, so no copy is needed.
    if (nodeId === firstHolder(tx, placement) && volumes.some(({ backup }) => backup?.runId !== ''))
      return undefined
    // Pruning rewrites the files that a copy would read.
    if (volumes.some(({ backup }) => isPruning(backup))) return runner.active(key)
    const newer = missingOn(tx, volumes, nodeId)
    const missing = newer.length > 0 ? newer : historyMissingOn(tx, placement, nodeId)
    const hasFailed = volumes
      .flatMap(({ backup }) => backup?.holderFailures ?? [])
      .some(each => each.nodeId === nodeId && clock.now() < each.atMs + RETRY_MS)
    const [first] = missing
    if (!first || hasFailed || !isAgentUp(tx.get('node', nodeId))) return runner.active(key)
    return {
      key,
      subject: { kind: 'volume', id: first.volume.id },
      run: context => copyBackups(deps, missing, nodeId, context),
      retryInMs(error) {
        log.warn('failed to copy backups', { node: nodeId, error: error.message })
        if (isHolderFailure(error)) return undefined
        if (isTransient(error)) {
          interruptions.set(key, interruptions.get(key) ?? error.message)
          return TRANSIENT_RETRY_MS
        }
        for (const { volume, source } of missing)
          for (const id of [source.holderId, nodeId]) sweeps.suspect(id, volume.id)
        copyErrors.set(
          key,
          `${newer.length > 0 ? '' : 'earlier backups are missing: '}${error.message}`,
        )
        return RETRY_MS
      },
      store(writing, outcome) {
        copyErrors.delete(key)
        if ('result' in outcome) recordCopies(writing, outcome.result)
        else recordFailure(writing, volumes, nodeId, outcome.error, clock.now())
        return true
      },
      stored(outcome) {
        for (const [id, { from, isHandover }] of 'result' in outcome ? outcome.result : [])
          if (isHandover) handovers.add(`${id}/${from?.nodeId}/${nodeId}`)
      },
    }
  }

  const runner: OperationRunner<CopiedBackups> = new OperationRunner(deps, {
    name: 'backup-holders',
    resource: 'backup_copies',
    notice(change) {
      const restore = failedRestore(change)
      if (restore?.holderId) sweeps.suspect(restore.holderId, restore.volumeId)
      return restore !== null || (isRelevant(change) && (change.kind === 'volume' || isUsed()))
    },
    plan,
    stopped() {
      sweeps.reset()
      copyErrors.clear()
      interruptions.clear()
    },
  })
  return runner
}

function failedRestore(change: StoreChange): VolumeRestore | null {
  if (change.kind !== 'volume' || !change.before?.move || change.before.move.error) return null
  return (change.after?.move ?? change.after?.lastMove)?.error ? change.before.move.restore : null
}

function isRelevant(change: StoreChange): boolean {
  if (change.kind === 'volume') return Boolean(change.before?.backup ?? change.after?.backup)
  if (change.kind !== 'node') return false
  const { before, after } = change
  return (
    before?.status?.state !== after?.status?.state ||
    before?.spec?.availability !== after?.spec?.availability
  )
}

/**
 * Backup copies that are stored on nodes are still needed until the new backup destination has a
 * newer backup.
 */
function withoutHolders(backup: VolumeBackup): VolumeBackup {
  const holders = backup.holders.filter(({ capturedAtMs }) => capturedAtMs >= backup.capturedAtMs)
  return {
    ...backup,
    holders: holders.length > 0 ? backup.holders : [],
    copiesError: '',
    holderFailures: [],
  }
}

/**
 * Whether a volume with scheduled backups has lost all its backup copies, in which case it is
 * backed up immediately.
 */
function needsBackup(tx: ReadTx, volume: Volume, placement: BackupPlacement): boolean {
  const { backup, move } = volume
  if (!backup || backup.everyMs === 0 || backup.runId !== '' || backup.error !== '' || move)
    return false
  const [first] = placement.ranking
  return (
    first !== undefined &&
    !holderOn(volume, first) &&
    backupSources(tx, volume).length === 0 &&
    volume.copies.some(({ nodeId }) => isAgentUp(tx.get('node', nodeId)))
  )
}
