// Finds the checkpoint that undoes a failed release, for status, `why` and alerts.
import {
  type Checkpoint,
  DeployState,
  type Revision,
  type Service,
  type Stack,
} from '../../../proto/index.ts'
import { takenCheckpoints } from '../../../services/data/checkpoint.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { dataRollbackCommand } from '../../../services/release/rollback-command.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { revisionsOf, stackOf } from '../../revisions/stacks.ts'
import { defaultCheckpoint, hasSucceeded, isGood } from './retention.ts'
import { hasFailedRevision } from '../../../services/release/working-revision.ts'
import { dataFinding } from '../../../services/status/updates.ts'

/**
 * Returns the checkpoint from before the release that has not succeeded, if the service is part of
 * that. After several such releases, it is the one from before the first.
 */
export function checkpointBeforeFailure(tx: ReadTx, service: Service): Checkpoint | undefined {
  const [stack] = tx.byName('stack', stackOf(service) ?? '')
  if (!stack || stack.checkpoints.length === 0) return undefined
  const revisions = revisionsOf(tx, stack.id)
  const isAffected = ({ outcome, meta }: Revision): boolean =>
    // A later update of the service has nothing to do with a deploy whose spec worked.
    (service.watch?.workingVersion ?? 0) < (meta?.specVersion ?? 0) &&
    (outcome?.services.some(({ name }) => name === nameOf(service)) ?? false)
  // A deploy that only resumes a failed update may count as a success before its task fails again.
  const hasWorked = (each: Revision): boolean =>
    hasSucceeded(each) && !(hasFailedRevision(service) && isAffected(each))
  const isSettled = (each: Revision): boolean => hasWorked(each) || !!each.restoredCheckpointId
  const failed = revisions.slice(revisions.findLastIndex(isSettled) + 1)
  if (!failed.some(isAffected)) return undefined
  return failed.map(each => checkpointBefore(tx, stack, each)).findLast(Boolean)
}

/** Whether the service's release has failed, and is not just in progress. */
export function hasFailedRelease(
  tx: ReadTx,
  stack: Stack,
  service: Service,
  nowMs: number,
): boolean {
  const tasks = tx.tasksOfService(service.id)
  if (hasFailedRevision(service) || dataFinding(service, tasks, id => tx.get('node', id), nowMs))
    return true
  return revisionsOf(tx, stack.id).at(-1)?.outcome?.state === DeployState.DEPLOY_FAILED
}

/** Returns the checkpoint of the revision's deploy, if it has data that worked. */
function checkpointBefore(tx: ReadTx, stack: Stack, revision: Revision): Checkpoint | undefined {
  return takenCheckpoints(stack).find(
    each => each.id === revision.checkpointId && isGood(tx, stack, each),
  )
}

/** Returns the command that undoes the service's failed release with its data, or ''. */
export function serviceUndoCommand(tx: ReadTx, service: Service): string {
  return commandFor(tx, tx.byName('stack', stackOf(service) ?? '')[0], () =>
    checkpointBeforeFailure(tx, service),
  )
}

/** Returns the command that restores the code and data from before a stack's revision, or ''. */
export function revisionUndoCommand(tx: ReadTx, revision: Revision): string {
  return commandFor(tx, tx.get('stack', revision.stackId), stack =>
    checkpointBefore(tx, stack, revision),
  )
}

function commandFor(
  tx: ReadTx,
  stack: Stack | undefined,
  find: (stack: Stack) => Checkpoint | undefined,
): string {
  const checkpoint = stack && find(stack)
  if (!checkpoint) return ''
  return dataRollbackCommand(nameOf(stack), checkpoint.id, defaultCheckpoint(tx, stack)?.id)
}
