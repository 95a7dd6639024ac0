import { type Task, v1, type Volume, type VolumeMove, type Wait } from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { withMoveCommitted, withMoveAborted } from './end.ts'
import type { MoveStep } from './step.ts'
import { releaseDirectory } from '../directories/release.ts'
import { needsFinalCheck } from './containers.ts'
import type { NodeLoopDeps } from '../node-orders.ts'
import { expectsTasks } from '../restore/healthy-timer.ts'
import type { RecreateContainer } from '../restore/restorer.ts'
import {
  endSuccessors,
  requestSuccessors,
  requireSuccessors,
  startSuccessors,
} from './successors.ts'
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
  if (step.do !== 'commit' && step.do !== 'give up') return undefined
  const committed = (each: Volume): Volume =>
    withMoveCommitted(each, nowMs, expectsTasks(tx, each, move.toNodeId))
  if (step.do === 'commit') {
    startSuccessors(tx, volume.move)
    rehomeKeptSlot(tx, volume)
    for (const other of movingWith(tx, volume.move)) {
      if (other.move) startSuccessors(tx, other.move)
      rehomeKeptSlot(tx, other)
      tx.update('volume', committed(other))
      releaseDirectory(tx, other.id, nowMs)
    }
  } else endSuccessors(tx, volume, step.error, nowMs)
  const after =
    step.do === 'commit' ? committed(volume) : withMoveAborted(volume, step.error, nowMs)
  tx.update('volume', after)
  if (step.do === 'commit') releaseDirectory(tx, id, nowMs)
  return after.move ? undefined : after.lastMove
}

/** Returns the tasks that a move has to stop, including those of the volumes that move with it. */
export function stoppedBy(tx: ReadTx, volume: Volume, move: VolumeMove): readonly Task[] {
  return tasksUsingAny(tx, [volume, ...movingWith(tx, move)].map(nameOf), move.fromNodeId)
}
