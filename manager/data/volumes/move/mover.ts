import { NodeState, type Volume, type VolumeMove, type Node } from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import type { LoopWriter } from '../../../loops/writer.ts'
import { incrementCounter } from '../../../metrics/instruments.ts'
import {
  type LeaderOperation,
  type OperationPlan,
  OperationRunner,
} from '../../../loops/operations.ts'
import type { StoreChange, ReadTx } from '../../../state/store/types.ts'
import {
  isCopied,
  isFresh,
  type VolumeMoveState,
  type MoveStep,
  nextMoveStep,
  INITIAL_PROGRESS,
} from './step.ts'
import { finalCheckOperation, needsFinalCheck, restartOperations } from './containers.ts'
import { copyOperation, type MoveJob } from './copy.ts'
import type { NodeLoopDeps } from '../node-orders.ts'
import { hasWrongDataOn, isRestoreInPlace, needsCleanupOn } from '../restore/state.ts'
import { type RecordReplaced, type RecreateContainer, Restorer } from '../restore/restorer.ts'
import { successorsOf } from './successors.ts'
import { type CompanionVolumes, companionsOf, movingWith } from '../together.ts'
import { tasksUsing } from '../users.ts'
import { groupObstacle } from '../../../gate/group.ts'
import { completeMove, omittedVolumes } from './members.ts'
import { dependentWait } from '../../../gate/dependents.ts'
import { isDrainMove, withLeavingServices } from './drain-order.ts'
import { waitToStore } from '../../../../services/model/wait.ts'
import { stoppedBy, writeMoveStep } from './write-step.ts'

const RECHECK_MS = 2_000

/** Executes the moves and restores that are recorded on volumes. A new leader resumes them. */
export class VolumeMover {
  readonly loop: OperationRunner<void>
  readonly #deps: NodeLoopDeps & { readonly remake: RecreateContainer }
  readonly #restorer: Restorer
  /** Volume move jobs, keyed by move ID. */
  readonly #jobs = new Map<string, MoveJob>()

  constructor(deps: NodeLoopDeps, remake: RecreateContainer, recordReplaced: RecordReplaced) {
    this.#deps = { ...deps, remake }
    this.#restorer = new Restorer(deps, remake, recordReplaced)
    this.loop = new OperationRunner(deps, {
      name: 'volume-mover',
      // Limits the number of concurrent copy operations, because a node that is being drained may
      // have a hundred volumes.
      resource: 'volume_copies',
      notice: change => this.#notice(change),
      plan: writer => this.#plan(writer),
      stopped: () => {
        this.#jobs.clear()
        this.#restorer.reset()
      },
    })
  }

  #notice(change: StoreChange): boolean {
    if (change.kind === 'volume') return Boolean(change.before?.move ?? change.after?.move)
    if (change.kind === 'container') return change.after?.stoppedForMove === true
    return (
      (this.#jobs.size > 0 || this.#restorer.isBusy) &&
      (change.kind === 'task' || change.kind === 'node')
    )
  }

  async #plan(writer: LoopWriter): Promise<OperationPlan<void>> {
    const { store, clock, random } = this.#deps
    const moving = store.view(tx => tx.list('volume').filter(({ move }) => move !== null))
    const present = new Set(moving.map(({ move }) => move?.id))
    for (const id of this.#jobs.keys()) if (!present.has(id)) this.#jobs.delete(id)
    const operations: LeaderOperation<void>[] = [...(await this.#restorer.plan(writer, moving))]
    for (const volume of moving) {
      const { id, move } = volume
      if (!move || isRestoreInPlace(move)) continue
      if (store.view(tx => omittedVolumes(tx, volume).length > 0)) {
        const added = newId(random)
        await writer.one({ kind: 'volume', id }, tx => completeMove(tx, id, added, clock.now()))
      }
      const job = this.#jobs.get(move.id) ?? { progress: INITIAL_PROGRESS }
      this.#jobs.set(move.id, job)
      // A request to a lost node's engine may remain open for minutes.
      const source = store.view(tx => tx.get('node', move.fromNodeId))
      const isLost = !move.restore && source?.status?.state === NodeState.DOWN
      const running = isLost ? undefined : this.loop.active(move.id)
      const step = running ? undefined : store.view(tx => this.#stepOf(tx, id, job))
      if (running) operations.push(running)
      else if (step?.do === 'copy')
        operations.push(copyOperation(this.#deps, volume, move, job, step.last))
      else if (step && step.do !== 'wait') await this.#executeStep(writer, id, move, job, step)
      const unchecked =
        step?.do === 'stop' ? step.tasks.filter(task => needsFinalCheck(task, move)) : []
      if (unchecked.length > 0)
        operations.push(finalCheckOperation(this.#deps, volume, move, job, unchecked))
    }
    operations.push(...store.view(tx => restartOperations(this.#deps, tx)))
    const draining = store.view(tx =>
      tx.list('node').filter(({ drain }) => drain?.failed === false),
    )
    if (moving.length > 0) for (const node of draining) await this.#evacuate(writer, node)
    // A group's limit, and the time until its wait is reported, cause no event for this loop.
    return {
      operations,
      dueMs: this.#jobs.size > 0 || this.#restorer.isBusy ? clock.now() + RECHECK_MS : undefined,
    }
  }

  async #evacuate(writer: LoopWriter, { id }: Node): Promise<void> {
    const { store, clock } = this.#deps
    const progressOf = (moveId: string) => this.#jobs.get(moveId)?.progress
    const next = (tx: ReadTx): Node | undefined =>
      withLeavingServices(tx, id, progressOf, clock.now())
    if (!store.view(next)) return
    await writer.one({ kind: 'node', id }, tx => {
      const node = next(tx)
      if (node) tx.update('node', node)
    })
  }

  #stepOf(tx: ReadTx, id: string, { progress }: MoveJob): MoveStep | undefined {
    const { clock } = this.#deps
    const volume = tx.get('volume', id)
    if (!volume?.move) return undefined
    const companions = companionsOf(tx, volume.move, moveId => {
      const other = this.#jobs.get(moveId)
      if (!other) return undefined
      const { isReserved, isSettled } = other.progress
      const isRecent = !this.loop.active(moveId) && isFresh(other.progress, clock.monotonic())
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

  async #executeStep(
    writer: LoopWriter,
    id: string,
    move: VolumeMove,
    job: MoveJob,
    step: MoveStep,
  ): Promise<void> {
    const { store, clock, random, registry, log, remake } = this.#deps
    const all = [id, ...store.view(tx => movingWith(tx, move)).map(volume => volume.id)]
    const ended = await writer.one({ kind: 'volume', id }, tx => {
      // Recompute the step from the current store state.
      const again = this.#stepOf(tx, id, job)
      if (again?.do !== step.do) return undefined
      return writeMoveStep(tx, id, again, { nowMs: clock.now(), random, remake })
    })
    if (!ended) return
    const { error } = ended
    const hasMoved = error === ''
    const where = { from: move.fromNodeId, to: move.toNodeId }
    for (const volume of all) {
      incrementCounter(registry, 'skein_volume_moves_total', {
        result: hasMoved ? 'moved' : 'failed',
      })
      if (hasMoved) log.info('volume moved', { volume, ...where })
      else log.warn('failed to move volume', { volume, ...where, error })
    }
  }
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
    isLittered: hasWrongDataOn(volume, move.fromNodeId) || needsCleanupOn(volume, move.toNodeId),
  }
}
