import { type ChildProcess, spawn } from 'node:child_process'
import { text } from 'node:stream/consumers'
import type { ShowOptions } from './context.ts'
import { StatusError } from '../runtime/errors.ts'

/**
 * Default timeout for an external program. It is generous because credential helpers may prompt for
 * a keyring password.
 */
const TIMEOUT_MS = 60_000

/**
 * Runs a program from the PATH, attached to the current terminal.
 * @throws StatusError NotFound if the program is not installed, or Internal if it fails
 */
export async function showProgram(
  name: string,
  args: readonly string[],
  { env, input, onOutput, signal }: ShowOptions & { readonly signal: AbortSignal },
): Promise<void> {
  const output = onOutput ? 'pipe' : 'inherit'
  const child = spawn(name, [...args], {
    stdio: [input === undefined ? 'inherit' : 'pipe', output, output],
    env: { ...process.env, ...env },
    signal,
  })
  if (onOutput)
    for (const stream of [child.stdout, child.stderr])
      stream?.setEncoding('utf8').on('data', onOutput)
  child.stdin?.on('error', () => undefined)
  child.stdin?.end(input)
  const code = await exitCodeOf(child, name)
  if (code !== 0)
    throw new StatusError(
      'Internal',
      `${name} ${args.slice(0, 2).join(' ')} failed with exit code ${code}`,
    )
}

function exitCodeOf(child: ChildProcess, name: string): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once('error', (error: NodeJS.ErrnoException) =>
      reject(
        error.code === 'ENOENT'
          ? new StatusError('NotFound', `${name} is not installed`, { cause: error })
          : error,
      ),
    )
    child.once('close', code => resolve(code ?? 1))
  })
}

/**
 * Runs a program from the PATH with the given input.
 * @returns the program's standard output
 * @throws StatusError NotFound if the program is not installed, or Internal with its error message
 * if it fails
 */
export async function runProgram(
  name: string,
  args: readonly string[],
  input: string | Uint8Array,
  signal: AbortSignal = new AbortController().signal,
  limitMs: number = TIMEOUT_MS,
): Promise<string> {
  // Avoid spawn's `timeout` option, whose timer keeps running if the program is not installed.
  const limit = AbortSignal.timeout(limitMs)
  const child = spawn(name, [...args], { stdio: 'pipe', signal: AbortSignal.any([signal, limit]) })
  const ended = exitCodeOf(child, name).catch((error: unknown) => {
    if (!limit.aborted) throw error
    throw new StatusError('Internal', `${name} did not finish within ${limitMs / 1_000} s`)
  })
  child.stdin.on('error', () => undefined)
  child.stdin.end(input)
  const [code, stdout, stderr] = await Promise.all([ended, text(child.stdout), text(child.stderr)])
  if (code === 0) return stdout
  // Credential helpers write errors to standard output.
  const message = stderr.trim() || stdout.trim() || `exit code ${code}`
  throw new StatusError('Internal', message)
}
