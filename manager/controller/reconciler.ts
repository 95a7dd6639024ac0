import { abortable } from '../../runtime/abort.ts'
import { StatusError } from '../../runtime/errors.ts'
import { Loop } from '../../runtime/loop.ts'
import { FAST } from '../../runtime/instruments.ts'
import type { LoopDeps, LeaderLoop } from './loop.ts'
import {
  duration,
  type GaugeReaders,
  incrementCounter,
  readGauges,
} from '../metrics/instruments.ts'
import type { LoopWriter } from './writer.ts'
import type { StoreChange, ReadTx } from '../state/store/types.ts'

const DEBOUNCE_MS = 1
const REST = { share: 1, maxMs: 100, fromMs: 10 }
const RESYNC_MS = 60_000
/** The number of tasks that the leader may rescan per resync interval. */
const RESYNC_TASKS = 10_000

export interface ReconcilerOptions {
  readonly name: string
  /**
   * Inspects a committed change and returns true to request a reconciliation pass. If the watch has
   * missed changes, `reset` is called instead.
   */
  notice(change: StoreChange): boolean
  /**
   * Discards the tracked changes, so that the next pass checks all objects. Also called when the
   * loop starts.
   */
  reset?(): void
  /** Queues work for all objects. Called before the first pass after each reset. */
  readonly scan?: (tx: ReadTx) => void
  /**
   * Runs one reconciliation pass, writing through `writer`. May return the wall-clock time at which
   * to run the next pass even if nothing has changed.
   */
  pass(writer: LoopWriter): Promise<number | undefined>
  /**
   * Delay between the first trigger and the pass. Defaults to 1 ms, because changes that arrive
   * during a pass are batched into the next pass anyway.
   */
  readonly debounceMs?: number
  /**
   * Interval between full resyncs, which ensure that a missed event only causes a delay. Defaults
   * to one minute per 10,000 tasks in the cluster, with a minimum of one minute.
   */
  readonly resyncMs?: number
  /** Gauges that are read on each scrape while the loop is running. */
  readonly gauges?: GaugeReaders
}

/**
 * Runs one of the leader's control loops. It watches the store, calls `notice` for each change, and
 * runs a debounced reconciliation pass. A failed pass is retried with backoff.
 */
export class Reconciler implements LeaderLoop {
  readonly name: string
  readonly #deps: LoopDeps
  readonly #options: ReconcilerOptions
  readonly #writer: LoopWriter
  #loop: Loop | undefined
  #unwatch: (() => void) | undefined
  #unlisten: (() => void) | undefined
  #cancelResync: (() => void) | undefined
  #cancelGauges: (() => void) | undefined
  /** The rescan budget, in tasks, that has accumulated since the last full resync. */
  #examinable = 0
  #stopping = new AbortController()
  #isScanDue = true

  constructor(deps: LoopDeps, options: ReconcilerOptions) {
    this.name = options.name
    this.#deps = deps
    this.#options = options
    this.#writer = deps.writer(options.name)
  }

  start(): void {
    const { store, clock, random, log, corrections } = this.#deps
    const { name, debounceMs = DEBOUNCE_MS } = this.#options
    const loop = new Loop({
      name,
      clock,
      random,
      log,
      debounceMs,
      rest: REST,
      pass: () => this.#pass(),
    })
    this.#loop = loop
    this.#stopping = new AbortController()
    this.#cancelGauges = readGauges(this.#deps.registry, this.#options.gauges ?? {})
    this.reset()
    this.#unwatch = store.watch(batch => {
      if (batch.reset) this.reset()
      let wanted = batch.reset === true
      for (const change of batch.changes) wanted = this.#options.notice(change) || wanted
      if (wanted) loop.trigger()
    })
    this.#unlisten = corrections.listen(() => {
      this.reset()
      loop.trigger()
    })
    this.#scheduleResync()
    loop.trigger()
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#unwatch?.()
    this.#unlisten?.()
    this.#cancelResync?.()
    this.#cancelGauges?.()
    await this.#loop?.stop()
    this.#loop = undefined
  }

  /** Forces the next reconciliation pass to check all objects. */
  reset(): void {
    this.#isScanDue = true
    this.#options.reset?.()
  }

  /** Requests a reconciliation pass for a reason other than a store change. */
  trigger(): void {
    this.#loop?.trigger()
  }

  /**
   * Waits for a request made during a reconciliation pass, but gives up when the loop is stopped.
   * @throws StatusError Cancelled if stop() is called first
   */
  untilStopped<T>(work: Promise<T>): Promise<T> {
    const stopped = (): StatusError =>
      new StatusError('Cancelled', 'this manager is no longer the leader')
    return abortable(work, this.#stopping.signal, stopped)
  }

  get isStopped(): boolean {
    return this.#stopping.signal.aborted
  }

  async #pass(): Promise<void> {
    const { store, clock, registry } = this.#deps
    const labels = { controller: this.name }
    const begunMs = clock.monotonic()
    let result = 'error'
    if (this.#writer.release()) this.reset()
    try {
      const { scan } = this.#options
      if (scan && this.#isScanDue) store.view(scan)
      this.#isScanDue = false
      const dueMs = await this.#options.pass(this.#writer)
      if (dueMs !== undefined) this.#loop?.triggerIn(dueMs - clock.now())
      result = 'ok'
    } finally {
      this.#loop?.triggerIn(this.#writer.dueMs - clock.monotonic())
      duration(registry, 'skein_reconcile_duration_seconds', FAST, labels).observe(
        (clock.monotonic() - begunMs) / 1_000,
      )
      incrementCounter(registry, 'skein_reconcile_total', { ...labels, result })
    }
  }

  #scheduleResync(): void {
    const { resyncMs } = this.#options
    this.#cancelResync = this.#deps.clock.after(resyncMs ?? RESYNC_MS, () => {
      if (resyncMs !== undefined || this.#isResyncDue()) {
        this.reset()
        this.#loop?.trigger()
      }
      this.#scheduleResync()
    })
  }

  #isResyncDue(): boolean {
    this.#examinable += RESYNC_TASKS
    if (this.#examinable < this.#deps.store.view(tx => tx.list('task').length)) return false
    this.#examinable = 0
    return true
  }
}
