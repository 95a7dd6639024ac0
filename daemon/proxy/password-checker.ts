// Keeps the password checker (daemon/check-passwords.ts) running. Each daemon starts a new checker,
// which replaces the previous one, so an upgrade also upgrades the checker.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type HaproxyHost, PASSWORD_SOCKET } from '../../agent/proxy/haproxy/types.ts'
import { messageOf } from '../../runtime/errors.ts'
import { isListening } from '../../runtime/reachability.ts'
import { CHECKER_SCRIPT } from '../process/host-programs.ts'
import { findBinary, type HaproxyBuild } from './binary.ts'
import { chooseSupervisor, type HaproxySupervisorDeps } from './supervisors.ts'

/** A checker that is not listening after this time is reported and started again. */
const START_MS = 20_000

export class PasswordChecker {
  readonly #deps: HaproxySupervisorDeps
  #hasStarted = false
  /** Set from a start until a checker is listening. */
  #startedMs: number | undefined
  #failure: string | undefined

  constructor(deps: HaproxySupervisorDeps) {
    this.#deps = deps
  }

  async keep(
    hashes: readonly string[],
    user: HaproxyHost['user'],
  ): Promise<HaproxyBuild['defect']> {
    const { dir, clock } = this.#deps
    const path = join(dir, PASSWORD_SOCKET)
    if (hashes.length === 0 && !existsSync(path)) return undefined
    if (this.#hasStarted && (await isListening(path))) this.#startedMs = this.#failure = undefined
    else if (this.#startedMs === undefined) await this.#start(user)
    else if (clock.monotonic() - this.#startedMs >= START_MS) {
      this.#failure = `it did not start within ${START_MS / 1_000} s`
      await this.#start(user)
    }
    if (this.#failure !== undefined)
      return {
        problem: `the password checker for basic auth is not running: ${this.#failure}`,
        next: 'read its log with journalctl -t skein-passwords; the agent keeps retrying',
      }
    if (!hashes.some(hash => /^\$[56]\$/.test(hash)) || (await findBinary('openssl')))
      return undefined
    return {
      problem: 'basic auth with $5$ or $6$ hashes requires openssl, which is not installed',
      next: 'apt install openssl, or dnf install openssl',
    }
  }

  async #start(user: HaproxyHost['user']): Promise<void> {
    this.#hasStarted = true
    this.#startedMs = this.#deps.clock.monotonic()
    try {
      const supervisor = await chooseSupervisor(this.#deps)
      const { dir, hostPrograms } = this.#deps
      await supervisor.startChecker(checkerCommand(dir, user, hostPrograms !== undefined))
    } catch (error) {
      this.#failure = messageOf(error)
    }
  }
}

export function checkerCommand(
  dir: string,
  user?: HaproxyHost['user'],
  isCopy = false,
): readonly string[] {
  const file = import.meta.url.endsWith('.ts') ? '../check-passwords.ts' : 'check-passwords.js'
  const program = resolve(import.meta.dirname, file)
  const ids = user ? [String(user.uid), String(user.gid)] : []
  const [node, script] = isCopy ? ['node', CHECKER_SCRIPT] : [process.execPath, program]
  return [node, '--max-semi-space-size=1', '--v8-pool-size=1', script, dir, ...ids]
}
