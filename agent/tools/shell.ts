import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { MISSING_PROGRAM } from '../../runtime/shell-script.ts'
import { shellQuote } from '../../runtime/text.ts'
import {
  type CommandResult,
  type Commands,
  type BulkCommandOptions,
  missingProgram,
  NOT_FOUND,
} from './commands.ts'
import { type ProcessOutput, PersistentProcess } from './persistent-process.ts'

// Starts tools from small, long-running shells. To spawn a process directly, Node.js forks the
// large agent process, which takes longer than running the tool. Spawning also blocks the event
// loop, and therefore DNS queries, until the tool's binary is loaded, which can take seconds on a
// busy disk.

/**
 * Maximum number of idle shells. Additional shells are started on demand and exit after their
 * command.
 */
const IDLE_MAX = 4
/**
 * Commands whose input exceeds this size are spawned directly rather than through the shell, which
 * reads its input one byte at a time.
 */
const INPUT_MAX = 256 * 1024
/**
 * Marks the start of the status line that the shell writes after each command. No tool prints this
 * byte.
 */
const MARK = '\x1e'
/** A shell reports an exit code above this value if the program was killed by a signal. */
const SIGNALLED = 128

/**
 * Runs commands in long-running shells. Bulk jobs and commands with large input are delegated to
 * `commands`.
 */
export class ShellCommands implements Commands {
  readonly #clock: Clock
  readonly #commands: Commands
  readonly #idle: PersistentProcess[] = []

  constructor(clock: Clock, commands: Commands) {
    this.#clock = clock
    this.#commands = commands
  }

  async run(
    argv: readonly string[],
    input: string | undefined,
    timeoutMs: number,
    job?: BulkCommandOptions,
  ): Promise<CommandResult> {
    if (job || (input !== undefined && input.length > INPUT_MAX))
      return this.#commands.run(argv, input, timeoutMs, job)
    const shell = this.#idle.pop() ?? new PersistentProcess(['sh'])
    const command = argv.map(shellQuote).join(' ')
    // The input may contain secrets. printf is a shell builtin, so its arguments do not appear in
    // the process list or in any file.
    const line = input ? `printf %s ${shellQuote(input)} | ${command}` : `${command} </dev/null`
    const text = `${line}; c=$?; printf '${MARK}%d\\n' $c; printf '${MARK}%d\\n' $c >&2\n`
    const result = await shell.request(text, resultOf, this.#clock, timeoutMs)
    if (this.#idle.length < IDLE_MAX) this.#idle.push(shell)
    else shell.end()
    if (result.code === MISSING_PROGRAM) throw missingProgram(result.stderr)
    if (result.code === NOT_FOUND)
      throw new StatusError('NotFound', `${argv[0]} is not installed on this host`)
    if (result.code > SIGNALLED)
      throw new StatusError(
        'Internal',
        `${argv[0]} was killed by signal ${result.code - SIGNALLED}`,
      )
    return result
  }
}

function resultOf(output: ProcessOutput): CommandResult | undefined {
  const [stdout, stderr] = [ended(output.stdout), ended(output.stderr)]
  return stdout && stderr && { code: stdout.code, stdout: stdout.text, stderr: stderr.text }
}

/**
 * Returns the output before the marker and the exit code after it, or undefined if the command is
 * still running.
 */
function ended(
  chunks: readonly Buffer[],
): { readonly text: string; readonly code: number } | undefined {
  // Concatenate the chunks only once a line is complete, because long output arrives in many
  // chunks.
  if (chunks.at(-1)?.at(-1) !== 0x0a) return undefined
  const all = Buffer.concat(chunks)
  const at = all.lastIndexOf(MARK)
  if (at < 0) return undefined
  return { text: all.toString('utf8', 0, at), code: Number(all.toString('utf8', at + 1)) }
}
