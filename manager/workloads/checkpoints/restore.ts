// Restores a checkpoint by exchanging its copies with the current data.
// @see docs/design/checkpoints.md#rolling-back-with-data
import { make } from '../../../proto/codec.ts'
import {
  type Checkpoint,
  type CheckpointData,
  type CheckpointRestore,
  type Stack,
  type Task,
  v1,
} from '../../../proto/index.ts'
import { isSetAside } from '../../../services/model/checkpoint.ts'
import { isLostNode } from '../../../services/model/node.ts'
import { nameOf, nodeNameOf } from '../../../services/model/object-names.ts'
import { holdsResources, isRunnable, taskName } from '../../../services/model/task.ts'
import { dataIdOf } from '../../data/volumes/identity.ts'
import { recordSetAside, removeSetAsideRecord } from '../../data/volumes/restore/set-aside.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { usedCopy } from './location.ts'
import { type DataCopies, nodesObstacle } from './orders.ts'
import { changeCheckpoints, updateCheckpoint } from './records.ts'
import { areHeld, dataObstacle, isOfStack, releaseVolumes } from './targets.ts'

const { Phase } = v1.CheckpointRestore

export interface Restoring {
  readonly stack: Stack
  readonly checkpoint: Checkpoint
  readonly restore: CheckpointRestore
}

export type CheckpointRestoreStep =
  | { readonly do: 'hold' | 'begin exchange' | 'commit' }
  | { readonly do: 'wait'; readonly problem: string }
  /** Sends the phase's order to the nodes. */
  | { readonly do: 'order'; readonly nodeIds: readonly string[] }
  | { readonly do: 'revert' | 'abandon'; readonly problem: string }

/** @param finished the nodes that have confirmed the current phase to this leader */
export function nextRestoreStep(
  tx: ReadTx,
  restoring: Restoring,
  finished: ReadonlySet<string>,
): CheckpointRestoreStep {
  const { stack, checkpoint, restore } = restoring
  if (restore.phase === Phase.STOPPING) {
    const lost = restore.targets.filter(({ nodeId }) => isLostNode(tx.get('node', nodeId)))
    const problem = dataObstacle(tx, stack, checkpoint) || nodesObstacle(tx, lost)
    if (problem !== '') return { do: 'abandon', problem }
    if (!areHeld(tx, restore.targets)) return { do: 'hold' }
    // Nodes are briefly unavailable after a change of leader, or while their daemon restarts.
    const absence = nodesObstacle(tx, restore.targets)
    if (absence !== '') return { do: 'wait', problem: absence }
    const task = runningTask(tx, restoring)
    return task ? { do: 'wait', problem: stopProblem(tx, task) } : { do: 'begin exchange' }
  }
  const all = [...new Set(restore.targets.map(({ nodeId }) => nodeId))]
  const present = all.filter(id => tx.get('node', id))
  if (restore.phase === Phase.EXCHANGING && present.length < all.length)
    return { do: 'revert', problem: 'a node that had some of the data was removed' }
  const nodeIds = present.filter(id => !finished.has(id))
  if (nodeIds.length > 0) return { do: 'order', nodeIds }
  return restore.phase === Phase.EXCHANGING
    ? { do: 'commit' }
    : { do: 'abandon', problem: checkpoint.error }
}

/**
 * A task on a lost node may still be running, and may reach the restored database. But waiting for
 * it would keep the site down for as long as any node is, although that node has none of the data.
 */
function runningTask(tx: ReadTx, { stack, checkpoint }: Restoring): Task | undefined {
  const { serviceId } = checkpoint
  const tasks = serviceId ? tx.tasksOfService(serviceId) : tx.list('task')
  return tasks.find(
    task =>
      isOfStack(task, nameOf(stack)) &&
      !task.oneOffSource &&
      (isRunnable(task) || holdsResources(task)) &&
      !(task.nodeId !== '' && isLostNode(tx.get('node', task.nodeId))),
  )
}

function stopProblem(tx: ReadTx, task: Task): string {
  const where = task.nodeId && ` on node ${nodeNameOf(tx, task.nodeId)}`
  return `waiting for ${taskName(task)}${where} to stop`
}

export function exchangedData({ checkpoint, restore }: Restoring): readonly DataCopies[] {
  return withSourcesOf(checkpoint, restore.targets)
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

/** Makes the nodes undo whatever they have exchanged. */
export function beginRevert(tx: Tx, restoring: Restoring, error: string): void {
  const checkpoint = { ...restoring.checkpoint, error }
  updateRestore(tx, { ...restoring, checkpoint }, { phase: Phase.REVERTING, problem: '' })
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
