// A Skein cluster in the lab. Every host runs the built daemon, and tests control the cluster
// through the CLI.
import { existsSync, readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join, resolve } from 'node:path'
import { type Host, Lab } from '../lab/lab.ts'
import type { RunResult } from '../lab/run.ts'
import { commandLine } from './command-line.ts'

const ROOT = resolve(import.meta.dirname, '../..')
const LAUNCHER = join(ROOT, 'deploy', 'skein')
const CALL_LIMIT_MS = 180_000
/**
 * The timeout is generous: a daemon starts within a second on an idle machine, but tests run on
 * busy machines.
 */
const START_LIMIT_MS = 90_000

export interface ClusterOptions {
  /** Number of the lab's hosts in the cluster. Default: all. */
  readonly members?: number
  /** Number of managers; the other hosts are workers. Default: all. */
  readonly managers?: number
  /**
   * Whether the cluster encrypts traffic between nodes, as a user's cluster does. Default: false,
   * because wireguard-go costs CPU time on machines whose kernel has no WireGuard.
   */
  readonly encrypted?: boolean
  /** Arguments added to every daemon. */
  readonly daemonArgs?: readonly string[]
  /** Additional environment variables for a host's daemon. */
  readonly daemonEnv?: (host: Host) => Readonly<Record<string, string>>
  /**
   * Returns the socket through which a host's daemon reaches its engine. Default: the engine's
   * socket.
   */
  readonly engineSocket?: (host: Host) => string
  readonly log?: (line: string) => void
  /** Path to the deploy/skein launcher of another release, which all daemons run initially. */
  readonly launcher?: string
}

export class Cluster {
  readonly lab: Lab
  readonly #daemons = new Map<string, number>()
  readonly #daemonArgs: readonly string[]
  readonly #daemonEnv: NonNullable<ClusterOptions['daemonEnv']>
  readonly #engineSocket: NonNullable<ClusterOptions['engineSocket']>
  /** The path to the launcher script for each host that has a different release installed. */
  readonly #launchers = new Map<string, string>()

  constructor(lab: Lab, options: ClusterOptions = {}) {
    this.lab = lab
    this.#daemonArgs = options.daemonArgs ?? []
    this.#daemonEnv = options.daemonEnv ?? (() => ({}))
    this.#engineSocket = options.engineSocket ?? (host => host.dockerSocket)
    if (!existsSync(join(ROOT, 'dist', 'daemon', 'main.js'))) {
      throw new Error('dist/ is missing: run `npm run build` first')
    }
  }

  /**
   * Selects the release that the host's daemon runs the next time it starts.
   * @param launcher defaults to the launcher of this build
   */
  install(host: Host, launcher: string = LAUNCHER): void {
    this.#launchers.set(host.name, launcher)
  }

  /**
   * Starts daemons on the member hosts, initializes the cluster on the first host and joins the
   * others to it.
   */
  static async up(lab: Lab, options: ClusterOptions = {}): Promise<Cluster> {
    const log = options.log ?? (() => undefined)
    const cluster = new Cluster(lab, options)
    for (const host of lab.hosts) cluster.install(host, options.launcher)
    const members = lab.hosts.slice(0, options.members)
    const [first, ...others] = members
    if (!first) throw new Error('the lab has no hosts')
    await Promise.all(members.map(host => cluster.startDaemon(host)))
    const optOut = options.encrypted ? [] : ['--encrypt-networks=false']
    log(await cluster.run(first, 'swarm', 'init', '--advertise-addr', first.address, ...optOut))
    for (const [index, host] of others.entries()) {
      const role = index + 1 < (options.managers ?? members.length) ? 'manager' : 'worker'
      log(await cluster.join(host, role))
    }
    const hasDefaults = !options.launcher && !options.daemonArgs?.includes('--api-listen')
    if (hasDefaults)
      for (const host of members.slice(0, options.managers)) await cluster.untilHttpsListens(host)
    return cluster
  }

