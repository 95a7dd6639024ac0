// Runs the leader's long-running operations: backups, copies, restores and clean-up. A loop
// declares the desired operations. The runner starts, limits, retries and cancels them, and stores
// their progress and results.
import { detach } from '../../runtime/detach.ts'
import { messageOf, type StatusError, toStatusError } from '../../runtime/errors.ts'
import type { ResourceName } from '../../runtime/resource-limits.ts'
import { ResourcePool } from '../../runtime/resources.ts'
import type { LeaderLoop, LoopDeps } from './loop.ts'
import type { LoopWriter } from './writer.ts'
import { Reconciler, type ReconcilerOptions } from './reconciler.ts'
import type { WriteSubject } from './rejection.ts'
import type { Tx } from '../state/store/types.ts'

/** Minimum interval between writes of an operation's progress to the store. */
const PROGRESS_MS = 2_000

export interface OperationContext {
  /** Aborted when the operation is no longer needed or this manager loses leadership. */
  readonly signal: AbortSignal
  /** Writes to the store immediately, unless the operation was cancelled. */
  write(change: (tx: Tx) => void): Promise<void>
  /**
   * Like `write`, but rate-limited: the write is skipped if progress was stored recently. Failures
   * are only logged.
   */
  progress(change: (tx: Tx) => void): void
}

export type OperationOutcome<Result> = { readonly result: Result } | { readonly error: StatusError }

export interface LeaderOperation<Result> {
  /**
   * Identifies the operation across iterations of the loop. At most one operation with a given key
   * runs at a time.
   */
  readonly key: string
  /**
   * The object that the operation writes to. The operation does not start until all cancelled
   * operations on that object have finished.
   */
  readonly subject: WriteSubject
  /**
   * Whether to start the operation even if the concurrency limit is reached, for example because
   * tasks have been stopped for it.
   */
  readonly isUrgent?: boolean
  /**
   * Makes the operation a probe: while its key stays listed, it runs again this long after its
   * outcome was stored. By default, it runs again immediately.
   */
  readonly everyMs?: number
  run(context: OperationContext): Promise<Result>
  /**
   * Returns the delay before the next attempt, or undefined to give up and report the error as the
   * outcome.
   */
  retryInMs?(error: StatusError): number | undefined
  /**
   * Stores the outcome, or returns false if it is obsolete. A rejected write is retried without
   * repeating the operation. If the next plan still lists the key, the operation runs again.
   */
  store?(tx: Tx, outcome: OperationOutcome<Result>): boolean
  /** Called once after the outcome is committed, for metrics and logs. */
  stored?(outcome: OperationOutcome<Result>): void
}

export interface OperationPlan<Result> {
  /**
   * All desired operations, in start order. Running operations that are not listed are cancelled.
   */
  readonly operations: readonly LeaderOperation<Result>[]
  /** The IDs of the subjects whose listed operations may continue, but must not start. */
  readonly heldIds?: readonly string[]
  /** Wall-clock time at which to run the loop again even if nothing has changed. */
  readonly dueMs?: number | undefined
}

export interface OperationRunnerOptions<Result>
  extends Pick<ReconcilerOptions, 'name' | 'notice' | 'scan' | 'debounceMs' | 'resyncMs'> {
  /** The resource pool that limits how many operations run concurrently. */
  readonly resource?: ResourceName
  /**
   * Returns the desired operations. Called in each iteration of the loop, after the outcomes of
   * finished operations have been stored.
   */
  plan(writer: LoopWriter): Promise<OperationPlan<Result>>
  /** Called when an operation is no longer active, before the next plan. */
  ended?(operation: LeaderOperation<Result>): void
  /**
   * Called when this manager loses leadership, so that the loop can discard its in-memory state.
   */
  stopped?(): void
}

type Attempt<Result> = { readonly operation: LeaderOperation<Result> } & (
  | { readonly state: 'running'; readonly abort: AbortController }
  | { readonly state: 'failed'; readonly retryAtMs: number }
  | { readonly state: 'finished'; readonly outcome: OperationOutcome<Result> }
)

/** A control loop that executes long-running operations between its iterations. */
export class OperationRunner<Result> implements LeaderLoop {
  readonly name: string
  readonly #deps: LoopDeps
  readonly #options: OperationRunnerOptions<Result>
  readonly #loop: Reconciler
  readonly #pool: ResourcePool | undefined
  /** The writer that running operations use between iterations of the loop. */
  readonly #writer: LoopWriter
  readonly #attempts = new Map<string, Attempt<Result>>()
  /** The monotonic time at which each probe's latest outcome was stored, by key. */
  readonly #probedAtMs = new Map<string, number>()
  #isStopped = true

  constructor(deps: LoopDeps, options: OperationRunnerOptions<Result>) {
    const { name, resource } = options
    this.name = name
    this.#deps = deps
    this.#options = options
    this.#pool = resource && new ResourcePool(deps.registry, resource)
    this.#writer = deps.writer(name)
    this.#loop = new Reconciler(deps, { ...options, pass: writer => this.#pass(writer) })
  }

  start(): void {
    this.#isStopped = false
    this.#loop.start()
  }

