import type Dockerode from 'dockerode'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { EngineNetwork, NetworkEngine } from './engine-network.ts'

/** How long a reconcile pass waits for an engine call. */
const WAIT_MS = 500
/** A call that has been running for this long is reported as a problem. */
const REPORT_AFTER_MS = 5_000
/** How long the result of a deferred call stays usable. */
const RESULT_MS = 30_000

interface LateResult {
  readonly atMs: number
  readonly result: Promise<unknown>
}

/**
 * Keeps a slow or frozen engine from delaying kernel updates. A slow call is deferred: it fails for
 * its caller and continues in the background, and other calls fail immediately until it returns. A
 * later pass that repeats the call receives its result, so a slow engine still makes progress.
 */
export class DeferringEngine implements NetworkEngine {
  readonly #engine: NetworkEngine
  readonly #clock: Clock
  readonly #onResponse: () => void
  readonly #deferred = new Set<Promise<unknown>>()
  readonly #results = new Map<string, LateResult>()
  /** Monotonic start time of the first call that was deferred since the engine last responded. */
  #silentSinceMs: number | undefined
  #hasDeferred = false

  /** @param onResponse called when a deferred call has returned */
  constructor(engine: NetworkEngine, clock: Clock, onResponse: () => void) {
    this.#engine = engine
    this.#clock = clock
    this.#onResponse = onResponse
  }

  /** Starts a reconcile pass. */
  begin(): void {
    this.#hasDeferred = false
    for (const [key, { atMs }] of this.#results)
      if (this.#clock.monotonic() - atMs > RESULT_MS) this.#results.delete(key)
  }

  /** Whether a call in this pass failed only because the engine is a little slow. */
  get isBusy(): boolean {
    const nowMs = this.#clock.monotonic()
    return this.#hasDeferred && nowMs - (this.#silentSinceMs ?? nowMs) < REPORT_AFTER_MS
  }

  list(): Promise<readonly EngineNetwork[]> {
    return this.#call('list', 'read', () => this.#engine.list())
  }

  users(id: string): Promise<number> {
    return this.#call(`users ${id}`, 'read', () => this.#engine.users(id))
  }

  processOf(taskId: string): Promise<number | undefined> {
    return this.#call(`process ${taskId}`, 'read', () => this.#engine.processOf(taskId))
  }

  create(options: Dockerode.NetworkCreateOptions): Promise<string> {
    return this.#call(`create ${options.Name}`, 'write', () => this.#engine.create(options))
  }

  remove(id: string): Promise<void> {
    return this.#call(`remove ${id}`, 'write', () => this.#engine.remove(id))
  }

  #call<T>(key: string, kind: 'read' | 'write', start: () => Promise<T>): Promise<T> {
    const late = this.#results.get(key)
    this.#results.delete(key)
    if (late) return late.result as Promise<T>
    if (this.#deferred.size > 0) return Promise.reject(this.#deferral())
    const startedMs = this.#clock.monotonic()
    const result = start()
    return new Promise((resolve, reject) => {
      const cancel = this.#clock.after(WAIT_MS, () => {
        this.#silentSinceMs ??= startedMs
        this.#deferred.add(result)
        reject(this.#deferral())
      })
      const settle = (isOk: boolean): void => {
        cancel()
        if (isOk) this.#silentSinceMs = undefined
        if (!this.#deferred.delete(result)) return
        // The next listing shows the effect of a successful write.
        if (kind === 'read' || !isOk)
          this.#results.set(key, { atMs: this.#clock.monotonic(), result })
        this.#onResponse()
      }
      result.then(
        () => settle(true),
        () => settle(false),
      )
      result.then(resolve, reject)
    })
  }

  #deferral(): StatusError {
    this.#hasDeferred = true
    return new StatusError('Unavailable', 'a request to the engine has not returned')
  }
}
