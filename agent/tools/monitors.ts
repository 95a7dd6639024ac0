// Detects that the kernel's network state has not changed, without listing it.
//
// Node.js has no netlink sockets, so `ip monitor` and `nft monitor` subscribe to the kernel's
// notifications. Such a process sleeps until a notification arrives. If it is asleep and its count
// of context switches is the same as before, there was none. Unlike reading its output, this does
// not wake the agent for each change, and a stopped or slow monitor cannot hide a change.
import { type ChildProcess, spawn } from 'node:child_process'
import type { Clock } from '../../runtime/clock.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import { type KernelSubject, toolEnv } from './commands.ts'

/** Stamps change at this interval regardless, and a monitor that has exited is started again. */
export const REFRESH_MS = 300_000
/** nft keeps a copy of all sets, which is too costly on a host with large blocklists. */
const MAX_RESIDENT_KIB = 32 * 1024
const OVERSIZED_RETRY_MS = 24 * 3_600_000
/** These files list the tables of iptables-legacy, which sends no notifications. */
const LEGACY_TABLES = ['/proc/net/ip_tables_names', '/proc/net/ip6_tables_names']

export class KernelMonitors {
  readonly #clock: Clock
  readonly #files: KernelFiles
  readonly #monitors: Readonly<Record<KernelSubject, readonly Monitor[]>>

  constructor(clock: Clock, files: KernelFiles) {
    this.#clock = clock
    this.#files = files
    const devices = new Monitor('ip monitor link address route rule', clock, files)
    const neighbours = new Monitor('ip monitor neigh', clock, files)
    // nft receives the notifications of every transaction, whichever of them it prints.
    const rules = new Monitor('nft monitor tables', clock, files)
    this.#monitors = {
      devices: [devices],
      neighbours: [devices, neighbours],
      nftables: [rules],
      iptables: [rules],
    }
  }

  /** See Commands.stamp(). The first call for a subject starts its monitors. */
  stamp(subject: KernelSubject): string | undefined {
    if (subject === 'iptables' && LEGACY_TABLES.some(path => this.#files.read(path)))
      return undefined
    const stamps = this.#monitors[subject].map(monitor => monitor.stamp())
    if (stamps.includes(undefined)) return undefined
    return `${Math.floor(this.#clock.monotonic() / REFRESH_MS)} ${stamps.join(' ')}`
  }
}

class Monitor {
  readonly #command: string
  readonly #clock: Clock
  readonly #files: KernelFiles
  #child: ChildProcess | undefined
  #isSubscribed = false
  #nextStartMs = -Infinity

  constructor(command: string, clock: Clock, files: KernelFiles) {
    this.#command = command
    this.#clock = clock
    this.#files = files
  }

  stamp(): string | undefined {
    if (!this.#child && this.#clock.monotonic() >= this.#nextStartMs) this.#start()
    const pid = this.#child?.pid
    if (pid === undefined) return undefined
    // The columns are the socket, its protocol, its port (the pid) and its multicast groups.
    this.#isSubscribed ||= new RegExp(String.raw`^\S+ +\d+ +${pid} +0*[1-9a-f]`, 'm').test(
      this.#files.read('/proc/net/netlink') ?? '',
    )
    const status = this.#files.read(`/proc/${pid}/status`) ?? ''
    if (Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1]) > MAX_RESIDENT_KIB) {
      this.#child?.kill('SIGKILL')
      this.#nextStartMs = this.#clock.monotonic() + OVERSIZED_RETRY_MS
      return undefined
    }
    const [, sleeps] = /^voluntary_ctxt_switches:\s+([1-9]\d*)/m.exec(status) ?? []
    const isAsleep = sleeps !== undefined && /^State:\s+S/m.test(status)
    return this.#isSubscribed && isAsleep ? `${pid}:${sleeps}` : undefined
  }

  #start(): void {
    this.#nextStartMs = this.#clock.monotonic() + REFRESH_MS
    this.#isSubscribed = false
    const onExit = (): void => (this.#child = undefined)
    // setpriv makes the kernel kill the monitor when the agent exits.
    const args = ['--pdeathsig', 'KILL', ...this.#command.split(' ')]
    try {
      this.#child = spawn('setpriv', args, { stdio: 'ignore', env: toolEnv() })
      this.#child.on('error', onExit).on('exit', onExit).unref()
    } catch {
      // spawn() throws if the host is out of memory. Without a stamp, callers list the state.
    }
  }
}
