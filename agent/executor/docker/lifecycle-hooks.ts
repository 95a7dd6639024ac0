import { abortAfter } from '../../../runtime/deadline.ts'
import type { Task } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { containerName } from '../../../services/task/task.ts'
import type { EngineAdapter } from './adapter.ts'
import { containerSpec } from './convert.ts'

/**
 * Time between the stop signal and the kill if the pre_stop commands have used up the whole grace
 * period.
 */
const LAST_GRACE_MS = 1_000

interface HookDeps {
  readonly adapter: EngineAdapter
  readonly clock: Clock
  readonly log: Log
}

/**
 * Runs the post_start and pre_stop commands of one task's container. The post_start commands are
 * not run again after an agent restart.
 */
export class LifecycleHooks {
  readonly #deps: HookDeps
  readonly #name: string
  #isStarting = false
  #error = ''
  /** True if the pre_stop commands have run, are running, or must be skipped. */
  #hasPreStopped = false

  constructor(task: Task, deps: HookDeps) {
    this.#deps = deps
    this.#name = containerName(task)
  }

  /** Whether the post_start commands are running. */
  get isStarting(): boolean {
    return this.#isStarting
  }

  /**
   * The error from a failed post_start command, or an empty string if none failed. A failure means
   * that the container must be stopped.
   */
  get error(): string {
    return this.#error
  }

  /**
   * Runs the post_start commands. A failure is ignored if the container is being stopped, or if it
   * has exited in the meantime, because the exit is reported with its own reason.
   */
  async postStart(task: Task, isStopping: () => boolean): Promise<void> {
    const { adapter, log } = this.#deps
    this.#isStarting = true
    const { signal } = new AbortController()
    try {
      await adapter.runHooks(this.#name, 'post_start', containerSpec(task).postStart, signal)
    } catch (error) {
      log.warn('post_start command failed', { error: messageOf(error) })
      const inspect = await adapter.inspect(this.#name).catch(() => undefined)
      if (inspect?.State.Running === true && !isStopping()) {
        this.#error = messageOf(error)
        this.#hasPreStopped = true
      }
    }
    this.#isStarting = false
  }

  /**
   * Runs the pre_stop commands once.
   * @returns the remaining grace period, which is at least one second
   */
  async preStop(task: Task, graceMs: number): Promise<number> {
    const { adapter, clock, log } = this.#deps
    const { preStop } = containerSpec(task)
    if (preStop.length === 0 || this.#hasPreStopped) return graceMs
    this.#hasPreStopped = true
    const sinceMs = clock.monotonic()
    await abortAfter(clock, graceMs, limit =>
      adapter.runHooks(this.#name, 'pre_stop', preStop, limit),
    ).catch((error: unknown) => log.warn('pre_stop command failed', { error: messageOf(error) }))
    return Math.max(graceMs - (clock.monotonic() - sinceMs), LAST_GRACE_MS)
  }
}
