// Passes the DNS port between the daemon and the standby (standby.ts).
// @see docs/design/network.md#standby
import type { ChildProcess } from 'node:child_process'
import type { DnsStandby } from '../../agent/network/dns/server.ts'
import { type DnsHandler, listenUdp } from '../../agent/network/dns/sockets.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { DNS_PORT } from '../../services/net/reserved-ports.ts'
import { type HelperDeps, HelperProgram, startHelper } from '../process/helper.ts'
import { STANDBY_NAME } from '../process/helper-order.ts'
import { proxyDir } from '../proxy/process.ts'

const START_MS = 8_000
const REBIND_MS = 20
const REBINDS = 100

export interface StandbyProcessDeps extends HelperDeps {
  readonly clock: Clock
  readonly log: Log
}

export class StandbyProcess implements DnsStandby {
  readonly #deps: StandbyProcessDeps
  readonly #program: HelperProgram
  #waiting: ChildProcess | undefined
  #lastFailure = ''

  constructor(deps: StandbyProcessDeps) {
    this.#deps = deps
    this.#program = new HelperProgram(deps, STANDBY_NAME)
  }

  async takeOver(
    addresses: readonly string[],
    handler: DnsHandler,
    listen: () => Promise<readonly string[]>,
  ): Promise<readonly string[]> {
    if (this.#waiting || !this.#program.runningPid()) return listen()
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
    if (this.#waiting) return
    try {
      const child = this.#program.spawn({ nodeId, proxyDir: proxyDir(this.#deps.config.runDir) })
      this.#waiting = child
      child.on('error', error => this.#failed(error))
      child.on('close', () => {
        if (this.#waiting === child) this.#waiting = undefined
      })
    } catch (error) {
      this.dismiss()
      this.#failed(error)
    }
  }

  dismiss(): void {
    const waiting = this.#waiting
    this.#waiting = undefined
    try {
      this.#program.kill(waiting?.pid)
    } catch (error) {
      this.#failed(error)
    }
  }

  async handOver(): Promise<void> {
    const child = this.#waiting
    if (!child) return
    this.#waiting = undefined
    const listening = startHelper(child)
    await withTimeout(this.#deps.clock, START_MS, STANDBY_NAME, listening).catch((error: unknown) =>
      this.#failed(error),
    )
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
