import type { ContainerStatus } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { KernelFiles } from '../../../runtime/kernel-files.ts'
import type { Processes } from './processes.ts'

export interface KernelExitsDeps {
  readonly fs: Fs
  readonly kernelFiles: KernelFiles
  readonly processes: Pick<Processes, 'areVisible' | 'isRunning'>
  /** The agent's subdirectory of the data directory. */
  readonly stateDir: string
}

/**
 * Proves without the engine that a container has no process left. Another node may then start to
 * write the container's data, so every doubt counts as "still running".
 */
export class KernelExits {
  readonly #deps: KernelExitsDeps
  readonly #path: string

  constructor(deps: KernelExitsDeps) {
    this.#deps = deps
    this.#path = `${deps.stateDir}/pid-namespace`
  }

  /**
   * Records that the engine's processes are visible from this PID namespace. An agent that starts
   * after all containers have died could not find that out.
   */
  async recordVisibility(): Promise<void> {
    const namespace = this.#namespace()
    if (namespace && !(await this.#isRecorded())) await this.#deps.fs.write(this.#path, namespace)
  }

  async isGone({
    containerId,
    pid,
  }: Pick<ContainerStatus, 'containerId' | 'pid'>): Promise<boolean> {
    const { fs, kernelFiles, processes } = this.#deps
    if (containerId === '' || processes.isRunning(pid, containerId)) return false
    if (!processes.areVisible && !(await this.#isRecorded())) return false
    // The engine may have restarted the container, and processes in a shared PID namespace can
    // outlive the main process.
    const pids = (await fs.list('/proc')).map(Number).filter(Number.isInteger)
    if (pids.length === 0 || pids.some(each => processes.isRunning(each, containerId))) return false
    // Reads also fail when the agent is out of file descriptors.
    return kernelFiles.read('/proc/self/cgroup') !== undefined
  }

  async #isRecorded(): Promise<boolean> {
    const recorded = await this.#deps.fs.read(this.#path)
    return recorded !== undefined && decodeUtf8(recorded) === this.#namespace()
  }

  #namespace(): string | undefined {
    return this.#deps.kernelFiles.link('/proc/self/ns/pid')
  }
}
