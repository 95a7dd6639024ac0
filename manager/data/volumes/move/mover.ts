import {
  NodeState,
  type Task,
  v1,
  type Volume,
  type VolumeMove,
  type Node,
  type Wait,
} from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import type { LeaderLoop } from '../../../loops/loop.ts'
import type { LoopWriter } from '../../../loops/writer.ts'
import { incrementCounter } from '../../../metrics/instruments.ts'
import {
  type LeaderOperation,
  type OperationPlan,
  OperationRunner,
} from '../../../loops/operations.ts'
import type { StoreChange, ReadTx, Tx } from '../../../state/store/types.ts'
import { withMoveCommitted, withMoveAborted } from './end.ts'
import {
  isCopied,
  isFresh,
  type VolumeMoveState,
  type MoveStep,
  nextMoveStep,
  INITIAL_PROGRESS,
} from './step.ts'
import { releaseDirectory } from '../directories/release.ts'
import { finalCheckOperation, needsFinalCheck, restartOperations } from './containers.ts'
import { copyOperation, type MoveJob } from './copy.ts'
import type { NodeLoopDeps } from '../node-orders.ts'
import { hasWrongDataOn, isRestoreInPlace } from '../restore/state.ts'
import { type RecordReplaced, type RecreateContainer, Restorer } from '../restore/restorer.ts'
import {
  endSuccessors,
  requestSuccessors,
  requireSuccessors,
  startSuccessors,
  successorsOf,
} from './successors.ts'
import { stopForMove } from '../stop-tasks.ts'
import { type CompanionVolumes, companionsOf, movingWith } from '../together.ts'
import { tasksUsing, tasksUsingAny } from '../users.ts'
import { groupObstacle } from '../../../gate/group.ts'
import { completeMove, omittedVolumes } from './members.ts'
import { rehomeKeptSlot } from '../anonymous.ts'
import { dependentWait } from '../../../gate/dependents.ts'
import { isDrainMove, hasRunningDependent, withLeavingServices } from './drain-order.ts'
import { storedWaitText, waitToStore } from '../../../../services/model/wait.ts'

const RECHECK_MS = 2_000

