// Wires the process to cli/run.ts, which contains the logic. cli/launch.ts calls main().
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { systemClock } from '../runtime/clock.ts'
import { StatusError } from '../runtime/errors.ts'
import { systemRandom } from '../runtime/random.ts'
import { ATTEMPT_COMMAND, type AttemptInput, RESULT_FD } from '../services/git/attempt.ts'
import type { Stream } from './context.ts'
import { socketPath } from './contexts/address.ts'
import { Exit, Failure, failureText, toFailure } from './failure.ts'
import { findPath } from './find-path.ts'
import { DEFAULT_HOST } from './host.ts'
import { type CliDeps, run } from './run.ts'
import { DIAL_COMMAND } from './ssh/protocol.ts'

const DEFAULT_COLUMNS = 80

function sink(stream: NodeJS.WriteStream): Stream {
  return {
    write: text => {
      stream.write(text)
    },
    get isTty() {
      return stream.isTTY === true
    },
    get columns() {
      // A terminal whose size has not been set reports 0.
      return stream.columns || DEFAULT_COLUMNS
    },
    get rows() {
      return stream.rows
    },
  }
}

async function readInput(): Promise<Uint8Array> {
  const { buffer } = await import('node:stream/consumers')
  return buffer(process.stdin)
}

function readNow(path: string): Uint8Array {
  try {
    return readFileSync(path)
  } catch (error) {
    throw new Failure(`cannot read ${path}: ${fileErrorText(error)}`, { cause: error })
  }
}

/**
 * Extracts the description from a file system error: `ENOENT: no such file or directory, open
 * '/nope'` becomes `no such file or directory`.
 */
function fileErrorText(error: unknown): string {
  return (error as Error).message.replace(/^E[A-Z]+: ([^,]*).*$/s, '$1')
}

async function ask(
  question: string,
  { hidden = false }: { readonly hidden?: boolean } = {},
): Promise<string | undefined> {
  if (!process.stdin.isTTY) return undefined
  const { createInterface } = await import('node:readline/promises')
  const { Writable } = await import('node:stream')
  // Readline echoes its input, so reading hidden input requires an output stream that discards the
  // echo.
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() })
  const output = hidden ? nowhere : process.stderr
  const terminal = createInterface({ input: process.stdin, output, terminal: true })
  // While readline reads from the terminal, Ctrl-C and Ctrl-D close it instead of sending a signal.
  terminal.once('close', onInterrupt)
  if (hidden) process.stderr.write(question)
  try {
    return await terminal.question(question, { signal: interrupt.signal })
  } catch (error) {
    interrupt.signal.throwIfAborted()
    throw error
  } finally {
    terminal.off('close', onInterrupt).close()
    if (hidden) process.stderr.write('\n')
  }
}

function ownVersion(): string {
  const text = readFileSync(new URL('../package.json', import.meta.url), 'utf8')
  return (JSON.parse(text) as { version: string }).version
}

/** The remote side of `--host ssh://…` needs the raw streams, and ignores this user's contexts. */
async function dial(): Promise<never> {
  const { dialStdio } = await import('./ssh/dial-stdio.ts')
  try {
    await dialStdio(socketPath(process.argv[3] ?? DEFAULT_HOST), process.stdin, process.stdout)
    process.exit(Exit.DONE)
  } catch (error) {
    process.stderr.write(failureText(toFailure(error)))
    process.exit(Exit.FAILED)
  }
}

const interrupt = new AbortController()
const onInterrupt = (): void => interrupt.abort(new StatusError('Cancelled', 'interrupted'))

function handleProcessEvents(): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      if (interrupt.signal.aborted) process.exit(Exit.INTERRUPTED)
      onInterrupt()
    })
  }
  // It is not an error if a reader such as head or less closes the pipe early.
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EPIPE') process.exit(Exit.DONE)
      // Writes to standard output can fail, for example if it is redirected to a full disk. If
      // standard error itself failed, the error cannot be reported.
      if (stream === process.stdout)
        process.stderr.write(`Error: failed to write to standard output: ${error.message}\n`)
      process.exit(Exit.FAILED)
    })
  }
}

/** Only a command that has called a daemon has compiled the code that most commands need. */
let isCacheable = false
const deps: CliDeps = {
  stdout: sink(process.stdout),
  stderr: sink(process.stderr),
  stdio: process,
  env: process.env,
  clock: systemClock,
  random: systemRandom,
  interrupt: interrupt.signal,
  version: ownVersion(),
  programDir: fileURLToPath(new URL('../..', import.meta.url)),
  readFile: async path => (path === '-' ? readInput() : readNow(path)),
  readFileSync: readNow,
  findPath,
  showProgram: async (name, args, options) => {
    const { showProgram } = await import('./run-program.ts')
    await showProgram(name, args, options)
  },
  runProgram: async (name, args, input, signal, limitMs) => {
    const { runProgram } = await import('./run-program.ts')
    return runProgram(name, args, input, signal, limitMs)
  },
  writePrivateFile: async (path, chunks, options) => {
    const { writePrivateFile } = await import('./private-file.ts')
    await writePrivateFile(path, chunks, options)
  },
  ask,
  connect: async (host, access, signal) => {
    const { connect } = await import('./connection.ts')
    isCacheable = true
    return connect(host, {
      clock: systemClock,
      random: systemRandom,
      interrupt: signal,
      ...(access ?? { token: process.env['SKEIN_TOKEN'] ?? '' }),
    })
  },
}

/** Runs the command line of this process. */
export async function main(): Promise<{
  readonly exitCode: number
  readonly isCacheable: boolean
}> {
  if (process.argv[2] === DIAL_COMMAND) return dial()
  handleProcessEvents()
  if (process.argv[2] !== ATTEMPT_COMMAND) {
    const exitCode = await run(process.argv.slice(2), deps)
    const hasFinished = exitCode === Exit.DONE || exitCode === Exit.PROBLEMS
    return { exitCode, isCacheable: isCacheable && hasFinished }
  }
  const { runAttempt } = await import('./git-deploy/run.ts')
  const input = JSON.parse(Buffer.from(await readInput()).toString()) as AttemptInput
  writeFileSync(RESULT_FD, JSON.stringify(await runAttempt(process.argv.slice(3), input, deps)))
  // An attempt runs in a sandbox, which must leave nothing behind for later commands.
  return { exitCode: Exit.DONE, isCacheable: false }
}
