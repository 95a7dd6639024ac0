// Runs a control loop that consists of one decision per object. The decision is repeated when
// something that it has read changes, its due time arrives, or one of its operations ends.
// @see docs/contributing/add-a-loop.md
import assert from 'node:assert'
import { ALL, Transaction } from '../state/store/tx.ts'
import type { Kind, ReadTx, StoreChange, Tables, Tx } from '../state/store/types.ts'
import type { LeaderLoop, LoopDeps } from './loop.ts'
import {
  type LeaderOperation,
  type OperationPlan,
  OperationRunner,
  type OperationRunnerOptions,
} from './operations.ts'
import { ReadIndex } from './reads.ts'
import type { LoopWriter } from './writer.ts'

/**
 * The rate at which a loop may scan the list of all tasks, in tasks per millisecond. With 10,000
 * tasks, one decision that lists them follows changes to its lists once a second.
 */
const SCAN_RATE = 10

/** An operation whose subject is the object of the decision. */
export type ObjectOperation<Result> = Omit<LeaderOperation<Result>, 'subject'>

export interface Decision<Result = never> {
  /** Wall-clock time at which to decide again even if nothing has changed. */
  readonly dueMs?: number | undefined
  /** The operations that should run for the object. Its other operations are cancelled. */
  readonly operations?: readonly ObjectOperation<Result>[]
  /** Called once after the decision's writes are committed, for metrics and logs. */
  committed?(): void
}

export interface ControllerOptions<K extends Kind, Result>
  extends Pick<OperationRunnerOptions<Result>, 'name' | 'debounceMs' | 'resource'> {
  readonly kind: K
  /** Whether the object needs decisions. Called for every change of its kind. Defaults to true. */
  select?(object: Tables[K]): boolean
  /**
   * Runs inside a transaction, which is repeated after a conflict. It must write only what differs,
   * because each write causes another decision.
   */
  decide(tx: Tx, object: Tables[K], nowMs: number): Decision<Result> | void
  /**
   * Called when an object is deleted or no longer selected, and for all objects when this manager
   * loses leadership, so that the loop can discard its in-memory state.
   */
  forget?(id: string): void
}

interface Entry<Result> {
  /** The monotonic times of the latest decision, and of the next one if nothing changes. */
  decidedMs: number
  dueMs: number
  operations: readonly LeaderOperation<Result>[]
  /** Whether the latest decision is committed, and nothing that it has read has changed since. */
  isCurrent: boolean
}

export class ObjectController<K extends Kind, Result = never> implements LeaderLoop {
  readonly name: string
  readonly #deps: LoopDeps
  readonly #options: ControllerOptions<K, Result>
  readonly #runner: OperationRunner<Result>
  /** The selected objects, by ID. */
  readonly #entries = new Map<string, Entry<Result>>()
  readonly #dirty = new Set<string>()
  readonly #reads = new ReadIndex()
  /** For each decision that has listed all tasks, their number. */
  readonly #scans = new Map<string, number>()

