import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { MAX_OUTPUT_BYTES, textOf, toolEnv } from './commands.ts'

/** Output of a process since the last request. */
export interface ProcessOutput {
  readonly stdout: readonly Buffer[]
  readonly stderr: readonly Buffer[]
}

/**
 * A long-running child process that handles one request at a time. It exits when its stdin closes,
 * which happens at the latest when the agent exits.
 */
export class PersistentProcess {
  readonly #child: ChildProcessWithoutNullStreams
  readonly #name: string
  #stdout: Buffer[] = []
  #stderr: Buffer[] = []
  #bytes = 0
  #onOutput: () => void = () => undefined
  #gone: Error | undefined

  constructor(argv: readonly string[]) {
    const [program = '', ...args] = argv
    this.#name = program
    // Use a separate process group, so that `#kill` also kills the process's children. HOME is
    // /dev/null so that tools do not write a history file.
    const env = { ...toolEnv(), HOME: '/dev/null' }
    this.#child = spawn(program, args, { env, detached: true })
    const { stdin, stdout, stderr } = this.#child
    const isGone = (error?: Error): void => {
      this.#gone ??=
        error ?? new Error(textOf(this.#stderr).trim().slice(-300) || 'the process exited')
      this.#onOutput()
    }
    this.#child.on('error', isGone)
    this.#child.on('close', () => isGone())
    // A write fails if the process has exited, which `close` reports with the process's message.
    stdin.on('error', () => undefined)
    stdout.on('data', (chunk: Buffer) => this.#take(this.#stdout, chunk))
    stderr.on('data', (chunk: Buffer) => this.#take(this.#stderr, chunk))
    // Allow the agent to exit even if the child process is still running.
    this.#child.unref()
    for (const stream of [stdin, stdout, stderr]) (stream as unknown as { unref(): void }).unref()
  }

  /**
   * Writes `text` to the process and waits until `parse` returns a result for the output so far.
   * Calls must not overlap.
   * @throws StatusError DeadlineExceeded on timeout, ResourceExhausted if the output is too large,
   * Internal if the process exited. The process is killed in each case.
   */
  request<T>(
    text: string,
    parse: (output: ProcessOutput) => T | undefined,
    clock: Clock,
    timeoutMs: number,
  ): Promise<T> {
    this.#stdout = []
    this.#stderr = []
    this.#bytes = 0
    return new Promise((resolve, reject) => {
      const settle = (): void => {
        cancel()
        this.#onOutput = () => undefined
      }
      const fail = (code: 'DeadlineExceeded' | 'ResourceExhausted' | 'Internal', why: string) => {
        settle()
        this.#kill()
        reject(new StatusError(code, `${this.#name}: ${why}`))
      }
      const cancel = clock.after(timeoutMs, () =>
        fail('DeadlineExceeded', `no response within ${timeoutMs} ms`),
      )
      this.#onOutput = () => {
        const found = parse({ stdout: this.#stdout, stderr: this.#stderr })
        if (found !== undefined) {
          settle()
          resolve(found)
        } else if (this.#bytes > MAX_OUTPUT_BYTES)
          fail('ResourceExhausted', `output exceeded the limit of ${MAX_OUTPUT_BYTES} bytes`)
        else if (this.#gone !== undefined) fail('Internal', this.#gone.message)
      }
      if (this.#gone === undefined) this.#child.stdin.write(text)
      else this.#onOutput()
    })
  }

  /**
   * Returns what the process wrote to stderr before its last response. That data is already in the
   * pipe, but may not have been read. The event loop polls all pipes between two turns.
   */
  async errorOutput(): Promise<string> {
    await nextTurn()
    await nextTurn()
    return textOf(this.#stderr)
  }

  end(): void {
    this.#child.stdin.end()
  }

  #take(into: Buffer[], chunk: Buffer): void {
    this.#bytes += chunk.length
    into.push(chunk)
    this.#onOutput()
  }

  #kill(): void {
    const { pid } = this.#child
    try {
      if (pid !== undefined) process.kill(-pid, 'SIGKILL')
    } catch {
      // The process has already exited.
    }
  }
}
