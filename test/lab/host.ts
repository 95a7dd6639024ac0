import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createCgroup, removeCgroup } from './cgroups.ts'
import { HostDisk } from './disk.ts'
import * as engine from './engine.ts'
import { engineTitle } from './engine-build.ts'
import { LabError } from './errors.ts'
import * as holder from './holder.ts'
import { withLock } from './lock.ts'
import { type HostLayout, type LabRecord, switchLayout } from './layout.ts'
import { type HostMemory, limitMemory, readMemory } from './memory.ts'
import { cutCable, hostsFile, plugIn, unplug } from './network.ts'
import { hostProcesses, killHostProcesses, residentBytes } from './processes.ts'
import { type RunOptions, type RunResult, run } from './run.ts'
import { slowDisk } from './slow-disk.ts'

export interface ExecOptions extends RunOptions {
  /**
   * Working directory on the host.
   * @default the current working directory
   */
  readonly cwd?: string
}

export interface HostStatus {
  readonly name: string
  readonly address: string
  readonly power: 'on' | 'off'
  /** The engine's state. It is `none` on the client host, which has no engine. */
  readonly engine: 'up' | 'down' | 'none'
  /** The engine's version, or '' on the client host. */
  readonly engineVersion: string
  readonly processes: number
  /** Total resident memory of the host's processes. Shared pages are counted once per process. */
  readonly residentBytes: number
}

/**
 * A simulated machine in the lab. The object is stateless and reads everything from the kernel and
 * the lab's directory.
 */
export class Host {
  readonly name: string
  readonly address: string
  readonly dir: string
  /** Files in the host's private /home, /mnt, /opt and /srv. */
  readonly disk: HostDisk
  readonly dockerSocket: string
  /** The host's engine version, such as `28.5.2`, or '' if it has no engine. */
  readonly engineTitle: string
  readonly #layout: HostLayout
  readonly #record: LabRecord

  constructor(layout: HostLayout, record: LabRecord) {
    this.name = layout.name
    this.address = layout.address
    this.dir = layout.dir
    this.disk = new HostDisk(layout.dir)
    this.dockerSocket = engine.dockerSocket(layout)
    this.engineTitle = layout.engine ? engineTitle(layout.engine) : ''
    this.#layout = layout
    this.#record = record
  }

