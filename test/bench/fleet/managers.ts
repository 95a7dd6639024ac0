// The fleet's three managers. They are real daemons without engines, and store their state in the
// built-in Raft log or in a three-member etcd cluster.
import { randomBytes } from 'node:crypto'
import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Control, Managers } from '../../chaos/managers.ts'
import { type Host, Lab } from '../../lab/lab.ts'
import { runOk } from '../../lab/run.ts'
import { unpacked } from '../../lab/unpacked.ts'
import { until } from '../../support/cluster.ts'
import { Child } from '../child.ts'
import { PLAIN_LAUNCH } from '../launcher.ts'
import { isProfiled, profiled } from './profiled.ts'
import { type Usage, usageOf } from './usage.ts'
import type { Question } from './writer.ts'

/** The Debian release that provides etcd 3.5. */
const ETCD_SUITE = 'trixie'
const ETCD_PORT = 2379
const ETCD_PEER_PORT = 2380
const SETTLE_MS = 60_000

/** Where the managers store the cluster state. */
export type StateStore = 'raft' | 'etcd'

export class FleetManagers {
  readonly lab: Lab
  readonly #managers: Managers
  readonly #writer: Child
  #killed: Host | undefined

  private constructor(lab: Lab, managers: Managers, writer: Child) {
    this.lab = lab
    this.#managers = managers
    this.#writer = writer
  }

  static async up(
    store: StateStore,
    tree: string,
    name: string,
    log: (line: string) => void,
  ): Promise<FleetManagers> {
    await (await Lab.attach(name).catch(() => undefined))?.down()
    const lab = await Lab.up({ hosts: 3, name, engines: false, log })
    try {
      const env = { ...profiled(), ...(store === 'etcd' && (await startEtcd(lab, log))) }
      const launcher = join(tree, 'deploy/skein')
      const options = { fakeClocks: false, smallDisk: false, env, launcher }
      const managers = await Managers.up(lab, () => undefined, options)
      // Run the writer in its own process session, as a daemon would, so that it can raise its
      // scheduling priority.
      const node = ['setsid', process.execPath]
      const writer = await Child.start('fleet/writer.ts', { ...PLAIN_LAUNCH, node })
      return new FleetManagers(lab, managers, writer)
    } catch (error) {
      await lab.down()
      throw error
    }
  }

  get addresses(): readonly string[] {
    return this.lab.hosts.map(host => `${host.address}:2377`)
  }

  workerToken(): Promise<string> {
    return this.#managers.cluster.token('worker')
  }

  async leader(): Promise<Host> {
    return until(
      () => this.#managers.leader(),
      SETTLE_MS,
      () => 'there is no leader',
    )
  }

  control(host: Host): Control {
    return this.#managers.control(host)
  }

  /**
   * Kills the leader permanently. Resolves with the seconds until a new leader has accepted a
   * write.
   */
  async killLeader(): Promise<number> {
    const leader = await this.leader()
    const via = this.lab.hosts.find(host => host !== leader)
    if (!via) throw new Error('there is no other manager')
    const socket = `unix:/proc/${this.#pid(via)}/root/run/skein/control.sock`
    this.#killed = leader
    return this.#writer.ask({ leaderPid: this.#pid(leader), socket } satisfies Question)
  }

  /** Returns the resource usage of the running managers, keyed by hostname. */
  usage(): ReadonlyMap<string, Usage> {
    return new Map(this.#living().map(host => [host.name, usageOf(this.#pid(host))]))
  }

  /** Bytes that the managers have sent to the agents. */
  async sentBytes(): Promise<number> {
    const { stdout } = await this.lab.client.exec([
      'cat',
      '/sys/class/net/eth0/statistics/rx_bytes',
    ])
    return Number(stdout)
  }

  /** Starts or stops CPU profiling in each manager, if SKEIN_PROFILE is set. */
  toggleProfile(): void {
    if (!isProfiled()) return
    for (const host of this.#living()) process.kill(this.#pid(host), 'SIGUSR2')
  }

  async down(): Promise<void> {
    await this.#writer.end()
    this.#keepLogs()
    this.#managers.close()
    await this.lab.down()
  }

  /** Copies the managers' logs to the profile directory. */
  #keepLogs(): void {
    const dir = process.env['SKEIN_PROFILE']
    if (dir === undefined) return
    for (const host of this.lab.hosts)
      copyFileSync(
        this.#managers.cluster.logFile(host),
        join(dir, `${host.name}-${this.#pid(host)}.log`),
      )
  }

  #living(): readonly Host[] {
    return this.lab.hosts.filter(host => host !== this.#killed)
  }

  #pid(host: Host): number {
    return this.#managers.cluster.daemonPid(host)
  }
}

/** Starts an etcd member on each host. @returns the environment variables for the managers */
async function startEtcd(lab: Lab, log: (line: string) => void): Promise<Record<string, string>> {
  const root = await unpacked(ETCD_SUITE, ['etcd-server'], log)
  const etcd = join(root, 'usr/bin/etcd')
  log((await runOk([etcd, '--version'])).split('\n')[0] ?? '')
  const url = (host: Host, port: number): string => `http://${host.address}:${port}`
  const peers = lab.hosts.map(host => `${host.name}=${url(host, ETCD_PEER_PORT)}`).join()
  for (const host of lab.hosts) {
    const options = {
      name: host.name,
      'data-dir': join(host.dir, 'etcd'),
      'listen-client-urls': url(host, ETCD_PORT),
      'advertise-client-urls': url(host, ETCD_PORT),
      'listen-peer-urls': url(host, ETCD_PEER_PORT),
      'initial-advertise-peer-urls': url(host, ETCD_PEER_PORT),
      'initial-cluster': peers,
      'log-level': 'error',
    }
    const flags = Object.entries(options).map(([option, value]) => `--${option}=${value}`)
    await host.spawn([etcd, ...flags], { logFile: join(host.dir, 'etcd.log') })
  }
  const keyFile = join(lab.client.dir, 'etcd.key')
  writeFileSync(keyFile, randomBytes(32).toString('base64'))
  return {
    SKEIN_ETCD_ENDPOINTS: lab.hosts.map(host => url(host, ETCD_PORT)).join(),
    SKEIN_ETCD_DATA_KEY_FILE: keyFile,
  }
}
