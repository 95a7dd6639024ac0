// Runs one program in a sandbox, within limits on its time and output.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Duplex, Readable } from 'node:stream'
import { text as readText } from 'node:stream/consumers'
import { atLowNiceness, atLowPriority, dropOomProtection } from '../../agent/tools/priority.ts'
import { onAbort } from '../../runtime/abort.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { RESULT_FD } from '../../services/git/attempt.ts'
import { type GitLimits, mebibytes } from './limits.ts'
import { onOutputLines } from './lines.ts'
import {
  FIRST_FILE_FD,
  INFO_FD,
  SYSTEM_FILES,
  type SandboxSpec,
  enterCommand,
  holderCommand,
} from './mounts.ts'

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
  const { title, limitMs } = run
  const files = { ...SYSTEM_FILES, ...run.files }
  const contents = Object.values(files)
  const command = atLowNiceness(holderCommand({ ...run, files }, deps.limits))
  const holder = start(command, FIRST_FILE_FD + contents.length)
  const closed = once(holder, 'close')
  const stop = new AbortController()
  onAbort(stop.signal, () => kill(holder))
  const cancelTimer = deps.clock.after(limitMs, () =>
    stop.abort(
      new StatusError('DeadlineExceeded', `${title} took longer than ${limitMs / 1_000} s`),
    ),
  )
  const stopListening =
    run.signal &&
    onAbort(run.signal, () => stop.abort(new StatusError('Cancelled', `${title} was cancelled`)))
  try {
    const running = untilReady(holder, contents).then(pid => {
      stop.signal.throwIfAborted()
      const lowered = run.isFrequent ? atLowNiceness : atLowPriority
      const child = start(lowered(enterCommand(pid, run, deps.limits)), RESULT_FD + 1, run.env)
      onAbort(stop.signal, () => kill(child))
      // Ends the processes that the program left behind.
      child.once('exit', () => holder.stdin?.end())
      return outputOf(child, run, deps, stop)
    })
    const [output] = await Promise.all([running, closed])
    stop.signal.throwIfAborted()
    return output
  } catch (error) {
    stop.abort(error)
    await closed
    throw stop.signal.reason
  } finally {
    cancelTimer()
    stopListening?.()
  }
}

/** Returns the PID of the sandbox's first process, once all mounts are in place. */
async function untilReady(holder: ChildProcess, contents: readonly string[]): Promise<number> {
  for (const [index, content] of contents.entries())
    (holder.stdio[FIRST_FILE_FD + index] as Duplex).end(content).resume()
  const read = (fd: number): Promise<string> =>
    readText(holder.stdio[fd] as Readable).catch(() => '')
  const [info, stderr] = [read(INFO_FD), read(2)]
  holder.stdin?.write('\n')
  const isReady = await new Promise<boolean>(resolve => {
    holder.stdout?.on('data', () => resolve(true)).on('close', () => resolve(false))
  })
  if (!isReady) throw cannotStart((await stderr).trim() || 'bwrap gave no reason')
  return (JSON.parse(await info) as { 'child-pid': number })['child-pid']
}

async function outputOf(
  child: ChildProcess,
  { title, input, onLine }: SandboxRun,
  deps: SandboxDeps,
  stop: AbortController,
): Promise<SandboxOutput> {
  child.stdin?.end(input)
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
      stop.abort(new StatusError('ResourceExhausted', `${title} printed more than ${limit}`))
    })
    return chunks
  })
  const [code] = await once(child, 'close')
  const text = (chunks: readonly Buffer[] = []): string => Buffer.concat(chunks).toString()
  const [setupError] = /^(?:nsenter|setpriv|prlimit): .*/.exec(text(stderr)) ?? []
  if (code !== 0 && setupError !== undefined) throw cannotStart(setupError)
  return { isSuccess: code === 0, stdout: text(stdout), stderr: text(stderr), result: text(result) }
}

const cannotStart = (reason: string): StatusError =>
  new StatusError('FailedPrecondition', `cannot start a sandbox: ${sanitizeLine(reason)}`)

function start(
  [program, ...args]: readonly [string, ...string[]],
  pipes: number,
  env: SandboxRun['env'] = {},
): ChildProcess {
  const child = spawn(program, args, {
    cwd: '/',
    env: { ...env, PATH: process.env['PATH'] },
    stdio: Array.from({ length: pipes }, () => 'pipe' as const),
  })
  dropOomProtection(child)
  // A write fails if the sandbox exits early, which its exit code reports.
  for (const stream of child.stdio) stream?.on('error', () => undefined)
  return child
}

/** The holder's group contains the sandbox's first process, whose death ends all the others. */
function kill(child: ChildProcess): void {
  if (child.pid === undefined || !child.kill('SIGKILL')) return
  try {
    process.kill(-child.pid, 'SIGKILL')
  } catch {
    // The process had not created its group yet.
  }
}
