// A seed step can outlast an RPC, for example when it hashes a large file. Steps therefore run in
// the background, and the client repeats its request until the result is ready.
import type { Registry } from 'prom-client'
import { withTimeout } from '../../../runtime/deadline.ts'
import { make } from '../../../proto/codec.ts'
import { type SeedOrder, type SeedReport, v1 } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { type Release, ResourcePool, limitReached } from '../../../runtime/resources.ts'
import { SeedRecord } from './record.ts'
import { type SeedDeps, isSeedWrite, runSeedStep } from './step.ts'
import { SeedStateCache } from './state.ts'

/** How long a request waits for its step to finish. Clients time out reads after 10 s. */
const WAIT_MS = 4_000
/**
 * After this long without a request, the running seed step is cancelled and the cached seed record
 * is released.
 */
const IDLE_MS = 30_000

export interface SeederDeps extends SeedDeps {
  readonly clock: Clock
  readonly registry: Registry
}

interface RunningStep {
  readonly id: string
  readonly isWrite: boolean
  readonly abort: AbortController
  readonly result: Promise<Partial<SeedReport>>
  /** Resolves when the step finishes. Never rejects. */
  readonly settled: Promise<void>
  isDone: boolean
}

interface OpenVolume {
  readonly record: SeedRecord
  readonly state: SeedStateCache
  readonly release: Release
  /** The most recently started step of the seed operation. */
  step?: RunningStep
  cancelTimer(): void
}

/** Runs seed steps, one at a time per volume. */
export class Seeder {
  readonly #deps: SeederDeps
  readonly #pool: ResourcePool
  readonly #open = new Map<string, OpenVolume>()

  constructor(deps: SeederDeps) {
    this.#deps = deps
    this.#pool = new ResourcePool(deps.registry, 'volume_seeds')
  }

  /**
   * Starts the step unless it is already running, and waits briefly for its result.
   * @param requireFree callback that throws if another operation on the volume conflicts with the
   * step
   * @throws StatusError if the step fails, or Unavailable if another client's step is running
   */
  async serve(volume: string, order: SeedOrder, requireFree: () => void): Promise<SeedReport> {
    requireFree()
    const open = this.#open.get(volume) ?? this.#add(volume)
    const busy = open.step
    if (busy && busy.id !== order.stepId) {
      if (!busy.isDone) await this.#wait(busy)
      if (open.step?.isDone === false || this.#open.get(volume) !== open)
        throw new StatusError('Unavailable', `another deploy is seeding volume ${volume}`)
      requireFree()
    }
    const step = busy?.id === order.stepId ? busy : this.#start(volume, open, order)
    this.#closeWhenIdle(volume, open)
    await this.#wait(step)
    return make(v1.SeedReport, step.isDone ? await step.result : { running: true })
  }

  isWriting(volume: string): boolean {
    const { step } = this.#open.get(volume) ?? {}
    return step?.isWrite === true && !step.isDone
  }

  /**
   * Cancels the volume's running seed step if it is a write step, and waits until it has stopped.
   */
  async interrupt(volume: string): Promise<void> {
    const { step } = this.#open.get(volume) ?? {}
    if (!step?.isWrite) return
    step.abort.abort(
      new StatusError(
        'Aborted',
        'seeding was interrupted by a volume move, backup or checkpoint; deploy again',
      ),
    )
    await step.settled
  }

  #add(volume: string): OpenVolume {
    const idle = [...this.#open].find(([, { step }]) => step?.isDone)
    if (idle && this.#pool.inUse >= this.#pool.limit) this.#close(...idle)
    const release = this.#pool.tryAcquire()
    // Return an Unavailable error so that the client retries.
    if (!release)
      throw new StatusError('Unavailable', limitReached('volume_seeds', this.#pool.limit).message)
    const open = {
      record: new SeedRecord(),
      state: new SeedStateCache(),
      release,
      cancelTimer: () => undefined,
    }
    this.#open.set(volume, open)
    return open
  }

  #start(volume: string, open: OpenVolume, order: SeedOrder): RunningStep {
    const abort = new AbortController()
    const { signal } = abort
    const { record, state } = open
    const result = runSeedStep(this.#deps, { volume, order, record, state, signal })
    const finish = (): void => {
      step.isDone = true
    }
    const step: RunningStep = {
      id: order.stepId,
      isWrite: isSeedWrite(order),
      abort,
      result,
      settled: result.then(finish, finish),
      isDone: false,
    }
    return (open.step = step)
  }

  async #wait({ settled }: RunningStep): Promise<void> {
    await withTimeout(this.#deps.clock, WAIT_MS, 'seeding', settled).catch(() => undefined)
  }

  #closeWhenIdle(volume: string, open: OpenVolume): void {
    open.cancelTimer()
    open.cancelTimer = this.#deps.clock.after(IDLE_MS, () => {
      if (open.step?.isDone !== false) return this.#close(volume, open)
      open.step.abort.abort(new StatusError('Aborted', 'the client stopped responding'))
      this.#closeWhenIdle(volume, open)
    })
  }

  #close(volume: string, open: OpenVolume): void {
    open.cancelTimer()
    open.release()
    this.#open.delete(volume)
  }
}
