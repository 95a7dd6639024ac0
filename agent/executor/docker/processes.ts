import type { KernelFiles } from '../../../runtime/kernel-files.ts'

/**
 * Matches a zombie or dead process in /proc/PID/stat, where the state follows the command name in
 * parentheses (proc_pid_stat(5)).
 */
const EXITED = /^.*\) [ZX]/s
/** Index of `num_threads` among the fields that follow the command name. */
const THREADS_FIELD = 17

/**
 * Checks in /proc whether a container's process has exited. A busy engine can take seconds to
 * notice an exit, and reports the container as running until then.
 */
export class Processes {
  readonly #files: KernelFiles
  /**
   * Whether the agent shares a PID namespace with the engine. Set to true the first time a
   * container's process is found.
   */
  #areVisible = false
  readonly #onVisible: (() => void) | undefined

  /** @param onVisible called the first time a container's process is found */
  constructor(files: KernelFiles, onVisible?: () => void) {
    this.#files = files
    this.#onVisible = onVisible
  }

  get areVisible(): boolean {
    return this.#areVisible
  }

  /**
   * Whether the container's process has exited. Returns false if the engine's processes are not
   * visible to the agent.
   */
  hasExited(pid: number, containerId: string): boolean {
    return !this.isRunning(pid, containerId) && this.#areVisible
  }

  /** Whether the process is visible to the agent, belongs to the container and has not exited. */
  isRunning(pid: number, containerId: string): boolean {
    if (!this.#files.read(`/proc/${pid}/cgroup`)?.includes(containerId)) return false
    if (!this.#areVisible) this.#onVisible?.()
    this.#areVisible = true
    const stat = this.#files.read(`/proc/${pid}/stat`) ?? ''
    // A process whose main thread has exited looks like a zombie while its other threads run.
    const threads = Number(stat.slice(stat.lastIndexOf(') ') + 2).split(' ')[THREADS_FIELD])
    return !EXITED.test(stat) || threads > 1
  }
}
