// Chooses and begins a rollback with data.
// @see docs/design/checkpoints.md#rolling-back-with-data
import { make } from '../../../../proto/codec.ts'
import {
  type Checkpoint,
  type CheckpointPlan,
  type CheckpointRestore,
  type RollBackStackRequest,
  type Stack,
  v1,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import {
  isSetAside,
  shortCheckpointId,
  takenCheckpoints,
} from '../../../../services/data/checkpoint.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { stackData } from '../../../data/checkpoints/coverage.ts'
import {
  changeCheckpoints,
  requireNoRollback,
  resolveCheckpoint,
  withNodeNames,
} from '../../../data/checkpoints/records.ts'
import { requireScopeSupport } from '../../../data/checkpoints/overlap.ts'
import { defaultCheckpoint } from '../../../data/checkpoints/retention.ts'
import { failed } from '../../../data/checkpoints/take.ts'
import { restoreObstacle, restoreTargets } from '../../../data/checkpoints/targets.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import { runningTasks } from '../effects/order.ts'
import { runningRevision } from '../history/as-found.ts'
import { stopServices } from '../lifecycle/stop.ts'
import { noCheckpoint, restoreWarning } from './choices.ts'

const { State } = v1.Checkpoint

/** Set-aside data never expires, so this bounds the size of a stack's record. */
export const SET_ASIDE_MAX = 16

type RollbackChoice = Pick<RollBackStackRequest, 'revision' | 'checkpointId'>

/** @throws StatusError NotFound if there is none, FailedPrecondition if it cannot be restored now */
export function chooseCheckpoint(tx: ReadTx, stack: Stack, choice: RollbackChoice): Checkpoint {
  const { revision, checkpointId } = choice
  const name = nameOf(stack)
  requireNoRollback(tx, name)
  const checkpoint = checkpointId
    ? resolveCheckpoint(stack, checkpointId)
    : revision
      ? takenCheckpoints(stack).findLast(each => each.revision === revision)
      : defaultCheckpoint(tx, stack)
  if (!checkpoint) throw noCheckpoint(tx, stack, revision)
  const obstacle =
    checkpoint.state === State.READY
      ? setAsideObstacle(stack, checkpoint) || restoreObstacle(tx, stack, checkpoint)
      : checkpoint.error || 'it is still being taken'
  requireScopeSupport(tx, restoreTargets(tx, stack, checkpoint, ''))
  if (obstacle === '') return checkpoint
  throw new StatusError(
    'FailedPrecondition',
    `cannot restore checkpoint ${shortCheckpointId(checkpoint.id)} of stack ${name}: ${obstacle}`,
  )
}

/** Returns '' if the stack can set aside more data. @param checkpoint the one that this uses up */
export function setAsideObstacle(stack: Stack, checkpoint?: Checkpoint): string {
  const others = stack.checkpoints.filter(each => isSetAside(each) && each !== checkpoint)
  return others.length < SET_ASIDE_MAX
    ? ''
    : `the data of ${others.length} earlier rollbacks or restores is still set aside; remove some with: skein stack checkpoint --remove ID ${shellQuote(nameOf(stack))}`
}

export function restorePlan(
  tx: ReadTx,
  stack: Stack,
  checkpoint: Checkpoint,
  choice: RollbackChoice,
): CheckpointPlan {
  const { id, takenAtMs } = checkpoint
  const data = restoreTargets(tx, stack, checkpoint, '').filter(
    ({ scope }) => scope?.only.length !== 0,
  )
  const exclude = stack.checkpointSettings?.exclude ?? []
  const now = stackData(tx, nameOf(stack), { exclude })
  const restored = new Set(data.map(({ name }) => name))
  const added = new Set(now.covered.map(({ name }) => name))
  const uncovered = [
    ...now.uncovered,
    ...[...added].map(name => ({ name, reason: v1.UncoveredData.Reason.ADDED_LATER })),
  ]
  const newest = takenCheckpoints(stack).at(-1)
  const isDefault = !choice.checkpointId && !choice.revision
  const revision = choice.revision || checkpoint.revision
  const warning = restoreWarning(tx, stack, checkpoint, revision)
  return make(v1.CheckpointPlan, {
    action: v1.CheckpointPlan.Action.RESTORE,
    covered: withNodeNames(
      tx,
      data.map(each => ({ ...each, copy: '' })),
    ),
    uncovered: uncovered.filter(({ name }) => !restored.has(name)),
    checkpointId: id,
    takenAtMs,
    revision,
    ...(warning && { warning }),
    stopsTasks: servicesOf(tx, nameOf(stack)).some(each => runningTasks(tx, each).length > 0),
    newerCheckpointId: isDefault && newest && newest.id !== id ? newest.id : '',
  })
}

/** Stops the stack and stores the rollback, which then runs as a data operation. */
export function beginRollback(
  tx: Tx,
  stack: Stack,
  checkpoint: Checkpoint,
  request: Omit<
    CheckpointRestore,
    'phase' | 'targets' | 'replacedRevision' | 'wasStopped' | 'problem'
  >,
): void {
  const restore = make(v1.CheckpointRestore, {
    ...request,
    targets: restoreTargets(tx, stack, checkpoint, request.setAsideId),
    replacedRevision: runningRevision(tx, stack),
    wasStopped: servicesOf(tx, nameOf(stack)).some(({ stopped }) => stopped),
  })
  stopServices(tx, nameOf(stack))
  changeCheckpoints(tx, stack.id, all =>
    all.map(each => {
      if (each.id === checkpoint.id) return { ...each, restore, error: '' }
      return each.state === State.TAKING ? failed(each, 'the stack was rolled back') : each
    }),
  )
}