/** Executes the moves and restores that are recorded on volumes. A new leader resumes them. */
export function volumeMover(
  deps: NodeLoopDeps,
  remake: RecreateContainer,
  recordReplaced: RecordReplaced,
): LeaderLoop {
  const { store, clock, random, registry, log } = deps
  const restorer = new Restorer(deps, remake, recordReplaced)
  /** Volume move jobs, keyed by move ID. */
  const jobs = new Map<string, MoveJob>()

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'volume') return Boolean(change.before?.move ?? change.after?.move)
    if (change.kind === 'container') return change.after?.stoppedForMove === true
    return (jobs.size > 0 || restorer.isBusy) && (change.kind === 'task' || change.kind === 'node')
  }

  const plan = async (writer: LoopWriter): Promise<OperationPlan<void>> => {
    const moving = store.view(tx => tx.list('volume').filter(({ move }) => move !== null))
    const present = new Set(moving.map(({ move }) => move?.id))
    for (const id of jobs.keys()) if (!present.has(id)) jobs.delete(id)
    const operations: LeaderOperation<void>[] = [...(await restorer.plan(writer, moving))]
    for (const volume of moving) {
      const { id, move } = volume
      if (!move || isRestoreInPlace(move)) continue
      if (store.view(tx => omittedVolumes(tx, volume).length > 0)) {
        const added = newId(random)
        await writer.one({ kind: 'volume', id }, tx => completeMove(tx, id, added, clock.now()))
      }
      const job = jobs.get(move.id) ?? { progress: INITIAL_PROGRESS }
      jobs.set(move.id, job)
      // A request to a lost node's engine may remain open for minutes.
      const source = store.view(tx => tx.get('node', move.fromNodeId))
      const isLost = !move.restore && source?.status?.state === NodeState.DOWN
      const running = isLost ? undefined : runner.active(move.id)
      const step = running ? undefined : store.view(tx => stepOf(tx, id, job))
      if (running) operations.push(running)
      else if (step?.do === 'copy')
        operations.push(copyOperation(deps, volume, move, job, step.last))
      else if (step && step.do !== 'wait') await executeStep(writer, id, move, job, step)
      const unchecked =
        step?.do === 'stop' ? step.tasks.filter(task => needsFinalCheck(task, move)) : []
      if (unchecked.length > 0)
        operations.push(finalCheckOperation({ ...deps, remake }, volume, move, job, unchecked))
    }
    operations.push(...store.view(tx => restartOperations(deps, tx)))
    const draining = store.view(tx =>
      tx.list('node').filter(({ drain }) => drain?.failed === false),
    )
    if (moving.length > 0) for (const node of draining) await evacuate(writer, node)
    // A group's limit, and the time until its wait is reported, cause no event for this loop.
    return {
      operations,
      dueMs: jobs.size > 0 || restorer.isBusy ? clock.now() + RECHECK_MS : undefined,
    }
  }

  const evacuate = async (writer: LoopWriter, { id }: Node): Promise<void> => {
    const progressOf = (moveId: string) => jobs.get(moveId)?.progress
    const next = (tx: ReadTx): Node | undefined =>
      withLeavingServices(tx, id, progressOf, clock.now())
    if (!store.view(next)) return
    await writer.one({ kind: 'node', id }, tx => {
      const node = next(tx)
      if (node) tx.update('node', node)
    })
  }

  const stepOf = (tx: ReadTx, id: string, { progress }: MoveJob): MoveStep | undefined => {
    const volume = tx.get('volume', id)
    if (!volume?.move) return undefined
    const companions = companionsOf(tx, volume.move, moveId => {
      const other = jobs.get(moveId)
      if (!other) return undefined
      const { isReserved, isSettled } = other.progress
      const isRecent = !runner.active(moveId) && isFresh(other.progress, clock.monotonic())
      return { isCopied: isCopied(other.progress), isReserved, isFresh: isRecent, isSettled }
    })
    const stopping = stoppedBy(tx, volume, volume.move)
    const wait =
      groupObstacle(tx, stopping) ??
      (volume.move.restore
        ? undefined
        : dependentWait(tx, stopping, clock.now(), isDrainMove(tx, volume)))
    return nextMoveStep({
      groupWait: wait,
      lastingWait: waitToStore(wait, clock.now()),
      ...inputFor(tx, volume, volume.move, companions),
      progress,
      nowMs: clock.monotonic(),
    })
  }

  const executeStep = async (
    writer: LoopWriter,
    id: string,
    move: VolumeMove,
    job: MoveJob,
    step: MoveStep,
  ): Promise<void> => {
    const all = [id, ...store.view(tx => movingWith(tx, move)).map(volume => volume.id)]
    const ended = await writer.one({ kind: 'volume', id }, tx => {
      // Recompute the step from the current store state.
      const again = stepOf(tx, id, job)
      return again?.do === step.do ? write(tx, id, again) : undefined
    })
    if (!ended) return
    const { error } = ended
    const hasMoved = error === ''
    const where = { from: move.fromNodeId, to: move.toNodeId }
    // Volume moves that belong together are committed together, but each move is aborted
    // separately.
    for (const volume of hasMoved ? all : [id]) {
      incrementCounter(registry, 'skein_volume_moves_total', {
        result: hasMoved ? 'moved' : 'failed',
      })
      if (hasMoved) log.info('volume moved', { volume, ...where })
      else log.warn('failed to move volume', { volume, ...where, error })
    }
  }

  /**
   * Writes a step to the store. Returns the move's result, or undefined if it is still in progress.
   */
  const write = (tx: Tx, id: string, step: MoveStep): Volume['lastMove'] | undefined => {
    const volume = tx.get('volume', id)
    if (!volume?.move) return undefined
    const nowMs = clock.now()
    const { move } = volume
    const together = [volume, ...movingWith(tx, move)]
    const stopUsers = (): Wait | undefined =>
      stopForMove(tx, together, move, {
        nowMs,
        stopsLater: task =>
          needsFinalCheck(task, move) ||
          (isDrainMove(tx, volume) && hasRunningDependent(tx, task, stoppedBy(tx, volume, move))),
        remake: (container, task) => remake(tx, container, task, newId(random)),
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
    if (step.do === 'commit') {
      startSuccessors(tx, volume.move)
      rehomeKeptSlot(tx, volume)
      for (const other of movingWith(tx, volume.move)) {
        if (other.move) startSuccessors(tx, other.move)
        rehomeKeptSlot(tx, other)
        tx.update('volume', withMoveCommitted(other, nowMs))
        releaseDirectory(tx, other.id, nowMs)
      }
    } else endSuccessors(tx, volume, step.error, nowMs)
    const after =
      step.do === 'commit'
        ? withMoveCommitted(volume, nowMs)
        : withMoveAborted(volume, step.error, nowMs)
    tx.update('volume', after)
    if (step.do === 'commit') releaseDirectory(tx, id, nowMs)
    return after.move ? undefined : after.lastMove
  }

  const runner: OperationRunner<void> = new OperationRunner(deps, {
    name: 'volume-mover',
    // Limits the number of concurrent copy operations, because a node that is being drained may
    // have a hundred volumes.
    resource: 'volume_copies',
    notice,
    plan,
    stopped() {
      jobs.clear()
      restorer.reset()
    },
  })
  return runner
}

function stoppedBy(tx: ReadTx, volume: Volume, move: VolumeMove): readonly Task[] {
  return tasksUsingAny(tx, [volume, ...movingWith(tx, move)].map(nameOf), move.fromNodeId)
}

function inputFor(
  tx: ReadTx,
  volume: Volume,
  move: VolumeMove,
  companions: CompanionVolumes,
): Omit<VolumeMoveState, 'progress' | 'nowMs'> {
  const users = tasksUsing(tx, nameOf(volume), move.fromNodeId)
  return {
    move,
    from: tx.get('node', move.fromNodeId),
    to: tx.get('node', move.toNodeId),
    users,
    successors: successorsOf(tx, [volume, ...movingWith(tx, move)]),
    companions,
    isLittered:
      hasWrongDataOn(volume, move.fromNodeId) ||
      volume.leftovers.some(({ nodeId }) => nodeId === move.toNodeId),
  }
}
