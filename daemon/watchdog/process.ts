// Runs the watchdog as a child process, for as long as it has an order.
import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Watchdog, WatchdogOrder } from '../../agent/watchdog.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { moveToSiblingCgroup } from './cgroup.ts'
import { WATCHDOG_SCRIPT } from './script.ts'

const NAME = 'skein-watchdog'
/** The script kills every process whose cgroup contains the ID, so it must be complete. */
const CONTAINER_ID = /^[0-9a-f]{64}$/

export interface ProcessWatchdogDeps {
  readonly runDir: string
  readonly engineSocket: string
  readonly isInContainer: boolean
  readonly log: Log
  /** Called when `isWorking` has changed. */
  changed(): void
}

export class ProcessWatchdog implements Watchdog {
  readonly #deps: ProcessWatchdogDeps
  readonly #file: string
  #child: ChildProcess | undefined
  #token = ''
  /** An earlier daemon process may have left an order. */
  #mayHaveOrder = true
  #isWorking = true

  constructor(deps: ProcessWatchdogDeps) {
    this.#deps = deps
    this.#file = resolve(deps.runDir, 'watchdog')
  }

  /** False from a failure until a new process has survived from one order to the next. */
  get isWorking(): boolean {
    return this.#isWorking
  }

  arm({ containerIds, stopInMs, voidOnExitForMs }: WatchdogOrder): void {
    this.#mayHaveOrder = true
    try {
      if (!this.#child) this.#token = randomUUID()
      const uptimeMs = Number.parseFloat(readFileSync('/proc/uptime', 'utf8')) * 1_000
      const times = [stopInMs, voidOnExitForMs].map(ms => Math.round((uptimeMs + ms) / 10))
      const fields = [this.#token, ...times, ...containerIds.filter(id => CONTAINER_ID.test(id))]
      // The thread pool may be waiting for a slow disk, whereas the run directory is in memory.
      writeFileSync(`${this.#file}.tmp`, `${fields.join(' ')}\n`, { mode: 0o600 })
      renameSync(`${this.#file}.tmp`, this.#file)
      if (!this.#child) return this.#spawn()
      if (this.#isWorking) return
      this.#isWorking = true
      this.#deps.changed()
    } catch (error) {
      // The previous order would stop the containers although their lease has been renewed.
      this.disarm()
      this.#failed(messageOf(error))
    }
  }

  disarm(): void {
    if (!this.#mayHaveOrder) return
    this.#mayHaveOrder = false
    try {
      rmSync(this.#file, { force: true })
    } catch (error) {
      this.#child?.kill('SIGKILL')
      this.#failed(messageOf(error))
    }
    this.#child?.stdin?.destroy()
    this.#child = undefined
  }

  #spawn(): void {
    const { engineSocket, isInContainer, log } = this.#deps
    const args = [NAME, this.#file, this.#token, process.execPath, resolve(engineSocket)]
    // The script is passed in the environment to keep the output of `ps` readable.
    const child = spawn('sh', ['-c', 'eval "$SCRIPT"', ...args], {
      detached: true,
      cwd: '/',
      env: { PATH: process.env['PATH'], SCRIPT: WATCHDOG_SCRIPT },
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    const lost = (error: string): void => {
      if (this.#child !== child) return
      this.#child = undefined
      this.#failed(error)
    }
    this.#child = child
    child.on('error', error => lost(error.message))
    child.on('exit', (code, signal) => lost(`${NAME} exited with ${signal ?? `code ${code}`}`))
    child.unref()
    try {
      if (child.pid) moveToSiblingCgroup(child.pid, NAME, isInContainer)
    } catch (error) {
      log.warn("failed to move the watchdog out of the daemon's cgroup", {
        error: messageOf(error),
      })
    }
    child.stdin.on('error', error => lost(error.message)).write('\n')
  }

  #failed(error: string): void {
    if (!this.#isWorking) return
    this.#isWorking = false
    this.#deps.log.error('the fencing watchdog failed; will retry', { error })
    this.#deps.changed()
  }
}
