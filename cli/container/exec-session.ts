// Connects this process's standard streams to a command that runs in a container.
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { sleep } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { splitFrames } from '../../services/docker/output-frames.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import type { ContainerClient } from './client.ts'

/** Ctrl-P, Ctrl-Q. The engine closes the stream and leaves the command running. */
const DETACH_KEYS = '\x10\x11'
/** The engine may record the exit code shortly after it has closed the stream. */
const EXIT_WAIT_MS = 2_000
const RESIZE_ATTEMPTS = 10
const RETRY_MS = 50

export interface ExecSessionOptions {
  readonly interactive: boolean
  readonly tty: boolean
}

/** Returns the terminal's height and width, or undefined if the output is not a terminal. */
export function consoleSize({ stdio }: CommandContext): readonly [number, number] | undefined {
  const { rows, columns } = stdio.stdout.isTTY ? stdio.stdout : stdio.stderr
  return rows && columns ? [rows, columns] : undefined
}

/**
 * Starts an exec instance and relays its input and output.
 * @returns the command's exit code, or 0 if the user detached from the command
 * @throws Failure if the connection is lost while the command is still running
 */
export async function runExecSession(
  context: CommandContext,
  client: ContainerClient,
  id: string,
  { interactive, tty }: ExecSessionOptions,
): Promise<number> {
  const start = { Detach: false, Tty: tty, ConsoleSize: tty ? consoleSize(context) : undefined }
  const socket = await client.upgrade(`/exec/${id}/start`, start)
  try {
    const options = { interactive, tty, path: `/exec/${id}` }
    const { hasDetached } = await relayStreams(context, client, socket, options)
    return hasDetached ? 0 : await exitCodeOf(context, client, id)
  } finally {
    if (interactive) context.stdio.stdin.destroy()
  }
}

export interface RelayEnd {
  /** Whether the user typed the detach keys. */
  readonly hasDetached: boolean
  /** Whether the last frame was empty, which marks the complete output of a one-off command. */
  readonly hasEndFrame: boolean
}

/**
 * Relays input and output until the connection ends, and then destroys it.
 * @param options `path` is the API path of the exec instance or container
 * @throws Failure or StatusError if the connection fails
 */
export async function relayStreams(
  context: CommandContext,
  client: ContainerClient,
  socket: Duplex,
  { interactive, tty, path }: ExecSessionOptions & { readonly path: string },
): Promise<RelayEnd> {
  // Standard input is set up on first access, which takes a few milliseconds.
  const { stdio } = context
  const stopResizing = tty ? followSize(context, client, path) : undefined
  let [lastKeys, hasEndFrame] = ['', false]
  const noteKeys = (chunk: Buffer): void => {
    if (!lastKeys.includes(DETACH_KEYS)) lastKeys = lastKeys.slice(-1) + chunk.toString('latin1')
  }
  try {
    if (interactive && tty) await enterRawMode(context)
    if (interactive) relayInput(context, socket)
    if (interactive && tty) stdio.stdin.on('data', noteKeys)
    for await (const frame of splitFrames(socket, tty, 'daemon')) {
      const output = frame.stderr ? stdio.stderr : stdio.stdout
      hasEndFrame = frame.data.length === 0
      if (!output.write(frame.data)) await once(output, 'drain', { signal: context.interrupt })
    }
  } catch (error) {
    context.interrupt.throwIfAborted()
    if (!hasEndFrame) throw error instanceof StatusError ? error : connectionLost(error)
  } finally {
    stopResizing?.()
    socket.destroy()
    if (interactive && tty) stdio.stdin.off('data', noteKeys).setRawMode?.(false)
  }
  return { hasDetached: lastKeys.includes(DETACH_KEYS), hasEndFrame }
}

function relayInput({ stdio: { stdin } }: CommandContext, socket: Duplex): void {
  stdin.on('error', () => socket.end()).pipe(socket)
}

async function enterRawMode(context: CommandContext): Promise<void> {
  context.stdio.stdin.setRawMode?.(true)
  // Node.js leaves output processing enabled, which turns a line feed into a new line and breaks
  // the layout of full-screen programs. Leaving raw mode restores this setting too. Windows has no
  // stty.
  await context.showProgram('stty', ['-opost']).catch(() => undefined)
}

/** Keeps the size of the command's terminal in sync. Returns a function that stops doing so. */
function followSize(context: CommandContext, client: ContainerClient, path: string): () => void {
  const { stdout, stderr } = context.stdio
  const terminal = stdout.isTTY ? stdout : stderr
  let [isSending, isStopped, sent] = [false, false, '']
  // Requests are sent one at a time, so that the latest size is always applied last.
  const send = async (): Promise<void> => {
    for (let failures = 0; failures < RESIZE_ATTEMPTS;) {
      const size = consoleSize(context)
      const query = size ? `h=${size[0]}&w=${size[1]}` : sent
      if (query === sent || isStopped) return
      try {
        await client.json('POST', `${path}/resize?${query}`)
        sent = query
      } catch {
        // The engine rejects the request until the process has started.
        await context.scope.run(signal => sleep(context.clock, RETRY_MS * ++failures, signal))
      }
    }
  }
  const resize = (): void => {
    if (isSending) return
    isSending = true
    const finish = (): void => void (isSending = false)
    send().then(finish, finish)
  }
  terminal.on('resize', resize)
  resize()
  return () => {
    isStopped = true
    terminal.off('resize', resize)
  }
}

async function exitCodeOf(
  { clock, interrupt }: CommandContext,
  client: ContainerClient,
  id: string,
): Promise<number> {
  const untilMs = clock.monotonic() + EXIT_WAIT_MS
  for (;;) {
    const { Running: isRunning, ExitCode: code } = await client.json('GET', `/exec/${id}/json`)
    if (isRunning !== true && typeof code === 'number') return code
    if (clock.monotonic() > untilMs) throw connectionLost()
    await sleep(clock, RETRY_MS, interrupt)
  }
}

function connectionLost(cause?: unknown): Failure {
  return new Failure('the connection to the container was lost', {
    why: ['the output may be incomplete, and the command may still be running'],
    cause,
  })
}
