// Detects that the engine keeps restarting a standalone container. The engine's state alone does
// not show this: between crashes the container is "running" with exit code 0, and `RestartCount`
// includes restarts from long ago.
import type { ContainerCrashLoop } from '../../proto/index.ts'
import { LOOP_FROM, STABLE_RUN_MS } from '../../services/task/crash.ts'

/** A container that has been running for this long is not reported, unless it exits again. */
export const RECOVERED_MS = 60_000
/** As in Docker Engine, a run of this length is a successful start. */
const SUCCESSFUL_RUN_MS = 10_000
/** The exit codes of SIGKILL and SIGTERM, which `docker stop` sends. */
const STOP_EXIT_CODES: ReadonlySet<number> = new Set([137, 143])

/** The parts of the engine's inspect output that describe restarts. */
export interface InspectedRestarts {
  readonly RestartCount: number
  readonly HostConfig?: {
    readonly RestartPolicy?: { readonly MaximumRetryCount?: number | undefined } | undefined
  }
  readonly State: {
    readonly Status: string
    readonly ExitCode: number
    readonly OOMKilled: boolean
    readonly StartedAt: string
  }
}

export interface CrashLoopVerdict {
  readonly crashLoop: ContainerCrashLoop | null
  /** The time until the loop is over if the container keeps running. No event marks that moment. */
  readonly recheckInMs?: number
}

export class CrashLoopDetector {
  /** The engine's restart count before the current series of crashes. */
  #baseline = 0
  #count = 0
  /** Start time of the run that the previous observation saw, in Unix ms. */
  #startedMs = Number.NaN
  #exit: Omit<ContainerCrashLoop, 'restarts'> = { oomKilled: false }

  /** Call this with every inspection of the container. */
  observe(inspect: InspectedRestarts, nowMs: number): CrashLoopVerdict {
    const { RestartCount: count, State: state } = inspect
    const startedMs = Date.parse(state.StartedAt)
    const runMs = nowMs - startedMs
    const isRestarting = state.Status === 'restarting'
    // `docker start` and `docker restart` reset the engine's count.
    if (count < this.#count) this.#reset(0)
    if (count > this.#count && nowMs - this.#startedMs >= STABLE_RUN_MS) this.#reset(count - 1)
    if (count > this.#count && isRestarting && state.ExitCode === 0 && runMs >= SUCCESSFUL_RUN_MS)
      this.#reset(count)
    if (isRestarting) this.#exit = { exitCode: state.ExitCode, oomKilled: state.OOMKilled }
    this.#count = count
    this.#startedMs = startedMs

    if (hasExhaustedRetries(inspect))
      return {
        crashLoop: { restarts: count, exitCode: state.ExitCode, oomKilled: state.OOMKilled },
      }
    const restarts = count - this.#baseline
    const isUnproven = state.Status === 'running' && runMs < RECOVERED_MS
    if (restarts < LOOP_FROM || !(isRestarting || isUnproven)) return { crashLoop: null }
    const crashLoop = { ...this.#exit, restarts }
    return isRestarting ? { crashLoop } : { crashLoop, recheckInMs: RECOVERED_MS - runMs }
  }

  #reset(baseline: number): void {
    this.#baseline = baseline
    this.#exit = { oomKilled: false }
  }
}

/** Whether the container has failed again after the last restart that `on-failure:N` allows. */
function hasExhaustedRetries({ RestartCount, HostConfig, State }: InspectedRestarts): boolean {
  const retries = HostConfig?.RestartPolicy?.MaximumRetryCount ?? 0
  const hasFailed =
    State.ExitCode !== 0 && (State.OOMKilled || !STOP_EXIT_CODES.has(State.ExitCode))
  return State.Status === 'exited' && hasFailed && retries > 0 && RestartCount >= retries
}
