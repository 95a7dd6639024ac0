// Runs the watchdog as a child process, for as long as it has an order.
import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { readFileSync, rmSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Watchdog, WatchdogOrder } from '../../agent/watchdog.ts'
import { splitAddress } from '../../runtime/address.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { replaceFileSync } from '../../runtime/replace-file.ts'
import { leaveCgroups } from './cgroup.ts'
import { WATCHDOG_SCRIPT } from './script.ts'
import { onScriptEnd, startScript, type WatchdogHost } from './shell.ts'

/** The command line does not contain "skein", so that `pkill -f skein` leaves the fence intact. */
const NAME = 'volume-watchdog'
/** The script kills every process whose cgroup contains the ID, so it must be complete. */
const CONTAINER_ID = /^[0-9a-f]{64}$/

export interface ProcessWatchdogDeps extends WatchdogHost {
  readonly runDir: string
  readonly engineSocket: string
  readonly volumeListen: string
  readonly hostRoot: string
  readonly log: Log
  /** Called when `isWorking` has changed. */
  changed(): void
}

export class ProcessWatchdog implements Watchdog {
  readonly #deps: ProcessWatchdogDeps
  readonly #file: string
  #child: ChildProcess | undefined
  #token = ''
  #containerIds: readonly string[] = []
  /** An earlier daemon process may have left an order. */
  #mayHaveOrder = true
  #isWorking = true

  constructor(deps: ProcessWatchdogDeps) {
    this.#deps = deps
    this.#file = resolve(deps.runDir, 'watchdog')
  }

  /** False from a failure until a new process is ready and independent of the daemon. */
  get isWorking(): boolean {
    return this.#isWorking
  }

  /** Whether the watchdog stops this container if the daemon dies. */
  fences(containerId: string): boolean {
    return this.#containerIds.includes(containerId)
  }

  arm({ containerIds, stopInMs }: WatchdogOrder): void {
    this.#containerIds = containerIds
    this.#mayHaveOrder = true
    try {
      if (!this.#child) this.#token = randomUUID()
      const uptimeMs = Number.parseFloat(readFileSync('/proc/uptime', 'utf8')) * 1_000
      const stopAt = Math.round((uptimeMs + stopInMs) / 10)
      const fields = [this.#token, stopAt, ...containerIds.filter(id => CONTAINER_ID.test(id))]
      // The thread pool may be waiting for a slow disk, whereas the run directory is in memory.
      replaceFileSync(this.#file, `${this.#file}.tmp`, `${fields.join(' ')}\n`, { mode: 0o600 })
      if (!this.#child) this.#spawn()
    } catch (error) {
      // The previous order would stop the containers although their lease has been renewed.
      this.disarm()
      this.#failed(messageOf(error))
    }
  }

  disarm(): void {
    this.#containerIds = []
    if (!this.#mayHaveOrder) return
    this.#mayHaveOrder = false
    try {
      rmSync(this.#file, { force: true })
    } catch (error) {
      if (this.#child?.pid) process.kill(-this.#child.pid, 'SIGKILL')
      this.#failed(messageOf(error))
    }
    this.#child?.stdin?.destroy()
    this.#child = undefined
  }

  #spawn(): void {
    const child = this.#startScript()
    const lost = (error: string): void => {
      if (this.#child !== child) return
      this.#child = undefined
      this.#failed(error)
    }
    this.#child = child
    onScriptEnd(NAME, child, lost)
    child.unref()
    child.stdout?.once('data', () => child.stdout?.destroy())
    try {
      if (child.pid) leaveCgroups(child.pid, this.#deps.isInContainer, this.#deps.hostRoot)
      child.stdout?.once('data', () => this.#ready(child))
    } catch (error) {
      // The process is still useful, but the managers must not count on it.
      this.#failed(`it would be killed together with the daemon: ${messageOf(error)}`)
    }
    child.stdin?.write('\n')
  }

  #startScript(): ChildProcess {
    const { engineSocket, runDir, volumeListen } = this.#deps
    const { host, port } = splitAddress(volumeListen)
    const variables = {
      FILE: this.#file,
      TOKEN: this.#token,
      SOCKET: resolve(engineSocket),
      TASK_FILES: resolve(runDir, 'files'),
      HOST: host,
      PORT: String(port),
    }
    return startScript(NAME, WATCHDOG_SCRIPT, variables, this.#deps)
  }

  #ready(child: ChildProcess): void {
    if (this.#child !== child || this.#isWorking) return
    this.#isWorking = true
    this.#deps.changed()
  }

  #failed(error: string): void {
    if (!this.#isWorking) return
    this.#isWorking = false
    this.#deps.log.error('the fencing watchdog failed; a failover may need --force', { error })
    this.#deps.changed()
  }
}
