// Runs three managers in a lab. Each process is restarted when it exits, as it would be under
// systemd. API calls go through the managers' Unix sockets.
import * as grpc from '@grpc/grpc-js'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { unary } from '../../proto/call.ts'
import { type GrpcClient, clientFor } from '../../proto/grpc.ts'
import { v1 } from '../../proto/index.ts'
import type { Host, Lab } from '../lab/lab.ts'
import { Cluster } from '../support/cluster.ts'

export type Control = GrpcClient<InstanceType<typeof v1.Control>, typeof v1>

const RESTART_MS = 300
/**
 * Size of the disk used for the full-disk fault. It has room for log segments, snapshots and ten
 * minutes of writes.
 */
const SMALL_DISK = '256m'

export interface ManagersOptions {
  /** Whether the last host stores its state on a separate small disk. @default true */
  readonly smallDisk?: boolean
  /**
   * Whether the daemons' wall clocks can be changed. Enabling this makes reading the clock slightly
   * slower.
   * @default true
   */
  readonly fakeClocks?: boolean
  /** Additional environment variables for the daemons. */
  readonly env?: Readonly<Record<string, string>>
  /** The deploy/skein launcher of another build. */
  readonly launcher?: string
}

export class Managers {
  readonly cluster: Cluster
  readonly hosts: readonly Host[]
  /** Number of daemon restarts. */
  restarts = 0
  readonly #clients = new Map<string, { pid: number; control: Control }>()
  readonly #held = new Set<Host>()
  #supervising: Promise<void> | undefined
  #over = false

  private constructor(cluster: Cluster) {
    this.cluster = cluster
    this.hosts = cluster.lab.hosts
  }

  /** Starts a cluster that includes all hosts. */
  static async up(
    lab: Lab,
    log: (line: string) => void,
    options: ManagersOptions = {},
  ): Promise<Managers> {
    for (const host of lab.hosts) {
      mkdirSync(join(host.dir, 'skein'), { recursive: true })
      writeFileSync(clockFile(host), '+0')
    }
    const small = lab.hosts.at(-1)
    if (small && options.smallDisk !== false) await mountSmallDisk(small)
    const daemonEnv = (host: Host): Record<string, string> => ({
      ...(options.fakeClocks !== false && fakeClock(host)),
      ...options.env,
    })
    const { launcher } = options
    return new Managers(await Cluster.up(lab, { log, daemonEnv, ...(launcher && { launcher }) }))
  }

  supervise(): void {
    this.#supervising = this.#keepUp()
  }

  /** Stops the automatic restarting of daemons. */
  async leaveAlone(): Promise<void> {
    this.#over = true
    await this.#supervising
  }

  control(host: Host): Control {
    const pid = this.cluster.daemonPid(host)
    const known = this.#clients.get(host.name)
    if (known?.pid === pid) return known.control
    known?.control.close()
    // Each host has a private /run, which is reachable through the daemon's /proc entry.
    const socket = `unix:/proc/${pid}/root/run/skein/control.sock`
    const control = clientFor(v1.Control, v1, socket, grpc.credentials.createInsecure(), {
      'grpc.max_reconnect_backoff_ms': 500,
      'grpc.initial_reconnect_backoff_ms': 50,
    })
    this.#clients.set(host.name, { pid, control })
    return control
  }

