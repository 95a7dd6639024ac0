import type { NodeDescription } from '../proto/index.ts'
import type { Clock } from '../runtime/clock.ts'
import { withTimeout } from '../runtime/deadline.ts'
import { messageOf } from '../runtime/errors.ts'
import type { Executor } from './executor/types.ts'

export type NodeProblem = NodeDescription['problems'][number]

export interface ReadinessCheckerDeps {
  readonly clock: Clock
  readonly executor: Pick<Executor, 'checkResponsive'>
  /** Whether the kernel shows that a container has exited. */
  hasVanishedContainer(): Promise<boolean>
  /**
   * Reports host problems that are unrelated to the engine, such as data path or disk problems. If
   * omitted, none are reported.
   */
  readonly hostProblems?: (() => Promise<readonly NodeProblem[]>) | undefined
}

/** Interval at which to check whether the node can start tasks. */
export const CHECK_MS = 5_000
/**
 * How long the engine may be unresponsive before a problem is reported. A restarting engine
 * responds again within a few seconds, which should not cause tasks to be rescheduled. There is
 * no such delay if containers have died with the engine.
 */
const ENGINE_GRACE_MS = 8_000
/** Timeout for a single check of the engine or the host. */
const CHECK_TIMEOUT_MS = 5_000

/** Checks whether the node can start tasks. */
export class ReadinessChecker {
  readonly #deps: ReadinessCheckerDeps
  #unresponsiveSinceMs: number | undefined
  #isEngineDown = false

  constructor(deps: ReadinessCheckerDeps) {
    this.#deps = deps
  }

  /** Whether the last check reported that the engine does not respond. */
  get isEngineDown(): boolean {
    return this.#isEngineDown
  }

  /** Returns any problems that currently prevent the node from starting tasks. */
  async problems(): Promise<readonly NodeProblem[]> {
    const { clock, hostProblems = async () => [] } = this.#deps
    const host = withTimeout(clock, CHECK_TIMEOUT_MS, 'checking the disks', hostProblems()).catch(
      (error: unknown) => [{ part: 'disk', reason: messageOf(error) }],
    )
    return [...(await this.#engine()), ...(await host)]
  }

  async #engine(): Promise<readonly NodeProblem[]> {
    const { clock, executor } = this.#deps
    const startedMs = clock.monotonic()
    try {
      await withTimeout(
        clock,
        CHECK_TIMEOUT_MS,
        'waiting for Docker Engine to respond',
        executor.checkResponsive(),
      )
      this.#unresponsiveSinceMs = undefined
      this.#isEngineDown = false
      return []
    } catch (error) {
      this.#unresponsiveSinceMs ??= startedMs
      const isWithinGrace = clock.monotonic() - this.#unresponsiveSinceMs < ENGINE_GRACE_MS
      this.#isEngineDown ||= !isWithinGrace || (await this.#deps.hasVanishedContainer())
      return this.#isEngineDown ? [{ part: 'engine', reason: messageOf(error) }] : []
    }
  }
}