  /**
   * Joins a host to the cluster. Its daemon must be running.
   * @param via the manager to join through (default: the first host)
   */
  async join(
    host: Host,
    role: 'manager' | 'worker',
    via: Host = this.firstHost(),
  ): Promise<string> {
    const token = await this.token(role, via)
    return this.run(
      host,
      'swarm',
      'join',
      '--token',
      token,
      '--advertise-addr',
      host.address,
      `${via.address}:2377`,
    )
  }

  /**
   * Waits for the HTTPS listener. A daemon opens port 2443 up to a second after its node becomes a
   * manager.
   */
  async untilHttpsListens(host: Host): Promise<void> {
    const sockets = (): string => readFileSync(`/proc/${this.daemonPid(host)}/net/tcp`, 'utf8')
    await until(
      async () => /:098B 0+:0000 0A /.test(sockets()),
      15_000,
      () => `the manager on ${host.name} is not listening on port 2443`,
    )
  }

  async token(role: 'manager' | 'worker', via: Host = this.firstHost()): Promise<string> {
    return this.run(via, 'swarm', 'join-token', '-q', role)
  }

  firstHost(): Host {
    const [first] = this.lab.hosts
    if (!first) throw new Error('the lab has no hosts')
    return first
  }

  logFile(host: Host): string {
    return join(host.dir, 'skein.log')
  }

  /** Starts the host's daemon and waits until it responds on its socket. */
  async startDaemon(host: Host, flags: readonly string[] = []): Promise<number> {
    const pid = await this.spawnDaemon(host, flags)
    await listens(pid, START_LIMIT_MS)
    await until(
      async () => (await this.skein(host, 'swarm', 'info')).code === 0,
      START_LIMIT_MS,
      () => `the daemon on ${host.name} is not responding; see ${this.logFile(host)}`,
    )
    return pid
  }