  /** Returns the host of the manager that reports itself as leader in the highest term. */
  async leader(): Promise<Host | undefined> {
    const views = await Promise.all(this.hosts.map(host => this.#status(host)))
    const leading = views.filter(view => view?.role === 'leader')
    const newest = leading.toSorted((a, b) => (b?.term ?? 0) - (a?.term ?? 0))[0]
    return newest?.host
  }

  /**
   * Whether all managers respond, follow the same leader in the same term, and have applied every
   * entry that the leader had committed when the check began.
   */
  async settled(): Promise<boolean> {
    const before = await Promise.all(this.hosts.map(host => this.#status(host)))
    const leader = before.find(view => view?.role === 'leader')
    if (!leader) return false
    const after = await Promise.all(this.hosts.map(host => this.#status(host)))
    return after.every(
      view =>
        view !== undefined &&
        view.term === leader.term &&
        view.leader === leader.leader &&
        view.appliedIndex >= leader.commitIndex,
    )
  }

  /** Returns the highest term that any manager reports. */
  async term(): Promise<number> {
    const views = await Promise.all(this.hosts.map(host => this.#status(host)))
    return Math.max(...views.map(view => view?.term ?? 0))
  }

  kill(host: Host): void {
    this.#signal(host, 'SIGKILL')
  }

  pause(host: Host): void {
    this.#signal(host, 'SIGSTOP')
  }

  resume(host: Host): void {
    this.#signal(host, 'SIGCONT')
  }

  /** Prevents the host's daemon from being restarted until `release` is called. */
  hold(host: Host): void {
    this.#held.add(host)
  }

  release(host: Host): void {
    this.#held.delete(host)
  }

  /** Sets the wall clock offset of the host's daemon. */
  setClock(host: Host, offsetSeconds: number): void {
    writeFileSync(clockFile(host), `${offsetSeconds < 0 ? '' : '+'}${offsetSeconds}`)
  }

  /** Fills the small disk. Call this only for the host that has that disk. */
  async fillDisk(host: Host): Promise<void> {
    const filler = join(host.dir, 'skein', 'filler')
    await host.exec(['sh', '-c', `cat /dev/zero > ${filler} 2>/dev/null || true`])
  }

  async freeDisk(host: Host): Promise<void> {
    await host.exec(['rm', '-f', join(host.dir, 'skein', 'filler')])
  }

  close(): void {
    for (const { control } of this.#clients.values()) control.close()
  }

  async #keepUp(): Promise<void> {
    while (!this.#over) {
      for (const host of this.hosts) {
        if (this.#over || this.#held.has(host) || this.#runs(host)) continue
        this.restarts++
        // The daemon may exit immediately, for example on a full disk. The next iteration restarts
        // it.
        await this.cluster.spawnDaemon(host).catch(() => undefined)
      }
      await sleep(RESTART_MS)
    }
  }

  async #status(host: Host): Promise<
    | {
        host: Host
        role: string
        term: number
        leader: number
        commitIndex: number
        appliedIndex: number
      }
    | undefined
  > {
    try {
      const control = this.control(host)
      const status = await unary(control, control.getManagerStatus, {}, { timeoutMs: 500 })
      return { host, ...status }
    } catch {
      return undefined
    }
  }

  #runs(host: Host): boolean {
    return existsSync(`/proc/${this.cluster.daemonPid(host)}`)
  }

  #signal(host: Host, signal: NodeJS.Signals): void {
    if (this.#runs(host)) process.kill(this.cluster.daemonPid(host), signal)
  }
}

async function mountSmallDisk(host: Host): Promise<void> {
  const path = join(host.dir, 'skein')
  const { code, stderr } = await host.exec([
    'mount',
    '-t',
    'tmpfs',
    '-o',
    `size=${SMALL_DISK},mode=700`,
    'tmpfs',
    path,
  ])
  if (code !== 0) throw new Error(`failed to mount the small disk on ${host.name}: ${stderr}`)
}

function clockFile(host: Host): string {
  return join(host.dir, 'clock')
}

/**
 * Changes the wall clock with libfaketime and leaves the monotonic clock unchanged. A real clock
 * jump has the same effect, because the kernel changes only CLOCK_REALTIME.
 */
function fakeClock(host: Host): Record<string, string> {
  return {
    LD_PRELOAD: '/usr/$LIB/faketime/libfaketimeMT.so.1',
    FAKETIME_TIMESTAMP_FILE: clockFile(host),
    FAKETIME_CACHE_DURATION: '1',
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
    DONT_FAKE_MONOTONIC: '1',
    NO_FAKE_STAT: '1',
  }
}
