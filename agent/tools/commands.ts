import { type ChildProcess, spawn } from 'node:child_process'
import { pipeline, type Readable } from 'node:stream'
import { systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { MISSING_PROGRAM } from '../../runtime/shell-script.ts'
import { atLowPriority, dropOomProtection } from './priority.ts'
import { keepAwake } from './wake.ts'

/** A tool is killed if its output exceeds this size. */
export const MAX_OUTPUT_BYTES = 64 * 2 ** 20
/** A shell's exit code for a missing program. */
export const NOT_FOUND = 127
/** Time between SIGINT and SIGKILL, which lets restic release its repository lock. */
const CLEAN_UP_MS = 10_000

/**
 * Marks a command as bulk work, which can be cancelled and runs at a lower priority than
 * containers.
 */
export interface BulkCommandOptions {
  /** Interrupts the tool. The call rejects with Cancelled after the tool has exited. */
  readonly signal: AbortSignal
  /**
   * Runs the tool at the daemon's priority. Use it when containers stay paused or stopped until the
   * work finishes, or when the work is short and a caller is waiting for it.
   */
  readonly isUrgent?: boolean
  /**
   * If this pattern matches the tool's stderr, the tool is stopped immediately, as if it had timed
   * out.
   */
  readonly giveUpOn?: RegExp | undefined
  /** Set for a script that may run rsync (see wake.ts). */
  readonly staysAwake?: boolean
  /** The tool name to show in errors, if the tool is started through a shell. */
  readonly name?: string
  /**
   * Receives the standard output. If this is set, the output is not buffered and has no size limit.
   */
  readonly onOutput?: ((chunk: Buffer) => void) | undefined
  /** Replaces the standard input. If the stream fails, the tool sees the end of its input. */
  readonly feed?: Readable | undefined
  /** Receives a copy of standard output. The output is still buffered as usual. */
  readonly tapOutput?: ((chunk: Buffer) => void) | undefined
}

export class CommandTimeout extends StatusError {
  /** The tool's stderr output up to the timeout. */
  readonly stderr: string

  constructor(name: string, timeoutMs: number, stderr: string) {
    super('DeadlineExceeded', `${name} did not finish within ${timeoutMs / 1_000} s`)
    this.stderr = stderr
  }
}

export interface CommandResult {
  /** The exit code. If the command is killed by a signal, the call rejects instead. */
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

/**
 * A part of the kernel's network state. `devices` includes addresses, routes and routing rules.
 * `neighbours` includes `devices` and forwarding entries, and `iptables` includes `nftables`.
 */
export type KernelSubject = 'devices' | 'neighbours' | 'nftables' | 'iptables'

/**
 * Runs command-line tools on the host. This is the only way in which the agent changes kernel
 * state.
 */
export interface Commands {
  /**
   * Runs `argv` without a shell, writes `input` to its stdin, and kills it after `timeoutMs`.
   * @throws StatusError NotFound if the program is not installed, DeadlineExceeded on timeout,
   * ResourceExhausted if its output is too large, FailedPrecondition if a script lacks a program
   */
  run(
    argv: readonly string[],
    input: string | undefined,
    timeoutMs: number,
    job?: BulkCommandOptions,
  ): Promise<CommandResult>
  /** An optional low-overhead command runner for small changes. */
  readonly quick?: Commands
  /**
   * Returns a value that stays the same only while the subject does, or undefined if that is
   * unknown. A periodic check gets the stamp before it lists the subject, and need not list it
   * again until the stamp differs.
   */
  readonly stamp?: (subject: KernelSubject) => string | undefined
}

/**
 * Returns the environment for host tools. PATH includes the sbin directories, and messages are in
 * English regardless of the host's locale. The glibc malloc settings from deploy/skein are removed,
 * because they multiply the memory use of small tools.
 */
export function toolEnv(): NodeJS.ProcessEnv {
  return {
    ...process.env,
    GLIBC_TUNABLES: undefined,
    MALLOC_ARENA_MAX: undefined,
    LC_ALL: 'C',
    PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin`,
  }
}

/** Runs each command as a new process, looking up the program in PATH. */
export const hostCommands: Commands = {
  run: (argv, input, timeoutMs, job) =>
    new Promise((resolve, reject) => {
      const name = job?.name ?? argv[0] ?? ''
      const cancelled = (): StatusError => new StatusError('Cancelled', `${name} was cancelled`)
      if (job?.signal.aborted === true) return reject(cancelled())
      const [program = '', ...args] = job && job.isUrgent !== true ? atLowPriority(argv) : argv
      const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'pipe'], env: toolEnv() })
      if (job) dropOomProtection(child)
      if (job?.staysAwake === true) keepAwake(child)
      const stdout: Buffer[] = []
      const stderr: Buffer[] = []
      let bytes = 0
      let failure: StatusError | undefined
      const kill = (): void => {
        signalGroup(child, 'SIGKILL')
        // Close the pipes explicitly, because the tool's child processes may be holding them open.
        child.stdout.destroy()
        child.stderr.destroy()
      }
      const stop = (reason: StatusError): void => {
        if (failure) return
        failure = reason
        cancelTimer()
        if (!job) return kill()
        signalGroup(child, 'SIGINT')
        cancelTimer = systemClock.after(CLEAN_UP_MS, kill)
      }
      const onTimeout = (): void => stop(new CommandTimeout(name, timeoutMs, textOf(stderr)))
      let cancelTimer = systemClock.after(timeoutMs, onTimeout)
      const onAbort = (): void => stop(cancelled())
      job?.signal.addEventListener('abort', onAbort)
      const release = (): void => {
        cancelTimer()
        job?.signal.removeEventListener('abort', onAbort)
      }
      const collect =
        (into: Buffer[]) =>
        (chunk: Buffer): void => {
          bytes += chunk.length
          if (bytes <= MAX_OUTPUT_BYTES) into.push(chunk)
          else
            stop(
              new StatusError(
                'ResourceExhausted',
                `output of ${name} exceeded the limit of ${MAX_OUTPUT_BYTES} bytes`,
              ),
            )
        }
      child.stdout.on('data', job?.onOutput ?? collect(stdout))
      if (job?.tapOutput) child.stdout.on('data', job.tapOutput)
      child.stderr.on('data', collect(stderr))
      child.stderr.on('data', () => {
        if (job?.giveUpOn?.test(textOf(stderr)) === true) onTimeout()
      })
      // Ignore write errors if the program does not read its input. Its exit code determines the
      // result.
      child.stdin.on('error', () => undefined)
      child.on('error', (error: NodeJS.ErrnoException) => {
        release()
        const code = error.code === 'ENOENT' ? 'NotFound' : 'Internal'
        const remedy =
          error.code === 'ENOENT' ? `${program} is not installed on this host` : error.message
        reject(new StatusError(code, remedy, { cause: error }))
      })
      child.on('close', (code, signal) => {
        release()
        if (failure) reject(failure)
        else if (code === null) reject(killedBy(name, signal))
        else if (code === MISSING_PROGRAM) reject(missingProgram(textOf(stderr)))
        else if (job && code === NOT_FOUND)
          reject(new StatusError('NotFound', `${name} is not installed on this host`))
        else resolve({ code, stdout: textOf(stdout), stderr: textOf(stderr) })
      })
      if (job?.feed) pipeline(job.feed, child.stdin, () => undefined)
      else child.stdin.end(input ?? '')
    }),
}

/** The error of a script that did not start, because it lacks a program. */
export function missingProgram(stderr: string): StatusError {
  return new StatusError('FailedPrecondition', stderr.trim())
}

function killedBy(name: string, signal: NodeJS.Signals | null): StatusError {
  const hint = signal === 'SIGKILL' ? '; check whether the host ran out of memory' : ''
  return new StatusError('Internal', `${name} was killed by another process (${signal})${hint}`)
}

/**
 * Sends a signal to the tool. If the tool is a process group leader, as low-priority tools are, its
 * children receive the signal too.
 */
function signalGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return
  try {
    process.kill(-child.pid, signal)
  } catch {
    child.kill(signal)
  }
}

export function textOf(chunks: readonly Buffer[]): string {
  return Buffer.concat(chunks).toString('utf8')
}
