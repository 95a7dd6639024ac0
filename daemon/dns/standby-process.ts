// Passes the DNS port between the daemon and the standby (standby.ts).
// @see docs/design/network.md#standby
import { type ChildProcess, spawn } from 'node:child_process'
import { openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { DnsStandby } from '../../agent/network/dns/server.ts'
import { type DnsHandler, listenUdp } from '../../agent/network/dns/sockets.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { DNS_PORT } from '../../services/net/reserved-ports.ts'
import type { DaemonConfig } from '../options.ts'
import { leaveCgroups } from '../watchdog/cgroup.ts'
import { STANDBY_NAME, type StandbyOrder } from './order.ts'

/** Only a shell runs until standard input closes, which it also does if the daemon is killed. */
const SCRIPT = 'read -r _; exec /proc/self/fd/3 --v8-pool-size=1 - "$0" </proc/self/fd/4'
const START_MS = 8_000
const REBIND_MS = 20
const REBINDS = 100

export interface StandbyProcessDeps {
  readonly clock: Clock
  readonly log: Log
  readonly config: Pick<DaemonConfig, 'runDir' | 'dataDir' | 'hostRoot'>
  readonly stateDir: string
}

export class StandbyProcess implements DnsStandby {
  readonly #deps: StandbyProcessDeps
  readonly #pidFile: string
  readonly #program = resolve(import.meta.dirname, `${STANDBY_NAME}.cjs`)
  /** Node.js and the program stay open, because an upgrade replaces them before the stop. */
  readonly #files: readonly number[] | undefined
  #waiting: ChildProcess | undefined
  #lastFailure = ''

  constructor(deps: StandbyProcessDeps) {
    this.#deps = deps
    this.#pidFile = resolve(deps.config.runDir, STANDBY_NAME)
    try {
      this.#files = ['/proc/self/exe', this.#program].map(path => openSync(path, 'r'))
    } catch (error) {
      this.#failed(error)
    }
  }

  async takeOver(
    addresses: readonly string[],
    handler: DnsHandler,
    listen: () => Promise<readonly string[]>,
  ): Promise<readonly string[]> {
    if (this.#waiting || !this.#runningPid()) return listen()
    // Two processes can share a UDP port, whereas the TCP port is free once the standby is gone.
    const interim = await Promise.allSettled(
      addresses.map(address => listenUdp(address, DNS_PORT, handler, () => undefined)),
    )
    this.dismiss()
    for (let attempt = 1; ; attempt++) {
      await sleep(this.#deps.clock, REBIND_MS)
      const problems = await listen()
      if (problems.length > 0 && attempt < REBINDS) continue
      for (const each of interim) if (each.status === 'fulfilled') await each.value.close()
      return problems
    }
  }

  arm(nodeId: string): void {
    if (this.#waiting || !this.#files) return
    const order: StandbyOrder = {
      nodeId,
      stateDir: resolve(this.#deps.stateDir),
      pidFile: this.#pidFile,
      lockFile: resolve(this.#deps.config.dataDir, 'lock'),
      program: this.#program,
    }
    const { hostRoot } = this.#deps.config
    const isInContainer = hostRoot !== '/'
    // Like the watchdog, the standby must outlive the daemon's container and its files.
    const prefix = isInContainer ? ['nsenter', '-t', '1', '-m', '--'] : []
    const [program, ...args] = [...prefix, '/bin/sh', '-c', SCRIPT, STANDBY_NAME]
    try {
      const child = spawn(program, args, {
        detached: true,
        cwd: '/',
        env: { PATH: process.env['PATH'], ORDER: JSON.stringify(order) },
        stdio: ['pipe', 'pipe', 'ignore', ...this.#files],
      })
      this.#waiting = child
      child.on('error', error => this.#failed(error))
      child.on('close', () => {
        if (this.#waiting === child) this.#waiting = undefined
      })
      writeFileSync(this.#pidFile, String(child.pid), { mode: 0o600 })
      if (isInContainer && child.pid) leaveCgroups(child.pid, true, hostRoot)
    } catch (error) {
      this.dismiss()
      this.#failed(error)
    }
  }

  dismiss(): void {
    const waiting = this.#waiting
    this.#waiting = undefined
    try {
      const pid = waiting?.pid ?? this.#runningPid()
      if (pid) process.kill(pid, 'SIGKILL')
      rmSync(this.#pidFile, { force: true })
    } catch (error) {
      this.#failed(error)
    }
  }

  async handOver(): Promise<void> {
    const child = this.#waiting
    if (!child) return
    this.#waiting = undefined
    const listening = new Promise((done, reject) => {
      child.stdout?.once('data', done).on('error', reject)
      child.once('close', (code, signal) => reject(new Error(`exited with ${signal ?? code}`)))
    })
    child.stdin?.destroy()
    await withTimeout(this.#deps.clock, START_MS, STANDBY_NAME, listening).catch((error: unknown) =>
      this.#failed(error),
    )
  }

  #runningPid(): number | undefined {
    try {
      const pid = Number(readFileSync(this.#pidFile, 'utf8'))
      const argv = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')
      return argv.includes(STANDBY_NAME) ? pid : undefined
    } catch {
      // No standby was started, or it has exited.
      return undefined
    }
  }

  #failed(error: unknown): void {
    if (messageOf(error) === this.#lastFailure) return
    this.#lastFailure = messageOf(error)
    this.#deps.log.warn(
      'the DNS standby failed; names may not resolve while the daemon is stopped',
      {
        error: messageOf(error),
      },
    )
  }
}
