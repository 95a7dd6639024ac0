import type { Clock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { shellCommand } from '../../../runtime/shell-script.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { DEFAULT_PASSWORD, hasOwnPassword } from '../../../services/backup/password.ts'
import {
  type CommandResult,
  type Commands,
  CommandTimeout,
  type BulkCommandOptions,
} from '../../tools/commands.ts'
import type { ResticCache } from './cache.ts'
import { RETRYING_DAMAGE, resticFailure, withoutPassword } from './errors.ts'

/**
 * Hostname prefix for the locks that Skein's backups create. It distinguishes them from locks
 * created by users who run restic manually.
 */
export const LOCK_OWNER = 'skein-backup.'

/**
 * Timeout for small requests. Without it, restic 0.18 would retry an unreachable server for 15
 * minutes.
 */
export const REQUEST_MS = 45_000
export const LIST_MS = 120_000
export const LONG_MS = 24 * 3_600_000

/**
 * Script that starts restic. It reads the environment variables from standard input, because
 * command lines are visible to every user on the host. $1 is the working directory. setpriv
 * interrupts restic if the daemon is killed.
 */
const START = `eval "$(cat)"; cd "$1" && shift && set -- restic "$@" || exit 1
setpriv --pdeathsig INT true 2>/dev/null && set -- setpriv --pdeathsig INT "$@"`
/** Runs restic in a separate UTS namespace with its own hostname, if the host permits that. */
const asLockOwner = (owner: string): string => `name=$(printf %.63s "${owner}$(uname -n)")
rename='echo "$0" >/proc/sys/kernel/hostname && exec "$@"'
unshare --uts sh -c "$rename" "$name" true 2>/dev/null &&
  set -- unshare --uts sh -c "$rename" "$name" "$@"`
/**
 * Limits restic to one status message every two seconds, so that a full day of messages stays
 * within the output limit.
 */
const PROGRESS_RATE = 'export RESTIC_PROGRESS_FPS=0.5'
/** By default, Go lets the heap double between collections, which a small host cannot afford. */
const HEAP_GROWTH = '[ -n "$GOGC" ] || export GOGC=25'

export interface ResticDeps {
  readonly commands: Commands
  readonly clock: Clock
  /** Marks snapshots and locks, so that clusters with a common repository remove only their own. */
  readonly clusterId?: string
  /** Receives the number of bytes that the current pass of a backup has read. */
  readonly onProgress?: (readBytes: number) => void
}

export interface ResticLocation {
  readonly repository: string
  readonly environment: Readonly<Record<string, string>>
  readonly cache?: ResticCache | undefined
}

export interface RunOptions
  extends Pick<BulkCommandOptions, 'giveUpOn' | 'onOutput' | 'tapOutput' | 'isUrgent'> {
  /** Additional environment variables. */
  readonly environment?: ResticLocation['environment']
  readonly skipsCache?: boolean
  /** The timeout, which defaults to one day. */
  readonly limitMs?: number
  readonly directory?: string
  readonly discardsOutput?: boolean
  /** Whether to supply one line of placeholder input for `backup --stdin`. */
  readonly hasPlaceholderInput?: boolean
  /** Marks the command's lock as belonging to a Skein backup (see locks.ts). */
  readonly isWriter?: boolean
  /** Cancels only this command. The signal passed to the constructor also applies. */
  readonly signal?: AbortSignal
}

/** Runs restic, and related host tools, for one repository. */
export class ResticProcess {
  readonly repository: string
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly onProgress: ResticDeps['onProgress']
  readonly cache: ResticCache | undefined
  readonly #deps: ResticDeps
  readonly #environment: ResticLocation['environment']

  constructor(deps: ResticDeps, location: ResticLocation, signal: AbortSignal) {
    const { repository, environment } = location
    this.cache = location.cache
    this.repository = repository
    this.clock = deps.clock
    this.signal = signal
    this.onProgress = deps.onProgress
    this.#deps = deps
    // Pass the repository address in the environment too, because it may contain a password.
    this.#environment = {
      RESTIC_PASSWORD: DEFAULT_PASSWORD,
      ...environment,
      RESTIC_REPOSITORY: repository,
    }
  }

  /** Returns a runner for another repository, which is in a local directory. */
  local(repository: string, environment = {}, signal = this.signal): ResticProcess {
    const either = AbortSignal.any([this.signal, signal])
    return new ResticProcess(this.#deps, { repository, environment }, either)
  }

  /** Returns a runner for another repository that has the same credentials. */
  sibling(repository: string): ResticProcess {
    return this.local(repository, this.#environment)
  }

  get clusterId(): string | undefined {
    return this.#deps.clusterId
  }

  get hasDefaultPassword(): boolean {
    return !hasOwnPassword(this.#environment)
  }

  /** The hostname prefix of this cluster's locks. */
  get lockOwner(): string {
    const cluster = this.clusterId?.replace(/\W/g, '').slice(0, 12)
    return cluster ? `${LOCK_OWNER}${cluster}@` : LOCK_OWNER
  }

  /** The repository's address with any password masked, for use in messages. */
  get name(): string {
    return withoutPassword(this.repository)
  }

  /**
   * Runs restic and returns its result regardless of the exit code.
   * @throws StatusError if restic does not run to completion
   */
  async attempt(args: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    const input =
      options.hasPlaceholderInput === true ? 'exec <<END\nempty\nEND' : 'exec </dev/null'
    const exec = `${input}\nexec "$@"${options.discardsOutput === true ? ' >/dev/null' : ''}`
    const rate = args[0] === 'backup' ? PROGRESS_RATE : ''
    const script = [
      START,
      HEAP_GROWTH,
      rate,
      options.isWriter === true ? asLockOwner(this.lockOwner) : '',
      exec,
    ].join('\n')
    const cache = options.skipsCache === true ? undefined : this.cache
    const flags = [cache ? `--cache-dir=${cache.metadata}` : '--no-cache', ...args]
    const exports = Object.entries({ ...this.#environment, ...options.environment })
      .map(([name, value]) => `export ${name}=${shellQuote(value)}`)
      .join('\n')
    // Reading a damaged file again can help only if it was damaged in transit. A restore handles
    // missing files itself.
    const local = this.repository.startsWith('/') && args[0] !== 'restore'
    const giveUpOn = options.giveUpOn ?? (local ? RETRYING_DAMAGE : undefined)
    const argv = shellCommand(script, options.directory ?? '/', ...flags)
    try {
      return await this.#start('restic', argv, exports, { ...options, giveUpOn })
    } catch (cause) {
      if (cause instanceof CommandTimeout) {
        if (cause.stderr.includes('retrying')) throw this.failure(cause.stderr)
        const message = `${this.name} is not responding: ${cause.message}`
        throw new StatusError('FailedPrecondition', message, { cause })
      }
      throw cause
    }
  }

  /**
   * @returns restic's standard output
   * @throws StatusError if restic fails
   */
  async run(args: readonly string[], options: RunOptions = {}): Promise<string> {
    return this.outputOf(await this.attempt(args, options))
  }

  /** Returns restic's standard output. @throws StatusError if restic failed */
  outputOf({ code, stdout, stderr }: CommandResult): string {
    if (code !== 0) throw this.failure(stderr)
    return stdout
  }

  failure(stderr: string): StatusError {
    return resticFailure(this.repository, stderr, this.#environment)
  }

  /**
   * Runs a shell script without restic's environment.
   * @param name a description of the script, for error messages
   * @throws StatusError if the script fails
   */
  async script(
    name: string,
    script: string,
    args: readonly string[],
    options: RunOptions & { readonly input?: string } = {},
  ): Promise<string> {
    const argv = shellCommand(script, ...args)
    const { code, stdout, stderr } = await this.#start(name, argv, options.input, options)
    if (code === 0) return stdout
    const reason = stderr.trim().split('\n')[0] || `exit code ${code}`
    throw new StatusError('Internal', `${name} failed: ${reason}`)
  }

  #start(
    name: string,
    argv: readonly string[],
    input: string | undefined,
    { limitMs = LONG_MS, isUrgent = false, signal: own, onOutput, tapOutput, giveUpOn }: RunOptions,
  ): Promise<CommandResult> {
    const signal = own ? AbortSignal.any([this.signal, own]) : this.signal
    return this.#deps.commands.run(argv, input, limitMs, {
      name,
      signal,
      isUrgent,
      onOutput,
      tapOutput,
      giveUpOn,
    })
  }
}
