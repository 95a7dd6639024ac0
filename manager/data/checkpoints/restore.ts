// The records of a restore, which exchanges a checkpoint's copies with the current data.
// @see docs/design/checkpoints.md#rolling-back-with-data
import { make } from '../../../proto/codec.ts'
import {
  type Checkpoint,
  type CheckpointData,
  type CheckpointRestore,
  type Stack,
  v1,
} from '../../../proto/index.ts'
import { isSetAside } from '../../../services/data/checkpoint.ts'
import { dataIdOf } from '../volumes/identity.ts'
import { recordSetAside, removeSetAsideRecord } from '../volumes/restore/set-aside.ts'
import type { Tx } from '../../state/store/types.ts'
import { usedCopy } from './location.ts'
import type { DataCopies } from './orders.ts'
import { changeCheckpoints, updateCheckpoint } from './records.ts'
import { releaseVolumes } from './targets.ts'

export interface Restoring {
  readonly stack: Stack
  readonly checkpoint: Checkpoint
  readonly restore: CheckpointRestore
}

/** Pairs each target of a restore with the checkpoint's data that replaces it. */
export function withSourcesOf(
  checkpoint: Checkpoint,
  targets: readonly CheckpointData[],
): readonly DataCopies[] {
  const sources = checkpoint.data.map(usedCopy)
  return targets.map((target, index) => {
    const { copy = '', leftAt } = sources[index] ?? {}
    return { ...target, copy, aside: target.copy, ...(leftAt && { leftAt }) }
  })
}

export function updateRestore(
  tx: Tx,
  { stack, checkpoint, restore }: Restoring,
  change: Partial<CheckpointRestore>,
): void {
  updateCheckpoint(tx, stack.id, { ...checkpoint, restore: { ...restore, ...change } })
}

/** Ends a restore that has changed nothing. */
export function recordAbandoned(tx: Tx, restoring: Restoring, error: string): void {
  const { stack, checkpoint, restore } = restoring
  releaseVolumes(tx, restore.targets)
  // The volume inventory may have found them in the meantime.
  for (const { volume, nodeId } of restore.targets)
    for (const stored of tx.byName('volume', volume))
      removeSetAsideRecord(tx, stored, { nodeId, moveId: restore.setAsideId })
  updateCheckpoint(tx, stack.id, { ...checkpoint, restore: null, serviceId: '', error })
}

/** Replaces the checkpoint's record with one for the data that the nodes have set aside. */
export function recordExchanged(
  tx: Tx,
  { stack, checkpoint, restore }: Restoring,
  { nowMs, newId }: { readonly nowMs: number; readonly newId: () => string },
): Checkpoint {
  const { setAsideId, targets, startedAtMs, author, replacedRevision } = restore
  releaseVolumes(tx, targets, nowMs)
  const details = { atMs: nowMs, reason: 'replaced by a rollback' }
  for (const { volume, nodeId, scope } of targets)
    for (const stored of tx.byName('volume', volume)) {
      const own = { id: newId(), dataId: dataIdOf(stored), partial: Boolean(scope) }
      recordSetAside(tx, stored, { nodeId, moveId: setAsideId }, { ...details, ...own })
    }
  for (const { copy } of isSetAside(checkpoint) ? checkpoint.data.map(usedCopy) : [])
    for (const { id } of tx.byName('volume', copy)) tx.delete('volume', id)
  const setAside = make(v1.Checkpoint, {
    id: setAsideId,
    cause: v1.Checkpoint.Cause.SET_ASIDE,
    state: v1.Checkpoint.State.READY,
    revision: replacedRevision,
    requestedAtMs: startedAtMs,
    takenAtMs: nowMs,
    data: targets,
    replacedBy: checkpoint.id,
    author,
  })
  changeCheckpoints(tx, stack.id, all => [
    ...all.filter(({ id }) => id !== checkpoint.id),
    setAside,
  ])
  return setAside
}
