import { type Task, v1, type Volume, type VolumeMove, type Wait } from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { withMoveCommitted } from './end.ts'
import { cancelMove } from './request.ts'
import type { MoveStep } from './step.ts'
import { releaseDirectory } from '../directories/release.ts'
import { needsFinalCheck } from './containers.ts'
import type { NodeLoopDeps } from '../node-orders.ts'
import type { RecreateContainer } from '../restore/restorer.ts'
import { requestSuccessors, requireSuccessors, startSuccessors } from './successors.ts'
import { stopForMove } from '../stop-tasks.ts'
import { movingWith } from '../together.ts'
import { tasksUsingAny } from '../users.ts'
import { rehomeKeptSlot } from '../anonymous.ts'
import { isDrainMove, hasRunningDependent } from './drain-order.ts'
import { storedWaitText } from '../../../../services/model/wait.ts'

interface StepContext extends Pick<NodeLoopDeps, 'random'> {
  readonly nowMs: number
  readonly remake: RecreateContainer
}

/** Writes a step to the store. Returns the move's result, or undefined if it is still in progress. */
export function writeMoveStep(
  tx: Tx,
  id: string,
  step: MoveStep,
  { nowMs, random, remake }: StepContext,
): Volume['lastMove'] | undefined {
  const volume = tx.get('volume', id)
  if (!volume?.move) return undefined
  const { move } = volume
  const together = [volume, ...movingWith(tx, move)]
  const stopUsers = (): Wait | undefined =>
    stopForMove(tx, together, move, {
      nowMs,
      stopsLater: task =>
        needsFinalCheck(task, move) ||
        (isDrainMove(tx, volume) && hasRunningDependent(tx, task, stoppedBy(tx, volume, move))),
      remake: (container, task) => remake(tx, container, task, newId(random), nowMs),
    })
  if (step.do === 'report') {
    const { wait: _, ...rest } = volume.move
    const wait = { groupWait: storedWaitText(step.wait), ...(step.wait && { wait: step.wait }) }
    tx.update('volume', { ...volume, move: { ...rest, ...wait } })
  }
  if (step.do === 'settle' && !stopUsers()) {
    requireSuccessors(tx, together)
    const phase = v1.VolumeMove.Phase.SETTLING
    // The tasks of all these volumes are stopping, so all of them settle.
    for (const each of together.flatMap(({ id }) => tx.get('volume', id) ?? []))
      if (each.move && each.move.phase !== phase)
        tx.update('volume', { ...each, move: { ...each.move, phase, settlingAtMs: nowMs } })
  }
  if (step.do === 'stop') stopUsers()
  if (step.do === 'prepare') {
    const reason = `volume ${nameOf(volume)} is moving to that node`
    requestSuccessors(tx, volume.move, step.tasks, { reason, nowMs })
  }
  if (step.do === 'give up') {
    const after = cancelMove(tx, volume, nowMs, step.error)
    return after.move ? undefined : after.lastMove
  }
  if (step.do !== 'commit') return undefined
  for (const each of together) {
    if (each.move) startSuccessors(tx, each.move)
    rehomeKeptSlot(tx, each)
  }
  for (const each of together) {
    tx.update('volume', withMoveCommitted(each, nowMs))
    releaseDirectory(tx, each.id, nowMs)
  }
  return tx.get('volume', id)?.lastMove
}

/** Returns the tasks that a move has to stop, including those of the volumes that move with it. */
export function stoppedBy(tx: ReadTx, volume: Volume, move: VolumeMove): readonly Task[] {
  return tasksUsingAny(tx, [volume, ...movingWith(tx, move)].map(nameOf), move.fromNodeId)
}
