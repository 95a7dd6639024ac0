// Reads and changes the checkpoints that a stack lists.
import type { Checkpoint, CheckpointData, Stack } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { checkpointInRollback } from '../../../services/data/checkpoint.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { revisionsOf } from '../../revisions/stacks.ts'

export interface StoredCheckpoint {
  readonly stack: Stack
  readonly checkpoint: Checkpoint
}

export function findCheckpoint(
  tx: ReadTx,
  stackId: string,
  id: string,
): StoredCheckpoint | undefined {
  const stack = tx.get('stack', stackId)
  const checkpoint = stack?.checkpoints.find(each => each.id === id)
  return stack && checkpoint && { stack, checkpoint }
}

/** @throws StatusError NotFound unless exactly one of the stack's checkpoints has this ID prefix */
export function resolveCheckpoint(stack: Stack, prefix: string): Checkpoint {
  const [found, other] = stack.checkpoints.filter(
    each => prefix !== '' && each.id.startsWith(prefix),
  )
  if (found && !other) return found
  const problem = found ? `several checkpoints that begin with` : 'no checkpoint'
  throw new StatusError(
    'NotFound',
    `stack ${nameOf(stack)} has ${problem} ${prefix}; to list them, run: skein stack checkpoints ${shellQuote(nameOf(stack))}`,
  )
}

export function changeCheckpoints(
  tx: Tx,
  stackId: string,
  change: (checkpoints: readonly Checkpoint[]) => readonly Checkpoint[],
): void {
  const stack = tx.get('stack', stackId)
  if (stack) tx.update('stack', { ...stack, checkpoints: change(stack.checkpoints) })
}

export function updateCheckpoint(tx: Tx, stackId: string, next: Checkpoint): void {
  changeCheckpoints(tx, stackId, all => all.map(each => (each.id === next.id ? next : each)))
}

export function deleteCheckpoint(tx: Tx, stackId: string, id: string): void {
  changeCheckpoints(tx, stackId, all => all.filter(each => each.id !== id))
}

export function newestRevision(tx: ReadTx, stack: Stack): number {
  return revisionsOf(tx, stack.id).at(-1)?.number ?? 0
}

export function withNodeNames(
  tx: ReadTx,
  data: readonly CheckpointData[],
): readonly CheckpointData[] {
  return data.map(each => ({ ...each, nodeName: nodeNameOf(tx, each.nodeId) }))
}

/** @throws StatusError FailedPrecondition while the stack is being rolled back with its data */
export function requireNoRollback(tx: ReadTx, name: string): void {
  const restore = checkpointInRollback(tx.byName('stack', name)[0])?.restore
  if (!restore) return
  const problem = restore.problem && ` (${restore.problem})`
  throw new StatusError(
    'FailedPrecondition',
    `stack ${name} is being rolled back with its data${problem}; wait for that, or run: skein stack rollback --cancel ${shellQuote(name)}`,
  )
}

/** @throws StatusError FailedPrecondition while a restore moves data into or out of the volume */
export function requireNotRestoring(tx: ReadTx, volume: string): void {
  const isUsed = ({ data, restore }: Checkpoint): boolean =>
    restore !== null &&
    [...data, ...restore.targets].some(each => each.volume === volume || each.copy === volume)
  if (tx.list('stack').some(({ checkpoints }) => checkpoints.some(isUsed)))
    throw new StatusError('FailedPrecondition', `volume ${volume} is being used by a rollback`)
}