  /**
   * Runs a command on the host and waits for it to exit.
   * @throws {LabError} if the host is off or the command times out
   */
  async exec(argv: readonly string[], options: ExecOptions = {}): Promise<RunResult> {
    return run(this.command(argv, options.cwd), {
      ...options,
      env: holder.hostEnv(options.env, this.#layout.client?.path),
      title: `${argv.join(' ')} on ${this.name}`,
    })
  }

  /** Starts a long-running process on the host. `kill` and `down` terminate it. */
  async spawn(argv: readonly string[], options: holder.SpawnOptions): Promise<{ pid: number }> {
    const { pid } = await holder.spawnInHost(this.#layout, argv, options)
    return { pid }
  }

  /**
   * Returns the command line that runs `argv` on the host, for callers that spawn the process
   * themselves.
   */
  command(argv: readonly string[], cwd?: string): string[] {
    return holder.enter(this.#layout, argv, cwd)
  }

  /**
   * Creates a cgroup below the host's cgroup. It is removed when the host is powered off.
   * @returns the files to write a PID to, one for each hierarchy
   */
  createCgroup(name: string): readonly string[] {
    return createCgroup(this.#layout.cgroup, name)
  }

  /**
   * Bounds the memory of the host's engine, daemon and containers together, across power cycles.
   * Under cgroup v1, what the engine and the daemon have already allocated is not counted.
   */
  limitMemory(mib: number): void {
    limitMemory(this.#layout, mib)
  }

  /** Returns the memory usage of a host that has a limit. */
  memory(): HostMemory {
    return readMemory(this.#layout)
  }

  /** Delays every durable write of the running daemon, until it exits or the delay is set to 0. */
  slowDisk(delayMs: number): Promise<void> {
    return slowDisk(this.#layout, delayMs)
  }

  /** Returns the command line of the engine, for callers that start the engine themselves. */
  engineCommand(): readonly string[] {
    return engine.engineCommand(this.#layout, this.#record)
  }

  /** Layout of the engine's image store. */
  imageStore(): engine.ImageStore {
    return engine.imageStore(this.#layout, this.#record)
  }

  /** Returns the environment variables needed to run a command line built by `command`. */
  env(): Record<string, string> {
    return holder.hostEnv({}, this.#layout.client?.path)
  }

  /**
   * Runs the docker CLI against this host's engine.
   * @returns its output without the last newline
   */
  async docker(...args: string[]): Promise<string> {
    this.#needEngine()
    return engine.docker(this.#layout, args)
  }

  /**
   * Simulates a power failure: disconnects the host and then kills every process. The contents of
   * /run are lost.
   */
  kill(): Promise<void> {
    return withLock(this.#powerLock(), () => this.#powerOff())
  }

  /**
   * Powers the host on with a fresh /run and network namespace, and the same disk. Resolves once
   * the engine responds.
   */
  start(): Promise<void> {
    return withLock(this.#powerLock(), () => this.#powerUp())
  }

  async stopEngine(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    await engine.stopEngine(this.#layout, signal)
  }

  async startEngine(): Promise<void> {
    if (this.#layout.engine) await engine.startEngine(this.#layout, this.#record)
  }

  /** Returns whether the host is powered on, even if its engine is down. */
  alive(): Promise<boolean> {
    return Promise.resolve(holder.holderOf(this.#layout) !== undefined)
  }

  /** Returns the engine's PID in the root namespace, or undefined if it is not running. */
  enginePid(): number | undefined {
    return engine.engineProcess(this.#layout)?.pid
  }

  async status(): Promise<HostStatus> {
    const processes = hostProcesses(this.#layout.cgroup, holder.holderOf(this.#layout)?.netns)
    const engineState = (await engine.answers(this.#layout)) ? 'up' : 'down'
    return {
      name: this.name,
      address: this.address,
      power: (await this.alive()) ? 'on' : 'off',
      engine: this.#layout.engine ? engineState : 'none',
      engineVersion: this.engineTitle,
      processes: processes.length,
      residentBytes: residentBytes(processes),
    }
  }

  /** Deletes the host's disk, which `kill` leaves intact. */
  erase(): void {
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 })
  }

  async #powerOff(): Promise<void> {
    const sw = switchLayout(this.#record)
    const isWired = sw.name !== this.name && holder.holderOf(sw) !== undefined
    if (isWired) await cutCable(sw, this.#layout)
    await killHostProcesses(this.#layout.cgroup, holder.holderOf(this.#layout))
    if (isWired) await unplug(sw, this.#layout)
    holder.forgetHolder(this.#layout)
    await removeCgroup(this.#layout.cgroup)
  }

  async #powerUp(): Promise<void> {
    if (await this.alive()) return this.startEngine()
    const etc = join(this.dir, 'etc')
    mkdirSync(etc, { recursive: true })
    writeFileSync(join(etc, 'hosts'), hostsFile(this.#record))
    writeFileSync(join(etc, 'hostname'), `${this.name}\n`)
    const { pid } = await holder.powerOn(this.#layout)
    await plugIn(switchLayout(this.#record), this.#layout, pid)
    const { engineDiskMiB, engineFileSystem } = this.#record
    if (this.#layout.engine && engineDiskMiB)
      await engine.mountDisk(this.#layout, engineDiskMiB, engineFileSystem)
    await this.startEngine()
  }

  #powerLock(): string {
    return `${this.dir}.lock`
  }

  #needEngine(): void {
    holder.needPower(this.#layout)
    if (!this.#layout.engine) throw new LabError(`host ${this.name} is a client without an engine`)
  }
}