  /** Starts the host's daemon without waiting for it. @returns its pid */
  async spawnDaemon(host: Host, flags: readonly string[] = []): Promise<number> {
    const launcher = this.#launchers.get(host.name) ?? LAUNCHER
    const argv = [launcher, 'daemon', '--hostname', host.name]
    argv.push('--data-dir', join(host.dir, 'skein'), '--engine-socket', this.#engineSocket(host))
    const { pid } = await host.spawn([...argv, ...this.#daemonArgs, ...flags], {
      logFile: this.logFile(host),
      // A host without an engine fails the checks of `swarm init` and `swarm join`.
      env: {
        ...(host.engineTitle === '' && { SKEIN_HOST_CHECKS: 'warn' }),
        ...this.#daemonEnv(host),
      },
    })
    this.#daemons.set(host.name, pid)
    return pid
  }

  daemonPid(host: Host): number {
    const pid = this.#daemons.get(host.name)
    if (pid === undefined) throw new Error(`no daemon was started on ${host.name}`)
    return pid
  }

  /** Sends a signal to the host's daemon and waits for it to exit. */
  async stopDaemon(host: Host, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const pid = this.daemonPid(host)
    if (existsSync(`/proc/${pid}`)) process.kill(pid, signal)
    await until(
      async () => !existsSync(`/proc/${pid}`),
      20_000,
      () => `the daemon on ${host.name} did not exit after ${signal}`,
    )
    this.#daemons.delete(host.name)
  }

  /** Returns the argv that runs `skein` with these arguments on a host. */
  command(...args: string[]): string[] {
    return [LAUNCHER, ...args]
  }

  /**
   * Runs a `skein` command on a host and returns its result, regardless of the exit code. If the
   * host's daemon is running, the command runs in this process. Otherwise it runs as a process on
   * the host, as do the commands that need no daemon (see deploy/skein).
   */
  skein(host: Host, ...args: string[]): Promise<RunResult> {
    const socket = this.#socket(host)
    const isProgram = args[0] === 'daemon' || (args[0] === 'manager' && args[1] === 'repair')
    if (!isProgram && existsSync(socket)) return commandLine(socket, args, CALL_LIMIT_MS)
    return host.exec(this.command(...args), {
      timeoutMs: CALL_LIMIT_MS,
      env: { NO_COLOR: '1', CI: '1' },
    })
  }

  /** Returns the address at which a client in this process can reach the daemon's API. */
  socket(host: Host): string {
    return `unix:${this.#socket(host)}`
  }

  /**
   * Returns the path to the daemon's socket. Each host has a private /run, so the path goes through
   * /proc/PID/root.
   */
  #socket(host: Host): string {
    return socketOf(this.#daemons.get(host.name) ?? 0)
  }

  /**
   * Runs a command on a host.
   * @returns its output without the trailing newline
   * @throws an error with the command's stderr if it fails
   */
  async run(host: Host, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.skein(host, ...args)
    if (code === 0) return stdout.trimEnd()
    throw new Error(
      `skein ${args.join(' ')} on ${host.name} exited with ${code}:\n${stderr}${stdout}`,
    )
  }

  /**
   * Runs a list command and returns its rows as objects, e.g. `rows(host, 'service', 'ps', 'web')`.
   */
  async rows(host: Host, ...args: string[]): Promise<Record<string, string>[]> {
    const text = await this.run(host, ...args, '--format', 'json')
    return text
      .split('\n')
      .filter(line => line.trim() !== '')
      .map(line => JSON.parse(line) as Record<string, string>)
  }

  /** Returns the leader's host as reported by `via`, or undefined if there is no leader. */
  async leader(via: Host = this.firstHost()): Promise<Host | undefined> {
    const { code, stdout } = await this.skein(via, 'node', 'ls', '--format', 'json')
    if (code !== 0) return undefined
    for (const line of stdout.split('\n').filter(Boolean)) {
      const row = JSON.parse(line) as { Hostname: string; ManagerStatus: string }
      if (row.ManagerStatus === 'Leader') return this.lab.host(row.Hostname)
    }
    return undefined
  }

  /** The RUNNING tasks of a service, with their nodes. */
  async running(via: Host, service: string): Promise<{ name: string; node: string }[]> {
    const rows = await this.rows(via, 'service', 'ps', service, '--filter', 'desired-state=running')
    return rows
      .filter(row => row['CurrentState']?.startsWith('Running'))
      .map(row => ({ name: row['Name'] ?? '', node: row['Node'] ?? '' }))
  }
}

const socketOf = (pid: number): string => `/proc/${pid}/root/run/skein/control.sock`

/**
 * Waits until a daemon accepts connections or the timeout expires. This is much cheaper than
 * polling with the CLI.
 */
async function listens(pid: number, timeoutMs: number): Promise<void> {
  const endMs = performance.now() + timeoutMs
  // A killed daemon leaves its socket file behind.
  while (performance.now() < endMs && !(await accepts(socketOf(pid))))
    await new Promise(resume => setTimeout(resume, 50))
}

function accepts(path: string): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(path)
    const end = (result: boolean) => (): void => {
      socket.destroy()
      resolve(result)
    }
    socket.on('connect', end(true)).on('error', end(false))
  })
}

/**
 * Multiplier for timeouts, whose base values assume an idle machine. Two tests run at a time, and
 * the machine may be three times slower.
 */
const TIMEOUT_FACTOR = 4

/**
 * Calls `poll` until it returns something other than undefined or false. The pause between calls
 * grows from 200 ms to one second during a long wait. Errors are ignored while polling, because a
 * daemon may still be starting.
 * @param idleTimeoutMs timeout on an idle machine; the actual timeout is four times as long
 * @throws an error with the message from `why` when the timeout expires
 */
export async function until<T>(
  poll: () => Promise<T | undefined | false>,
  idleTimeoutMs: number,
  why: () => string | Promise<string>,
): Promise<T> {
  const limitMs = idleTimeoutMs * TIMEOUT_FACTOR
  const startMs = performance.now()
  let failure: unknown
  for (;;) {
    const result = await poll().catch((error: unknown) => void (failure = error))
    if (result !== undefined && result !== false) return result
    const waitedMs = performance.now() - startMs
    if (waitedMs > limitMs)
      throw new Error(`${await why()} (waited ${limitMs} ms)`, { cause: failure })
    const pauseMs = Math.min(1_000, Math.max(200, waitedMs / 20))
    await new Promise(resume => setTimeout(resume, pauseMs))
  }
}
