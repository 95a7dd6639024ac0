// Runs one program in a sandbox, within limits on its time and output.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Duplex, Readable } from 'node:stream'
import { atLowNiceness, atLowPriority, dropOomProtection } from '../../agent/tools/priority.ts'
import { onAbort } from '../../runtime/abort.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { RESULT_FD } from '../../services/git/attempt.ts'
import { type GitLimits, mebibytes } from './limits.ts'
import { onOutputLines } from './lines.ts'
import { FIRST_FILE_FD, SYSTEM_FILES, type SandboxSpec, sandboxCommand } from './mounts.ts'

export interface SandboxDeps {
  readonly clock: Clock
  readonly limits: GitLimits
}

export interface SandboxRun extends SandboxSpec {
  /** The subject of an error message, such as `the fetch`. */
  readonly title: string
  readonly limitMs: number
  /** A frequent, light command gets no systemd scope, because each one is logged in the journal. */
  readonly isFrequent?: boolean
  readonly signal?: AbortSignal
  readonly env?: Readonly<Record<string, string>>
  readonly input?: string
  /** Receives the lines of both output streams, which are then not returned. */
  readonly onLine?: (line: string) => void
}

export interface SandboxOutput {
  readonly isSuccess: boolean
  readonly stdout: string
  readonly stderr: string
  /** What the program wrote to RESULT_FD. */
  readonly result: string
}

/**
 * Settles after the sandbox's processes have ended.
 * @throws StatusError DeadlineExceeded or ResourceExhausted at a limit, Cancelled if the signal is
 * aborted, or FailedPrecondition if the sandbox cannot start
 */
export async function runSandboxed(deps: SandboxDeps, run: SandboxRun): Promise<SandboxOutput> {
  const { title, limitMs, onLine } = run
  const child = start(run, deps.limits)
  let failure: StatusError | undefined
  const stop = (error: StatusError): void => {
    failure ??= error
    kill(child)
  }
  let bytes = 0
  const [stdout, stderr, result] = [1, 2, RESULT_FD].map(fd => {
    const [stream, chunks] = [child.stdio[fd] as Readable, [] as Buffer[]]
    const isStreamed = onLine !== undefined && fd !== RESULT_FD
    if (isStreamed) onOutputLines(deps.clock, stream, onLine)
    stream.on('data', (chunk: Buffer) => {
      if (!isStreamed || chunks.length === 0) chunks.push(chunk)
      bytes += chunk.length
      if (bytes <= deps.limits.outputBytes) return
      const limit = mebibytes(deps.limits.outputBytes)
      stop(new StatusError('ResourceExhausted', `${title} printed more than ${limit}`))
    })
    return chunks
  })
  const cancelTimer = deps.clock.after(limitMs, () =>
    stop(new StatusError('DeadlineExceeded', `${title} took longer than ${limitMs / 1_000} s`)),
  )
  const stopListening =
    run.signal &&
    onAbort(run.signal, () => stop(new StatusError('Cancelled', `${title} was cancelled`)))
  const [code] = await once(child, 'close').finally(() => {
    cancelTimer()
    stopListening?.()
  })
  if (failure) throw failure
  const text = (chunks: readonly Buffer[] = []): string => Buffer.concat(chunks).toString()
  const [setupError] = /^(?:bwrap|setpriv|prlimit): .*/.exec(text(stderr)) ?? []
  if (code !== 0 && setupError !== undefined)
    throw new StatusError(
      'FailedPrecondition',
      `cannot start a sandbox: ${sanitizeLine(setupError)}`,
    )
  return { isSuccess: code === 0, stdout: text(stdout), stderr: text(stderr), result: text(result) }
}

function start(run: SandboxRun, limits: GitLimits): ChildProcess {
  const files = { ...SYSTEM_FILES, ...run.files }
  const contents = Object.values(files)
  const lowered = run.isFrequent ? atLowNiceness : atLowPriority
  const [program, ...args] = lowered(sandboxCommand({ ...run, files }, limits))
  const child = spawn(program, args, {
    cwd: '/',
    env: { ...run.env, PATH: process.env['PATH'] },
    stdio: Array.from({ length: FIRST_FILE_FD + contents.length }, () => 'pipe' as const),
  })
  dropOomProtection(child)
  // A write fails if the sandbox exits early, which its exit code reports.
  for (const stream of child.stdio) stream?.on('error', () => undefined)
  child.stdin?.end(run.input)
  for (const [index, content] of contents.entries())
    (child.stdio[FIRST_FILE_FD + index] as Duplex).end(content).resume()
  return child
}

/** The process group contains the sandbox's first process, whose death ends all the others. */
function kill(child: ChildProcess): void {
  if (child.pid === undefined || !child.kill('SIGKILL')) return
  try {
    process.kill(-child.pid, 'SIGKILL')
  } catch {
    // The process had not created its group yet.
  }
}
