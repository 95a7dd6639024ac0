// Carries out the steps of the restores (restore.ts), as part of the checkpoint loop.
import { v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { type NodeLoopDeps, orderNode } from '../../data/volumes/node-orders.ts'
import type { LeaderOperation } from '../../loops/operations.ts'
import type { LoopWriter } from '../../loops/writer.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { checkpointOrders, nodesObstacle, onNodeError } from './orders.ts'
import { findCheckpoint, updateCheckpoint } from './records.ts'
import {
  beginRevert,
  exchangedData,
  nextRestoreStep,
  recordAbandoned,
  recordExchanged,
  type CheckpointRestoreStep,
  type Restoring,
  updateRestore,
} from './restore.ts'
import { holdVolumes } from './targets.ts'

const { Phase } = v1.CheckpointRestore
const { Step } = v1.CheckpointOrder
const RETRY_MS = 2_000

/** What happens to the code, in the transaction that ends a restore. */
export interface RestoreEndings {
  /**
   * @returns the number of the stack's new revision, or 0
   * @throws StatusError if the code cannot be restored, in which case the data is not either
   */
  restored(tx: Tx, restoring: Restoring): number
  abandoned(tx: Tx, restoring: Restoring): void
}

/** What the nodes have reported to this leader in one phase of a restore. */
interface PhaseProgress {
  readonly finished: Set<string>
  /** Why the last attempt failed, by node ID, in the order in which the nodes began to fail. */
  readonly problems: Map<string, string>
}

export class CheckpointRestorer {
  readonly #deps: NodeLoopDeps
  readonly #endings: RestoreEndings
  /** By phaseKey(). */
  #progress = new Map<string, PhaseProgress>()

  constructor(deps: NodeLoopDeps, endings: RestoreEndings) {
    this.#deps = deps
    this.#endings = endings
  }

  /** Stores the steps that are due, and returns the operations that nodes have to run. */
  async plan(
    writer: LoopWriter,
    all: readonly Restoring[],
  ): Promise<readonly LeaderOperation<unknown>[]> {
    this.#progress = new Map(all.map(each => [phaseKey(each), this.#progressOf(each)]))
    const operations: LeaderOperation<unknown>[] = []
    for (const restoring of all) {
      const step = this.#deps.store.view(tx => this.#nextStep(tx, restoring))
      if (step.do === 'order')
        operations.push(...step.nodeIds.map(nodeId => this.#operation(restoring, nodeId)))
      else if (step.do !== 'wait' || step.problem !== restoring.restore.problem)
        await this.#carryOut(writer, restoring)
    }
    return operations
  }

  #nextStep(tx: ReadTx, restoring: Restoring): CheckpointRestoreStep {
    return nextRestoreStep(tx, restoring, this.#progressOf(restoring).finished)
  }

  #progressOf(restoring: Restoring): PhaseProgress {
    return this.#progress.get(phaseKey(restoring)) ?? { finished: new Set(), problems: new Map() }
  }

  async #carryOut(writer: LoopWriter, planned: Restoring): Promise<void> {
    let rejection: string | undefined
    const advance = (tx: Tx): void => {
      const restoring = current(tx, planned)
      if (!restoring) return
      const step = this.#nextStep(tx, restoring)
      try {
        this.#write(tx, restoring, step)
      } catch (error) {
        if (step.do === 'commit' && error instanceof StatusError) rejection = error.message
        throw error
      }
    }
    // The writer defers all writes for a subject that has failed, so the two use different ones.
    await writer.one({ kind: 'revision', id: planned.restore.setAsideId }, advance)
    if (rejection === undefined) return
    const problem = rejection
    await writer.one({ kind: 'stack', id: planned.stack.id }, tx => {
      const restoring = current(tx, planned)
      if (restoring) beginRevert(tx, restoring, problem)
    })
  }

  #write(tx: Tx, restoring: Restoring, step: CheckpointRestoreStep): void {
    const { clock, random } = this.#deps
    const { stack, restore } = restoring
    const context = { nowMs: clock.now(), newId: (): string => newId(random) }
    switch (step.do) {
      case 'order':
        return
      case 'hold':
        return holdVolumes(tx, nameOf(stack), restore.targets, context)
      case 'wait':
        return updateRestore(tx, restoring, { problem: step.problem })
      case 'begin exchange':
        return updateRestore(tx, restoring, { phase: Phase.EXCHANGING, problem: '' })
      case 'revert':
        return beginRevert(tx, restoring, step.problem)
      case 'abandon':
        recordAbandoned(tx, restoring, step.problem)
        return this.#endings.abandoned(tx, restoring)
      case 'commit': {
        const setAside = recordExchanged(tx, restoring, context)
        const nextRevision = this.#endings.restored(tx, restoring)
        return updateCheckpoint(tx, stack.id, { ...setAside, nextRevision })
      }
    }
  }

  /** It is retried indefinitely, because the stack must not start with data from two instants. */
  #operation(restoring: Restoring, nodeId: string): LeaderOperation<void> {
    const { store } = this.#deps
    const key = phaseKey(restoring)
    const step = restoring.restore.phase === Phase.EXCHANGING ? Step.EXCHANGE : Step.REVERT
    const data = exchangedData(restoring).filter(each => each.nodeId === nodeId)
    const { finished, problems } = this.#progressOf(restoring)
    const showProblem = (tx: Tx): void => {
      const [now, [problem = '']] = [current(tx, restoring), problems.values()]
      if (now && now.restore.problem !== problem) updateRestore(tx, now, { problem })
    }
    return {
      key: `${key}/${nodeId}`,
      subject: { kind: 'stack', id: restoring.stack.id },
      isUrgent: true,
      run: async context => {
        try {
          for (const order of store.view(tx => checkpointOrders(tx, step, data)).values())
            await orderNode(this.#deps, nodeId, order, context.signal)
          finished.add(nodeId)
          if (problems.delete(nodeId)) await context.write(showProblem)
        } catch (error) {
          const describe = (tx: ReadTx): string =>
            nodesObstacle(tx, data) || onNodeError(tx, nodeId, error).message
          problems.set(nodeId, store.view(describe))
          await context.write(showProblem)
          throw error
        }
      },
      retryInMs: () => RETRY_MS,
    }
  }
}

function phaseKey({ restore }: Restoring): string {
  return `${restore.setAsideId}/${restore.phase}`
}

/** Returns the stored state of a restore, unless it has left the phase. */
function current(tx: ReadTx, planned: Restoring): Restoring | undefined {
  const found = findCheckpoint(tx, planned.stack.id, planned.checkpoint.id)
  const restoring = found?.checkpoint.restore && { ...found, restore: found.checkpoint.restore }
  return restoring && phaseKey(restoring) === phaseKey(planned) ? restoring : undefined
}
