// Runs the host's HAProxy. Its master process stays root, so that it can read the keys and bind
// ports on a reload. The workers, which handle the traffic, run as an unprivileged user.
import { existsSync, statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import type {
  HaproxyHost,
  HaproxyInstallation,
  HaproxyProcess,
} from '../../agent/proxy/haproxy/types.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { PrivateFiles } from '../../runtime/private-files.ts'
import {
  findBinary,
  type HaproxyBinary,
  type HaproxyBuild,
  missingBinary,
  parseBuild,
} from './binary.ts'
import { alertsOf } from './failure.ts'
import { PasswordChecker } from './password-checker.ts'
import { chooseSupervisor, type HaproxySupervisorDeps, START_TIMEOUT_MS } from './supervisors.ts'
import { systemKernelFiles } from '../../runtime/kernel-files.ts'
import { setOomScore } from '../../runtime/oom-killer.ts'

/** In order of preference. The packages create the first. */
const USERS = ['skein-proxy', 'nobody']
/** A socket's path is limited to 107 bytes, and HAProxy binds to a longer temporary name first. */
const MAX_DIR_LENGTH = 80
/** How often PATH is searched for a preferred binary while the current one is usable. */
const SEARCH_MS = 60_000

export const proxyDir = (runDir: string): string => resolve(runDir, 'proxy')

export interface HostHaproxyDeps extends HaproxySupervisorDeps {
  /** The path or name of the HAProxy binary. */
  readonly program: string
  readonly files: PrivateFiles
}

interface Inspection {
  readonly installation: HaproxyInstallation
  /** The files that the result depends on, and their state at the time. */
  readonly paths: readonly string[]
  readonly stamp: string
  readonly atMs: number
}

export class HostHaproxy implements HaproxyProcess {
  readonly #deps: HostHaproxyDeps
  #checker: PasswordChecker | undefined
  #user: HaproxyHost['user']
  #usable: Inspection | undefined
  #known: { readonly stamp: string; readonly build: HaproxyBuild } | undefined

  constructor(deps: HostHaproxyDeps) {
    this.#deps = deps
  }

  async inspect(): Promise<HaproxyInstallation> {
    const { clock, dir, program, files } = this.#deps
    const [last, atMs] = [this.#usable, clock.monotonic()]
    if (last && atMs - last.atMs < SEARCH_MS && stampOf(last.paths) === last.stamp)
      return last.installation
    this.#usable = undefined
    const binary = await findBinary(program)
    if (!binary) return { kind: 'unusable', version: '', ...missingBinary(program) }
    const paths = [binary.path, '/etc/passwd', dir]
    const stamp = stampOf(paths)
    const { version, release, defect = directoryDefect(dir) } = await this.#build(binary)
    if (defect) return { kind: 'unusable', version, ...defect }
    const user = await workerUser()
    this.#user = user
    await files.mount(dir)
    // Workers connect to a socket in the directory, but cannot list it or read its files.
    if (user) await files.makeDirectory(dir, { uid: 0, gid: user.gid, mode: 0o710 })
    const host = { dir, version: release, user, hasIpv6: existsSync('/proc/net/if_inet6') }
    const installation = { kind: 'usable', version, binaryStamp: binary.stamp, host } as const
    if (stampOf(paths) === stamp) this.#usable = { installation, paths, stamp, atMs }
    return installation
  }

  async check(configPath: string): Promise<void> {
    const argv = [await this.#requireBinary(), '-c', '-f', configPath]
    const { code, stdout, stderr } = await this.#deps.commands.run(argv, '', START_TIMEOUT_MS)
    if (code === 0) return
    const alerts = alertsOf(stdout + stderr)
    throw new StatusError('InvalidArgument', `HAProxy rejected its configuration: ${alerts}`)
  }

  async start(): Promise<void> {
    const supervisor = await chooseSupervisor(this.#deps)
    await supervisor.start(await this.#requireBinary())
  }

  /** Gives a running HAProxy the daemon's OOM score, which releases before 0.5 did not. */
  async protect(): Promise<void> {
    const master = await (await chooseSupervisor(this.#deps)).pid()
    if (master === undefined) return
    const score = Number(systemKernelFiles.read('/proc/self/oom_score_adj'))
    if (!(score < Number(systemKernelFiles.read(`/proc/${master}/oom_score_adj`)))) return
    setOomScore(master, score)
    const workers = systemKernelFiles.read(`/proc/${master}/task/${master}/children`)
    for (const pid of workers?.match(/\d+/g) ?? []) setOomScore(Number(pid), score)
  }

  keepPasswordChecker(hashes: readonly string[]): Promise<HaproxyBuild['defect']> {
    this.#checker ??= new PasswordChecker(this.#deps)
    return this.#checker.keep(hashes, this.#user)
  }

  async stop(): Promise<void> {
    this.#checker = undefined
    const { dir, files } = this.#deps
    if (!existsSync(dir)) return
    const supervisor = await chooseSupervisor(this.#deps)
    await supervisor.stop()
    // The directory itself may be a mount point.
    for (const name of await files.list(dir)) await files.remove(join(dir, name))
  }

  async #requireBinary(): Promise<string> {
    const binary = await findBinary(this.#deps.program)
    if (binary) return binary.path
    const { problem, next } = missingBinary(this.#deps.program)
    throw new StatusError('FailedPrecondition', `${problem}; ${next}`)
  }

  async #build({ path, stamp }: HaproxyBinary): Promise<HaproxyBuild> {
    if (this.#known?.stamp === stamp) return this.#known.build
    const { code, stdout, stderr } = await this.#deps.commands.run(
      [path, '-vv'],
      undefined,
      START_TIMEOUT_MS,
    )
    const build = parseBuild(path, stdout + stderr)
    // A failure may be temporary, for example while a library is being installed.
    if (code === 0) this.#known = { stamp, build }
    return build
  }
}

/** These inodes are in memory, so the thread pool would cost far more than the calls. */
function stampOf(paths: readonly string[]): string {
  const stats = paths.map(path => statSync(path, { throwIfNoEntry: false }))
  return stats.map(it => it && [it.dev, it.ino, it.mode, it.uid, it.gid, it.mtimeMs]).join()
}

function directoryDefect(dir: string): HaproxyBuild['defect'] {
  if (dir.length <= MAX_DIR_LENGTH && /^[\w./-]+$/.test(dir)) return undefined
  return {
    problem: `HAProxy cannot use the directory ${dir}: the path is limited to ${MAX_DIR_LENGTH} letters, digits and the characters . _ - /`,
    next: 'start the daemon with another --run-dir',
  }
}

async function workerUser(): Promise<HaproxyHost['user']> {
  if (process.getuid?.() !== 0) return undefined
  const passwd = await readFile('/etc/passwd', 'utf8').catch(() => '')
  const accounts = passwd.split('\n').map(line => line.split(':'))
  const [account] = USERS.flatMap(user => accounts.filter(([name]) => name === user))
  return account && { uid: Number(account[2]), gid: Number(account[3]) }
}
