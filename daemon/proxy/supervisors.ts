// The two ways to run HAProxy so that it outlives the daemon: in its systemd unit, or detached.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { getPriority } from 'node:os'
import { join } from 'node:path'
import { CONFIG_FILE, MASTER_SOCKET } from '../../agent/proxy/haproxy/types.ts'
import type { CommandResult, Commands } from '../../agent/tools/commands.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import type { HostPrograms } from '../process/host-programs.ts'
import { startFailure } from './failure.ts'

const UNIT = 'skein-proxy.service'
/** The directory that the unit names. A daemon with another run directory cannot use the unit. */
const UNIT_DIR = '/run/skein/proxy'
/** Loading thousands of certificates takes several seconds of CPU time. */
export const START_TIMEOUT_MS = 120_000
const STOP_TIMEOUT_MS = 10_000
const POLL_MS = 50
/**
 * The checker's unit is transient, because the path of Node.js depends on the installation. It does
 * not restart with the proxy's unit, because an upgrade may have removed its files.
 */
const CHECKER_PROPERTIES = [
  'Description=Skein password checker',
  'SyslogIdentifier=skein-passwords',
  'Restart=on-failure',
  'OOMScoreAdjust=-900',
  'StartLimitIntervalSec=60',
  'CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_CHOWN CAP_DAC_READ_SEARCH',
  'NoNewPrivileges=yes',
  'ProtectSystem=strict',
  `ReadWritePaths=${UNIT_DIR}`,
  'RestrictAddressFamilies=AF_UNIX',
]

export interface HaproxySupervisor {
  /** Returns the ID of the master process, or undefined if it is not running. */
  pid(): Promise<number | undefined>
  /** Does nothing if HAProxy is running. @throws StatusError with the cause */
  start(binary: string): Promise<void>
  /** Starts a password checker, which exits when HAProxy's files are removed. */
  startChecker(argv: readonly string[]): Promise<void>
  stop(): Promise<void>
}

export interface HaproxySupervisorDeps {
  readonly dir: string
  readonly commands: Commands
  readonly clock: Clock
  readonly hostPrograms?: HostPrograms | undefined
}

/** Prefers the unit, unless a detached HAProxy from before its installation is still running. */
export async function chooseSupervisor(deps: HaproxySupervisorDeps): Promise<HaproxySupervisor> {
  const detached = new DetachedSupervisor(deps)
  if (deps.hostPrograms || deps.dir !== UNIT_DIR || !existsSync('/run/systemd/system'))
    return detached
  const unit = new UnitSupervisor(deps)
  return (await detached.pid()) === undefined && (await unit.isInstalled()) ? unit : detached
}

class UnitSupervisor implements HaproxySupervisor {
  readonly #deps: HaproxySupervisorDeps

  constructor(deps: HaproxySupervisorDeps) {
    this.#deps = deps
  }

  async pid(): Promise<number | undefined> {
    const { stdout } = await this.#run('systemctl', 'show', '-p', 'MainPID', '--value', UNIT)
    return Number(stdout) || undefined
  }

  async isInstalled(): Promise<boolean> {
    try {
      const { stdout } = await this.#run('systemctl', 'show', '-p', 'LoadState', '--value', UNIT)
      return stdout.trim() === 'loaded'
    } catch (error) {
      // A container may see the host's /run without having systemctl.
      if (error instanceof StatusError && error.code === 'NotFound') return false
      throw error
    }
  }

  async start(binary: string): Promise<void> {
    const { dir, commands, clock } = this.#deps
    await writeFile(`${dir}.env`, `HAPROXY="${binary.replace(/["\\$`]/g, '\\$&')}"\n`)
    const since = `--since=@${Math.floor(clock.now() / 1_000)}`
    const { code, stderr } = await this.#run('systemctl', 'start', UNIT)
    if (code === 0) return
    // The agent retries with a backoff, whereas systemd would retry every second.
    await this.#run('systemctl', 'stop', UNIT)
    await this.#run('journalctl', '--sync')
    const { stdout } = await this.#run('journalctl', '-qt', 'skein-proxy', '-o', 'cat', since)
    throw await startFailure(commands, stdout.trim() || stderr)
  }

  async startChecker(argv: readonly string[]): Promise<void> {
    // The name is unique, because a checker runs until its successor is listening.
    const unit = `--unit=skein-passwords-${randomUUID().slice(0, 8)}`
    const properties = CHECKER_PROPERTIES.map(property => `--property=${property}`)
    const { code, stderr } = await this.#run(
      'systemd-run',
      '--collect',
      unit,
      ...properties,
      ...argv,
    )
    if (code !== 0) throw new StatusError('Internal', `systemd-run failed: ${stderr.trim()}`)
  }

  async stop(): Promise<void> {
    const { code, stderr } = await this.#run('systemctl', 'stop', UNIT)
    if (code !== 0) throw new StatusError('Internal', `failed to stop ${UNIT}: ${stderr.trim()}`)
    await rm(`${this.#deps.dir}.env`, { force: true })
  }

  #run(...argv: string[]): Promise<CommandResult> {
    return this.#deps.commands.run(argv, undefined, START_TIMEOUT_MS)
  }
}

