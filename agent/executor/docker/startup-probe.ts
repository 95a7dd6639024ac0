// Runs a starting container's health check ahead of the engine, whose first probe comes only after
// a full interval. The engine's own start interval needs version 25 and a start period, which would
// also delay the detection of failures. These probes do not count towards the retries. They make a
// task RUNNING, but do not release its dependents (see confirmedHealth()).
import { abortAfter } from '../../../runtime/deadline.ts'
import { detach } from '../../../runtime/detach.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { readListeners } from '../listeners.ts'
import type { ContainerInspectData } from './adapter.ts'
import type { ControllerDeps } from './controller-deps.ts'
import { hasVisibleSockets } from './ports.ts'

const MIN_INTERVAL_MS = 1_000
/** The engine's default for both the interval and the timeout. */
const DEFAULT_MS = 30_000
const NS_PER_MS = 1e6

export class StartupProbe {
  readonly #deps: ControllerDeps
  #state: 'idle' | 'probing' | 'passed' | 'abandoned' = 'idle'
  #startedMs: number | undefined
  #dueMs: number | undefined

  constructor(deps: ControllerDeps) {
    this.#deps = deps
  }

  get hasPassed(): boolean {
    return this.#state === 'passed'
  }

  /** Starts a probe if one is due. Returns the time until the next call, if another is needed. */
  poll(inspect: ContainerInspectData): number | undefined {
    const { Interval = 0, StartInterval = 0 } = inspect.Config.Healthcheck ?? {}
    const nowMs = this.#deps.clock.monotonic()
    const ageMs = nowMs - (this.#startedMs ??= nowMs)
    const pauseMs = Math.ceil(Math.max(MIN_INTERVAL_MS, StartInterval / NS_PER_MS, ageMs / 10))
    const isEngineAsFast = 2 * pauseMs >= (Interval / NS_PER_MS || DEFAULT_MS)
    if (isEngineAsFast || this.#state === 'abandoned') return undefined
    this.#dueMs ??= nowMs + pauseMs
    if (nowMs < this.#dueMs) return this.#dueMs - nowMs
    this.#dueMs = nowMs + pauseMs
    if (this.#state === 'idle' && !inspect.State.Paused && !this.#isInitializing(inspect))
      detach(this.#deps.log, 'startup probe', this.#probe(inspect))
    return pauseMs
  }

  /**
   * Database images first run a temporary server that has no TCP port but passes the usual health
   * checks. Frequent probes would be sure to hit it.
   */
  #isInitializing(inspect: ContainerInspectData): boolean {
    return (
      Object.keys(inspect.Config.ExposedPorts ?? {}).some(port => port.endsWith('/tcp')) &&
      hasVisibleSockets(inspect, this.#deps.processes) &&
      readListeners(this.#deps.kernelFiles, inspect.State.Pid)?.ports.length === 0
    )
  }

  async #probe({ Id: id, Config: config }: ContainerInspectData): Promise<void> {
    const { adapter, clock, log } = this.#deps
    const { Test: [kind, ...args] = [], Timeout = 0 } = config.Healthcheck ?? {}
    const shell = (config as { Shell?: readonly string[] }).Shell ?? ['/bin/sh', '-c']
    const command = kind === 'CMD-SHELL' ? [...shell, ...args] : args
    this.#state = 'probing'
    try {
      const hasPassed = await abortAfter(clock, Timeout / NS_PER_MS || DEFAULT_MS, signal =>
        adapter.succeeds(id, command, signal),
      )
      this.#state = hasPassed ? 'passed' : 'idle'
      if (hasPassed) this.#deps.changed()
    } catch (error) {
      // The engine's API cannot kill a command that hangs, so further probes could pile up.
      this.#state = 'abandoned'
      log.debug('startup probe did not finish; waiting for the engine', { error: messageOf(error) })
    }
  }
}