  /** Cancels all operations without waiting for them. The next leader starts them again. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#cancelExcept(new Set())
    await this.#loop.stop()
    this.#options.stopped?.()
  }

  /** Requests an iteration of the loop for a reason other than a store change. */
  trigger(): void {
    this.#loop.trigger()
  }

  /**
   * Returns the operation with this key if it is running or its outcome has not been stored yet.
   */
  active(key: string): LeaderOperation<Result> | undefined {
    const attempt = this.#attempts.get(key)
    if (attempt?.state === 'finished') return attempt.operation
    return attempt?.state === 'running' && !isCancelled(attempt) ? attempt.operation : undefined
  }

  async #pass(writer: LoopWriter): Promise<number | undefined> {
    const { clock } = this.#deps
    await this.#storeOutcomes(writer)
    // An operation that finishes during planning must not be restarted until the next plan has
    // taken its outcome into account.
    const running = new Set([...this.#attempts.keys()].filter(key => this.active(key)))
    const { operations, heldIds = [], dueMs = Infinity } = await this.#options.plan(writer)
    if (this.#isStopped) return undefined
    this.#cancelExcept(new Set(operations.map(({ key }) => key)))
    const cancelled = [...this.#attempts.values()].filter(isCancelled)
    const busy = new Set([...heldIds, ...cancelled.map(({ operation }) => operation.subject.id)])
    let nextMs = dueMs
    for (const operation of operations) {
      const attempt = this.#attempts.get(operation.key)
      if (running.has(operation.key) || busy.has(operation.subject.id)) continue
      if (attempt && attempt.state !== 'failed') continue
      const waitMs = Math.ceil(
        (attempt?.retryAtMs ?? this.#repeatAtMs(operation)) - clock.monotonic(),
      )
      if (waitMs > 0) nextMs = Math.min(nextMs, clock.now() + waitMs)
      else this.#tryStart(operation)
    }
    return nextMs < Infinity ? nextMs : undefined
  }

  #repeatAtMs({ key, everyMs = 0 }: LeaderOperation<Result>): number {
    const probedAtMs = this.#probedAtMs.get(key)
    return probedAtMs === undefined ? -Infinity : probedAtMs + everyMs
  }

  async #storeOutcomes(writer: LoopWriter): Promise<void> {
    for (const [key, attempt] of this.#attempts) {
      if (attempt.state !== 'finished') continue
      const { operation, outcome } = attempt
      const isStored = await writer.one(operation.subject, tx => operation.store?.(tx, outcome))
      if (isStored === undefined) continue
      this.#attempts.delete(key)
      if (operation.everyMs !== undefined) this.#probedAtMs.set(key, this.#deps.clock.monotonic())
      if (isStored) operation.stored?.(outcome)
      this.#options.ended?.(operation)
    }
  }

  #cancelExcept(wanted: ReadonlySet<string>): void {
    for (const key of this.#probedAtMs.keys()) if (!wanted.has(key)) this.#probedAtMs.delete(key)
    for (const [key, attempt] of this.#attempts) {
      if (wanted.has(key)) continue
      if (attempt.state === 'running') attempt.abort.abort()
      else this.#attempts.delete(key)
    }
  }

  #tryStart(operation: LeaderOperation<Result>): void {
    const pool = this.#pool
    const release = operation.isUrgent === true ? pool?.acquireBeyondLimit() : pool?.tryAcquire()
    if (pool && !release) return
    const abort = new AbortController()
    this.#attempts.set(operation.key, { operation, state: 'running', abort })
    const run = this.#run(operation, abort.signal).finally(() => {
      release?.()
      this.#loop.trigger()
    })
    detach(this.#deps.log, this.name, run)
  }

  async #run(operation: LeaderOperation<Result>, signal: AbortSignal): Promise<void> {
    const { key } = operation
    let outcome: OperationOutcome<Result>
    try {
      outcome = { result: await operation.run(this.#contextOf(operation, signal)) }
    } catch (error) {
      outcome = { error: toStatusError(error) }
    }
    this.#attempts.delete(key)
    if (signal.aborted) return
    const retryInMs = 'error' in outcome ? operation.retryInMs?.(outcome.error) : undefined
    if (retryInMs !== undefined) {
      const retryAtMs = this.#deps.clock.monotonic() + retryInMs
      this.#attempts.set(key, { operation, state: 'failed', retryAtMs })
    } else if (operation.store) this.#attempts.set(key, { operation, state: 'finished', outcome })
    if (!this.active(key)) this.#options.ended?.(operation)
  }

  #contextOf({ subject }: LeaderOperation<Result>, signal: AbortSignal): OperationContext {
    const { clock, log } = this.#deps
    let progressAtMs = clock.monotonic()
    const write = async (change: (tx: Tx) => void): Promise<void> => {
      if (!signal.aborted) await this.#writer.one(subject, change)
    }
    const progress = (change: (tx: Tx) => void): void => {
      if (clock.monotonic() - progressAtMs < PROGRESS_MS) return
      progressAtMs = clock.monotonic()
      write(change).catch((error: unknown) =>
        log.debug('failed to store operation progress', {
          loop: this.name,
          error: messageOf(error),
        }),
      )
    }
    return { signal, write, progress }
  }
}

function isCancelled<Result>(attempt: Attempt<Result>): boolean {
  return attempt.state === 'running' && attempt.abort.signal.aborted
}