/** Runs a command without the daemon's environment. It inherits the daemon's OOM score. */
const PLAIN = 'exec env -i PATH="$PATH" "$@"'

function niceArguments(argv: readonly string[]): readonly string[] {
  return ['-n', String(Math.max(0, -getPriority())), ...shellCommand(PLAIN, ...argv)]
}

class DetachedSupervisor implements HaproxySupervisor {
  readonly #deps: HaproxySupervisorDeps
  readonly #pidFile: string

  constructor(deps: HaproxySupervisorDeps) {
    this.#deps = deps
    this.#pidFile = `${deps.dir}.pid`
  }

  async pid(): Promise<number | undefined> {
    const pid = Number.parseInt(await readFile(this.#pidFile, 'utf8').catch(() => ''), 10)
    const argv = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')
    // Another process may have received the same ID.
    return argv.split('\0').includes(this.#pidFile) ? pid : undefined
  }

  async start(binary: string): Promise<void> {
    if ((await this.pid()) !== undefined) return
    const { dir, commands, hostPrograms } = this.#deps
    const program = hostPrograms?.command([join(hostPrograms.dir, 'haproxy')]) ?? [binary]
    const files = ['-f', join(dir, CONFIG_FILE), '-S', `${join(dir, MASTER_SOCKET)},mode,600`]
    // Without -dR, HAProxy would silently share its ports with another HAProxy.
    const haproxy = [...program, '-W', '-D', '-dR', '-p', this.#pidFile, ...files]
    const argv = ['nice', ...niceArguments(haproxy)]
    const { code, stdout, stderr } = await commands.run(argv, undefined, START_TIMEOUT_MS)
    if (code !== 0) throw await startFailure(commands, stdout + stderr)
    if (hostPrograms) hostPrograms.release(await this.#awaitMaster())
  }

  /** The command may exit before the master has written its PID file and executed itself again. */
  async #awaitMaster(): Promise<number> {
    const { clock } = this.#deps
    const deadline = clock.monotonic() + START_TIMEOUT_MS
    while (clock.monotonic() < deadline) {
      const pid = await this.pid()
      if (pid !== undefined) return pid
      await sleep(clock, POLL_MS)
    }
    throw new StatusError('Internal', 'HAProxy exited immediately after starting')
  }

  async startChecker(argv: readonly string[]): Promise<void> {
    const { hostPrograms } = this.#deps
    // The shell exits once it is released, so that the checker is not a child of the daemon.
    const command = niceArguments(hostPrograms?.command(argv) ?? argv)
    const [program, ...args] = shellCommand('read -r _; nice "$@" &', ...command)
    const shell = spawn(program, args, { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
    await once(shell, 'spawn')
    if (shell.pid) hostPrograms?.release(shell.pid)
    shell.stdin.destroy()
  }

  async stop(): Promise<void> {
    if (!(await this.#endWith('SIGTERM')) && !(await this.#endWith('SIGKILL')))
      throw new StatusError('Internal', `HAProxy (pid ${await this.pid()}) did not exit`)
    await rm(this.#pidFile, { force: true })
  }

  /** @returns whether the master process has exited in time */
  async #endWith(signal: NodeJS.Signals): Promise<boolean> {
    const { clock } = this.#deps
    const deadline = clock.monotonic() + STOP_TIMEOUT_MS
    for (let pid = await this.pid(); pid !== undefined; pid = await this.pid()) {
      if (clock.monotonic() > deadline) return false
      // The signal is repeated, because HAProxy may miss it while starting or reloading.
      try {
        // A killed master cannot stop its workers, which are in its process group.
        process.kill(signal === 'SIGKILL' ? -pid : pid, signal)
      } catch {
        // The next check shows whether the process has exited.
      }
      await sleep(clock, POLL_MS)
    }
    return true
  }
}
