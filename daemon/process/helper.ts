// Starts and finds a Node.js program that outlives the daemon.
import { type ChildProcess, spawn } from 'node:child_process'
import { openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { DaemonConfig } from '../options.ts'
import type { HelperOrder } from './helper-order.ts'
import type { HostPrograms } from './host-programs.ts'

export interface HelperDeps {
  readonly config: Pick<DaemonConfig, 'runDir'>
  readonly stateDir: string
  /** The directory with the bundled programs. */
  readonly programDir: string
  readonly hostPrograms?: HostPrograms | undefined
}

export class HelperProgram {
  readonly pidFile: string
  readonly #deps: HelperDeps
  readonly #name: string
  readonly #program: string
  /** Node.js and the program stay open, because an upgrade replaces them before the stop. */
  readonly #files: readonly number[] = []

  constructor(deps: HelperDeps, name: string) {
    this.#deps = deps
    this.#name = name
    this.#program = join(deps.programDir, `${name}.cjs`)
    this.pidFile = resolve(deps.config.runDir, name)
    try {
      this.#files = ['/proc/self/exe', this.#program].map(path => openSync(path, 'r'))
    } catch {
      // spawn() reports this.
    }
  }

  /** False if the daemon runs from its sources. */
  get isInstalled(): boolean {
    return this.#files.length > 0
  }

  /** Only a shell runs until standard input closes, which it also does if the daemon is killed. */
  spawn(details: object = {}): ChildProcess {
    if (!this.isInstalled) throw new Error(`cannot open ${this.#program}`)
    const { stateDir, hostPrograms } = this.#deps
    const order: HelperOrder = {
      ...details,
      stateDir: resolve(stateDir),
      pidFile: this.pidFile,
      program: hostPrograms?.dir ?? this.#program,
    }
    const node = hostPrograms ? 'node' : '/proc/self/fd/3'
    const script = `read -r _; exec ${node} --v8-pool-size=1 - "$0" </proc/self/fd/4`
    const argv = ['/bin/sh', '-c', script, this.#name]
    const [program = '', ...args] = hostPrograms?.command(argv) ?? argv
    const child = spawn(program, args, {
      detached: true,
      cwd: '/',
      env: { PATH: process.env['PATH'], ORDER: JSON.stringify(order) },
      stdio: ['pipe', 'pipe', 'ignore', ...this.#files],
    })
    try {
      writeFileSync(this.pidFile, String(child.pid), { mode: 0o600 })
    } catch (error) {
      child.on('error', () => undefined).kill('SIGKILL')
      throw error
    }
    if (child.pid) hostPrograms?.release(child.pid)
    return child
  }

  runningPid(): number | undefined {
    try {
      const pid = Number(readFileSync(this.pidFile, 'utf8'))
      const argv = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')
      return argv.includes(this.#name) ? pid : undefined
    } catch {
      // The helper was not started, or has exited.
      return undefined
    }
  }

  kill(pid = this.runningPid()): void {
    if (pid) process.kill(pid, 'SIGKILL')
    rmSync(this.pidFile, { force: true })
  }
}

/** Lets a spawned helper run, and resolves when it reports that it is listening. */
export async function startHelper(child: ChildProcess): Promise<void> {
  await new Promise((done, reject) => {
    child.stdout?.once('data', done).on('error', reject)
    child.on('error', reject)
    child.once('close', (code, signal) => reject(new Error(`exited with ${signal ?? code}`)))
    child.stdin?.destroy()
  })
  child.stdout?.destroy()
}
