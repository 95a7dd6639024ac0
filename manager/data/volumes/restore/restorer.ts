// Executes in-place restores as part of the volume mover's loop.
import { type StandaloneContainer, type Task, v1, type Volume } from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import type { LoopWriter } from '../../../loops/writer.ts'
import { incrementCounter } from '../../../metrics/instruments.ts'
import type { LeaderOperation } from '../../../loops/operations.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { abandonRestore, commitRestore, restoredWith } from './end.ts'
import { isTransient, type NodeLoopDeps } from '../node-orders.ts'
import { orderRestore } from './order.ts'
import { isRestoreInPlace } from './state.ts'
import { nextRestoreStep, type RestoreJob, type RestoreMember, type RestoreStep } from './step.ts'
import { stopForMove } from '../stop-tasks.ts'

const { Step } = v1.RestoreOrder
const RETRY_MS = 1_000

/**
 * Stops a container's task and creates its replacement. See
 * manager/workloads/containers/recreate.ts.
 */
export type RecreateContainer = (
  tx: Tx,
  container: StandaloneContainer,
  before: Task,
  newId: string,
  nowMs: number,
) => void

/** Runs before a restore is committed. See manager/workloads/stack/backup/replaced.ts. */
export type RecordReplaced = (tx: Tx, members: readonly RestoreMember[], nowMs: number) => void

export class Restorer {
  readonly #deps: NodeLoopDeps
  readonly #remake: RecreateContainer
  readonly #recordReplaced: RecordReplaced
  /** Volume restore jobs, keyed by move ID. */
  readonly #jobs = new Map<string, RestoreJob>()

  constructor(deps: NodeLoopDeps, remake: RecreateContainer, recordReplaced: RecordReplaced) {
    this.#deps = deps
    this.#remake = remake
    this.#recordReplaced = recordReplaced
  }

  get isBusy(): boolean {
    return this.#jobs.size > 0
  }

  reset(): void {
    this.#jobs.clear()
  }

  /**
   * Persists the restore steps that are due, and returns the operations that nodes must execute.
   */
  async plan(
    writer: LoopWriter,
    moving: readonly Volume[],
  ): Promise<readonly LeaderOperation<void>[]> {
    const { store, clock } = this.#deps
    const restoring = moving.filter(({ move }) => isRestoreInPlace(move))
    const present = new Set(restoring.map(({ move }) => move?.id))
    for (const id of this.#jobs.keys()) if (!present.has(id)) this.#jobs.delete(id)
    const operations: LeaderOperation<void>[] = []
    const seen = new Set<string>()
    for (const { id } of restoring) {
      if (seen.has(id)) continue
      const members = store.view(tx => this.#membersOf(tx, id))
      for (const { volume } of members) seen.add(volume.id)
      const step = store.view(tx => nextRestoreStep(tx, members, clock))
      if (step.do === 'stage' || step.do === 'swap')
        operations.push(...step.members.map(each => this.#operation(each, step.do === 'swap')))
      else if (step.do !== 'wait') await this.#carryOut(writer, id, members)
    }
    return operations
  }

  #membersOf(tx: ReadTx, id: string): readonly RestoreMember[] {
    return restoredWith(tx, id).flatMap(volume => {
      const { move } = volume
      if (!move) return []
      const job = this.#jobs.get(move.id) ?? {}
      this.#jobs.set(move.id, job)
      return [{ volume, move, job }]
    })
  }

  #operation({ volume, move, job }: RestoreMember, isSwap: boolean): LeaderOperation<void> {
    const { clock, log } = this.#deps
    const step = isSwap ? Step.SWAP : Step.STAGE
    return {
      key: `${move.id}/${step}`,
      subject: { kind: 'volume', id: volume.id },
      // Swapping in restored data and running an automatic restore are both urgent, because the
      // volume's tasks are not running.
      isUrgent: isSwap || move.restore?.automatic === true,
      run: async context => {
        const done = await orderRestore(this.#deps, volume, move, step, context.signal)
        if (!isSwap)
          await context.write(tx => recordSnapshot(tx, volume.id, move.id, done.snapshot))
        job.failure = undefined
        job.hasSetAside = done.setAside
        job[isSwap ? 'isSwapped' : 'isStaged'] = true
      },
      retryInMs(error) {
        const { message } = error
        const sinceMs = job.failure?.sinceMs ?? clock.monotonic()
        job.failure = { message, isTransient: isTransient(error), sinceMs }
        log.warn('volume restore attempt failed', {
          volume: nameOf('volume', volume),
          error: message,
        })
        return RETRY_MS
      },
    }
  }

  async #carryOut(
    writer: LoopWriter,
    id: string,
    members: readonly RestoreMember[],
  ): Promise<void> {
    const { clock, registry, log } = this.#deps
    const step = await writer.one({ kind: 'volume', id }, tx => {
      // Recompute the step from the current store state.
      const current = this.#membersOf(tx, id)
      const again = nextRestoreStep(tx, current, clock)
      this.#write(tx, current, again)
      return again
    })
    if (step?.do !== 'commit' && step?.do !== 'give up') return
    for (const { volume } of members) {
      const fields = { volume: nameOf('volume', volume) }
      const result = step.do === 'commit' ? 'restored' : 'failed'
      incrementCounter(registry, 'skein_volume_restores_total', { result })
      if (step.do === 'give up')
        log.warn('failed to restore volume', { ...fields, error: step.error })
      else log.info('volume restored', fields)
    }
  }

  #write(tx: Tx, members: readonly RestoreMember[], step: RestoreStep): void {
    const { clock, random } = this.#deps
    const nowMs = clock.now()
    const [first] = members
    if (step.do === 'stop' && first) {
      const volumes = members.map(({ volume }) => volume)
      const wait = stopForMove(tx, volumes, first.move, {
        nowMs,
        remake: (container, task) => this.#remake(tx, container, task, newId(random), nowMs),
      })
      if (wait) return
    }
    if (step.do === 'commit') this.#recordReplaced(tx, members, nowMs)
    for (const { volume, move, job } of members) {
      if (step.do === 'give up') abandonRestore(tx, volume, step.error, nowMs)
      if (step.do === 'commit')
        commitRestore(tx, volume, {
          hasSetAside: job.hasSetAside === true,
          id: newId(random),
          nowMs,
        })
      if (step.do !== 'stop') continue
      const settling = {
        phase: v1.VolumeMove.Phase.SETTLING,
        settlingAtMs: move.settlingAtMs || nowMs,
      }
      tx.update('volume', { ...volume, move: { ...move, ...settling } })
    }
  }
}

function recordSnapshot(tx: Tx, id: string, moveId: string, snapshot: string): void {
  const volume = tx.get('volume', id)
  const move = volume?.move
  if (!volume || move?.id !== moveId || !move.restore || snapshot === '') return
  tx.update('volume', { ...volume, move: { ...move, restore: { ...move.restore, snapshot } } })
}
