// Inspects a task's container, allowing for an engine that reports exits and OOM kills late.
import type { Task } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { containerName } from '../../../services/model/task.ts'
import type { ContainerInspectData } from './adapter.ts'
import type { ControllerDeps } from './controller-deps.ts'

/** The engine may report an out-of-memory kill up to this long after the container's exit. */
const OOM_LAG_MS = 250
/** How long to wait for a busy engine to notice that a container has exited. */
const EXIT_LAG_MS = 10_000
const EXIT_POLL_MS = 100
const SIGKILL_EXIT = 137

export class ContainerInspector {
  readonly #deps: ControllerDeps
  readonly #taskId: string
  readonly #name: string
  readonly #isStopping: () => boolean
  #waited = false

  constructor(task: Task, deps: ControllerDeps, isStopping: () => boolean) {
    this.#deps = deps
    this.#taskId = task.id
    this.#name = containerName(task)
    this.#isStopping = isStopping
  }

  async inspect(): Promise<ContainerInspectData | undefined> {
    const found = await this.#settled()
    return found && this.#withMemoryKill(found)
  }

  /** Inspects the container. If its process has already exited, waits for the engine to notice. */
  async #settled(): Promise<ContainerInspectData | undefined> {
    const { adapter, clock, processes } = this.#deps
    const untilMs = clock.monotonic() + EXIT_LAG_MS
    for (;;) {
      const inspect = await adapter.inspect(this.#name)
      const hasExited =
        inspect?.State.Status === 'running' && processes.hasExited(inspect.State.Pid, inspect.Id)
      if (!hasExited || clock.monotonic() >= untilMs) return inspect
      await sleep(clock, EXIT_POLL_MS)
    }
  }

  /**
   * Sets OOMKilled if the engine emitted an OOM event for the container. Under load, the engine may
   * detect the kill only after the exit, and then never records it in the container's state.
   */
  async #withMemoryKill(inspect: ContainerInspectData): Promise<ContainerInspectData> {
    const { State: state, HostConfig: host } = inspect
    const suspect = !state.Running && state.ExitCode === SIGKILL_EXIT && !state.OOMKilled
    if (!suspect || this.#isStopping() || !host.Memory) return inspect
    const { clock, outOfMemory } = this.#deps
    if (!outOfMemory.has(this.#taskId) && !this.#waited) await sleep(clock, OOM_LAG_MS)
    this.#waited = true
    if (!outOfMemory.has(this.#taskId)) return inspect
    return { ...inspect, State: { ...state, OOMKilled: true } }
  }
}
