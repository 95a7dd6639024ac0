// Describes the checkpoints that a rollback restores only if the user specifies them.
import type { Checkpoint, Stack } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import {
  isSetAside,
  shortCheckpointId,
  takenCheckpoints,
} from '../../../../services/data/checkpoint.ts'
import { DEPLOY_STATES } from '../../../../services/release/deploy-outcome.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { hasSucceeded, revisionOf } from '../../../data/checkpoints/retention.ts'

/** @param revision the value of `--to`, or 0 */
export function noCheckpoint(tx: ReadTx, stack: Stack, revision: number): StatusError {
  const name = shellQuote(nameOf(stack))
  const wanted = revision ? `stack revision ${revision}` : 'a revision that succeeded'
  const setAside = stack.checkpoints.filter(isSetAside)
  const others = [...takenCheckpoints(stack), ...setAside]
    .toSorted((a, b) => b.takenAtMs - a.takenAtMs)
    .map(each => `${shortCheckpointId(each.id)} (${choiceText(tx, stack, each)})`)
  const advice =
    others.length > 0
      ? `it has only ${others.join(', ')}; to restore one anyway, run: skein stack rollback --checkpoint ID ${name}`
      : `to roll back only the code, run: skein stack rollback ${name}`
  return new StatusError(
    'NotFound',
    `stack ${nameOf(stack)} has no checkpoint of ${wanted}; ${advice}`,
  )
}

function choiceText(tx: ReadTx, stack: Stack, checkpoint: Checkpoint): string {
  const { revision, afterFailure } = checkpoint
  const remark = isSetAside(checkpoint)
    ? 'set aside by a rollback'
    : unsuccessfulState(tx, stack, revision) || (afterFailure && 'after a failed update')
  return `stack revision ${revision}${remark ? `, ${remark}` : ''}`
}

/**
 * Returns why the checkpoint or the revision may not work, or ''. Set-aside data is expected to be
 * that of a failed release.
 * @param revision the revision that the rollback deploys
 */
export function restoreWarning(
  tx: ReadTx,
  stack: Stack,
  checkpoint: Checkpoint,
  revision: number,
): string {
  const failure = (number: number): string => {
    const state = unsuccessfulState(tx, stack, number)
    return state && `stack revision ${number} did not succeed (${state})`
  }
  const ofData = failure(checkpoint.revision) || (checkpoint.afterFailure && 'an update had failed')
  if (ofData && !isSetAside(checkpoint))
    return `${ofData}, and this checkpoint was taken afterwards, so its data may be damaged`
  return revision === checkpoint.revision ? '' : failure(revision)
}

function unsuccessfulState(tx: ReadTx, stack: Stack, revision: number): string {
  const stored = revisionOf(tx, stack, { revision })
  return stored?.outcome && !hasSucceeded(stored) ? DEPLOY_STATES[stored.outcome.state] : ''
}
