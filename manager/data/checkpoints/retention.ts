// Decides which checkpoint a rollback restores by default, and which ones expire.
// @see docs/design/checkpoints.md#retention
import {
  type Checkpoint,
  type CheckpointData,
  DeployState,
  type Revision,
  type Stack,
  v1,
} from '../../../proto/index.ts'
import { isSetAside, KEEP_DEFAULT, takenCheckpoints } from '../../../services/data/checkpoint.ts'
import { findMark } from '../volumes/marks.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { revisionId } from '../../revisions/history.ts'
import { revisionsOf } from '../../revisions/stacks.ts'

const { State } = v1.Checkpoint

/** How long disk pressure spares the default checkpoint, because a bad release may be the cause. */
export const SPARED_MS: number = 24 * 3_600_000

/** Returns the newest checkpoint that was taken after a release had worked. */
export function defaultCheckpoint(tx: ReadTx, stack: Stack): Checkpoint | undefined {
  return takenCheckpoints(stack).findLast(each => isGood(tx, stack, each))
}

/**
 * Returns the checkpoints whose records are to be deleted now.
 * @param heldNodes see CopySpace
 */
export function expiredCheckpoints(
  tx: ReadTx,
  stack: Stack,
  nowMs: number,
  heldNodes: ReadonlySet<string> = new Set(),
): readonly Checkpoint[] {
  const needsSpace = ({ nodeId }: CheckpointData): boolean =>
    Boolean(tx.get('node', nodeId)?.description?.diskPressure) &&
    (Boolean(stack.clone) || !heldNodes.has(nodeId))
  const own = stack.checkpoints.filter(each => !each.restore)
  const taken = takenCheckpoints(stack)
  const taking = own.filter(({ state }) => state === State.TAKING)
  const room = (stack.checkpointSettings?.keep || KEEP_DEFAULT) - taking.length
  const isRelease = (each: Checkpoint): boolean => !isPlainRollback(revisionOf(tx, stack, each))
  // Without a good checkpoint, the newest one is the only way back, so it is protected instead.
  const preferred = defaultCheckpoint(tx, stack) ?? taken.at(-1)
  const kept = new Set([
    ...taken.slice(Math.max(0, taken.length - room)),
    preferred,
    taken.findLast(each => isGood(tx, stack, each) && isRelease(each)),
  ])
  const isSpared = (each: Checkpoint): boolean =>
    each === preferred &&
    (nowMs < each.takenAtMs + SPARED_MS || !hasSucceeded(revisionsOf(tx, stack.id).at(-1)))
  return own.filter(each => {
    if (isSetAside(each))
      return each.data.every(({ copy, leftAt }) => !leftAt && !tx.byName('volume', copy)[0])
    // Its client has to be able to read the error, even if another request has superseded it.
    if (each.state === State.FAILED) return own.slice(0, -2).includes(each)
    if (each.state !== State.READY || hasMissingData(tx, each)) return false
    return !kept.has(each) || (each.data.some(needsSpace) && !isSpared(each))
  })
}

/** If live data has vanished, the checkpoint may be its only copy. */
function hasMissingData(tx: ReadTx, { data }: Checkpoint): boolean {
  return data.some(
    ({ volume, nodeId }) => findMark(tx.byName('volume', volume)[0], nodeId)?.missing,
  )
}

/** Revisions that record a stack as it was found have no outcome. */
export function hasSucceeded(revision: Revision | undefined): boolean {
  return !revision?.outcome || revision.outcome.state === DeployState.DEPLOY_SUCCEEDED
}

/** Whether the checkpoint was taken while the stack's release worked. */
export function isGood(tx: ReadTx, stack: Stack, checkpoint: Checkpoint): boolean {
  return !checkpoint.afterFailure && hasSucceeded(revisionOf(tx, stack, checkpoint))
}

function isPlainRollback(revision: Revision | undefined): boolean {
  return revision?.outcome?.rollback === true && !revision.restoredCheckpointId
}

export function revisionOf(
  tx: ReadTx,
  stack: Stack,
  { revision }: Pick<Checkpoint, 'revision'>,
): Revision | undefined {
  return tx.get('revision', revisionId(stack.id, revision))
}