  constructor(deps: LoopDeps, options: ControllerOptions<K, Result>) {
    this.name = options.name
    this.#deps = deps
    this.#options = options
    this.#runner = new OperationRunner(deps, {
      ...options,
      notice: change => this.#notice(change),
      scan: tx => this.#scan(tx),
      plan: writer => this.#plan(writer),
      ended: ({ subject }) => this.#invalidate(subject.id),
      stopped: () => this.#entries.keys().forEach(id => this.#drop(id)),
    })
  }

  start(): void {
    this.#runner.start()
  }

  stop(): Promise<void> {
    return this.#runner.stop()
  }

  /** See OperationRunner.active(). A decision lists this operation to let it finish. */
  active(key: string): ObjectOperation<Result> | undefined {
    return this.#runner.active(key)
  }

  #notice(change: StoreChange): boolean {
    let isAffected = false
    if (change.kind === this.#options.kind) {
      const id = (change.after ?? change.before)?.id ?? ''
      isAffected = this.#entries.has(id)
      this.#select(id, change.after as Tables[K] | undefined)
      isAffected ||= this.#entries.has(id)
    }
    this.#reads.take(change, (id, isListed) => {
      isAffected = true
      if (isListed && this.#scans.has(id)) this.#invalidateLater(id)
      else this.#invalidate(id)
    })
    return isAffected
  }

  #scan(tx: ReadTx): void {
    const { kind } = this.#options
    for (const id of this.#entries.keys()) if (!tx.get(kind, id)) this.#drop(id)
    for (const object of tx.list(kind)) this.#select(object.id, object)
  }

  #select(id: string, object: Tables[K] | undefined): void {
    if (!this.#isSelected(object)) return this.#drop(id)
    this.#entries.getOrInsert(id, { decidedMs: 0, dueMs: 0, operations: [], isCurrent: false })
    this.#invalidate(id)
  }

  #isSelected(object: Tables[K] | undefined): object is Tables[K] {
    return object !== undefined && (this.#options.select?.(object) ?? true)
  }

  #drop(id: string): void {
    if (!this.#entries.delete(id)) return
    this.#dirty.delete(id)
    this.#scans.delete(id)
    this.#reads.forget(id)
    this.#options.forget?.(id)
  }

  #invalidate(id: string): void {
    const entry = this.#entries.get(id)
    if (!entry) return
    entry.isCurrent = false
    entry.dueMs = Infinity
    this.#dirty.add(id)
  }

  /** Limits the cost of decisions that list all tasks, whose lists change all the time. */
  #invalidateLater(id: string): void {
    const entry = this.#entries.get(id)
    const pauseMs = (this.#scans.size * (this.#scans.get(id) ?? 0)) / SCAN_RATE
    if (entry) entry.dueMs = Math.min(entry.dueMs, entry.decidedMs + pauseMs)
  }

  async #plan(writer: LoopWriter): Promise<OperationPlan<Result>> {
    const { clock } = this.#deps
    const { kind } = this.#options
    const beganMs = clock.monotonic()
    for (const [id, { dueMs }] of this.#entries) if (dueMs <= beganMs) this.#invalidate(id)
    await writer.drain(
      this.#dirty,
      { subject: id => ({ kind, id }), change: (tx, id) => this.#decide(tx, id) },
      (id, decision) => this.#adopt(id, decision),
    )
    const operations: LeaderOperation<Result>[] = []
    const heldIds: string[] = []
    let dueMs = Infinity
    for (const [id, entry] of this.#entries) {
      operations.push(...entry.operations)
      if (!entry.isCurrent) heldIds.push(id)
      dueMs = Math.min(dueMs, entry.dueMs)
    }
    return { operations, heldIds, dueMs: clock.now() + Math.ceil(dueMs - clock.monotonic()) }
  }

  /** Records the reads immediately, so that no change during the commit is missed. */
  #decide(tx: Tx, id: string): Decision<Result> {
    assert(tx instanceof Transaction, 'expected a Transaction, which reports its reads')
    const { clock } = this.#deps
    const [entry, object] = [this.#entries.get(id), tx.get(this.#options.kind, id)]
    if (!entry || !this.#isSelected(object)) return {}
    this.#reads.forget(id)
    this.#scans.delete(id)
    let listsTasks = false
    tx.onRead = (kind, key) => {
      this.#reads.add(id, kind, key)
      listsTasks ||= kind === 'task' && key === ALL
    }
    const nowMs = clock.now()
    entry.decidedMs = clock.monotonic()
    const decision = this.#options.decide(tx, object, nowMs) ?? {}
    tx.onRead = undefined
    entry.dueMs = entry.decidedMs + ((decision.dueMs ?? Infinity) - nowMs)
    if (listsTasks) this.#scans.set(id, tx.list('task').length)
    return decision
  }

  #adopt(id: string, decision: Decision<Result>): void {
    decision.committed?.()
    const entry = this.#entries.get(id)
    if (!entry) return
    const subject = { kind: this.#options.kind, id }
    entry.operations = decision.operations?.map(operation => ({ ...operation, subject })) ?? []
    entry.isCurrent = !this.#dirty.has(id)
  }
}
