// Inspects a task's container, allowing for an engine that reports exits and OOM kills late.
import type { Task } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { containerName } from '../../../services/task/task.ts'
import type { ContainerInspectData } from './adapter.ts'
import type { ControllerDeps } from './controller-deps.ts'
import type { OomCause } from '../../memory/kill-log.ts'

/** The engine may report an out-of-memory kill up to this long after the container's exit. */
const OOM_LAG_MS = 250
/** How long to wait for a busy engine to notice that a container has exited. */
const EXIT_LAG_MS = 10_000
const EXIT_POLL_MS = 100
const SIGKILL_EXIT = 137

export type ExplainedInspect = ContainerInspectData & { readonly oomCause?: OomCause }

/**
 * Corrects OOMKilled for a failed container with what the kernel has logged. The engine sets it for
 * a kill at any time in the container's life, and under cgroup v1 misses a shortage of the host.
 */
export function withOomCause(
  { memory }: Pick<ControllerDeps, 'memory'>,
  taskId: string,
  inspect: ContainerInspectData,
): ExplainedInspect {
  const { State: state } = inspect
  if (state.Pid > 0 || (state.ExitCode === 0 && !state.OOMKilled)) return inspect
  const oomCause = memory?.causeOfExit(taskId, Date.parse(state.FinishedAt))
  if (!oomCause) return inspect
  if (oomCause !== 'unrelated')
    return { ...inspect, State: { ...state, OOMKilled: true }, oomCause }
  return { ...inspect, State: { ...state, OOMKilled: false } }
}

export class ContainerInspector {
  readonly #deps: ControllerDeps
  readonly #task: Task
  readonly #name: string
  readonly #isStopping: () => boolean
  #waited = false

  constructor(task: Task, deps: ControllerDeps, isStopping: () => boolean) {
    this.#deps = deps
    this.#task = task
    this.#name = containerName(task)
    this.#isStopping = isStopping
  }

  async inspect(): Promise<ExplainedInspect | undefined> {
    const found = await this.#settled()
    if (!found) return undefined
    this.#deps.memory?.observed(this.#task, found)
    return withOomCause(this.#deps, this.#task.id, await this.#withMemoryKill(found))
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
    if (!outOfMemory.has(this.#task.id) && !this.#waited) await sleep(clock, OOM_LAG_MS)
    this.#waited = true
    if (!outOfMemory.has(this.#task.id)) return inspect
    return { ...inspect, State: { ...state, OOMKilled: true } }
  }
}
