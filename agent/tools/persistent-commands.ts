import type { Clock } from '../../runtime/clock.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import { type CommandResult, type Commands, hostCommands, textOf } from './commands.ts'
import { KernelMonitors } from './monitors.ts'
import { ShellCommands } from './shell.ts'
import { withSysctls } from './sysctl.ts'
import { PersistentProcess } from './persistent-process.ts'

// Keeps one process of each tool running and sends it commands line by line, because starting a
// tool costs far more than applying a small change. The end of a response is detected on standard
// output, and failures on standard error, which may also contain harmless notices.

/**
 * The process is restarted after this many inputs, because nft retains every input line in memory.
 */
const INPUTS_MAX = 1_000
/**
 * An unused process exits after this time, because each `nft` holds 3 to 6 MiB. The tools that
 * list the kernel's state every minute stay, since starting them again would cost more.
 */
export const IDLE_MS = 75_000

interface Tool {
  readonly argv: readonly string[]
  /** Converts the input of a one-shot invocation to input lines for the long-running process. */
  readonly lines: (input: string) => string
  /** Returns the output that belongs to `input`, or undefined if more is to come. */
  readonly response: (stdout: string, stderr: string, input: string) => string | undefined
  /** Matches standard error if a command has failed. */
  readonly failure: RegExp
  /** Whether a request has no side effects, so that it can be repeated. */
  readonly isQuery: boolean
}

const BATCH_FAILURE = /Command failed -:\d+\n/

/** Every iproute2 query prints one line of JSON, unless it fails. */
const batchQueries = (line: string): Tool => ({
  argv: line.split(' '),
  lines: input => input,
  response: (stdout, stderr, input) =>
    stdout.split('\n').length >= input.split('\n').length || BATCH_FAILURE.test(stderr)
      ? stdout
      : undefined,
  failure: BATCH_FAILURE,
  isQuery: true,
})

/** Changes print nothing, so they are followed by a query that always prints one line. */
const batchChanges = (tool: string, query: string): Tool => ({
  argv: [tool, '-j', '-force', '-batch', '-'],
  lines: input => `${input}${query}\n`,
  response: stdout => (stdout.endsWith('\n') ? '' : undefined),
  failure: BATCH_FAILURE,
  isQuery: false,
})

/** Each request is followed by a `describe` command, whose output cannot occur in a listing. */
const nft = (...listingFlags: readonly string[]): Tool => ({
  argv: ['nft', ...listingFlags, '-i'],
  // Join the commands into one line, because nft runs each line as a single transaction.
  lines: input => `${input.trimEnd().replaceAll('\n', '; ')}\ndescribe meta mark\n`,
  response: stdout => {
    const end = stdout.search(/^meta expression\b.*\n/m)
    return end < 0 ? undefined : stdout.slice(0, end)
  },
  failure: /\berror\b/i,
  isQuery: listingFlags.length > 0,
})

/** The long-running tools, keyed by the command line of the equivalent one-shot invocation. */
const TOOLS: Readonly<Record<string, Tool>> = {
  'ip -force -batch -': batchChanges('ip', 'link show dev lo'),
  'bridge -force -batch -': batchChanges('bridge', 'vlan show dev lo'),
  ...Object.fromEntries(
    ['ip -j -4', 'ip -j -6', 'ip -j -4 -d', 'ip -j -6 -d', 'bridge -j -4 -d']
      .map(start => `${start} -force -batch -`)
      .map(line => [line, batchQueries(line)]),
  ),
  'nft -f -': nft(),
  'nft -s -f -': nft('-s'),
  'nft -y -f -': nft('-y'),
}

/**
 * Returns a command runner that avoids spawning a process per call where possible, by reusing
 * long-running processes or reading /proc directly.
 */
export function persistentCommands(clock: Clock, files: KernelFiles): Commands {
  const commands = withSysctls(new ShellCommands(clock, hostCommands), files)
  const monitors = new KernelMonitors(clock, files)
  return {
    run: (...given) => commands.run(...given),
    quick: new PersistentCommands(clock, commands),
    stamp: subject => monitors.stamp(subject),
  }
}

/**
 * Runs small `ip`, `bridge` and `nft` batches in long-running processes, and delegates everything
 * else to `commands`.
 */
export class PersistentCommands implements Commands {
  readonly #clock: Clock
  readonly #commands: Commands
  readonly #launcher: readonly string[]
  readonly #ready = new Map<string, PersistentTool>()
  /**
   * Tools whose long-running process has failed. These tools are spawned separately for each call.
   */
  readonly #disabled = new Set<string>()

  /** @param launcher a command that starts the long-running tools, such as `nsenter …` */
  constructor(clock: Clock, commands: Commands, launcher: readonly string[] = []) {
    this.#launcher = launcher
    this.#clock = clock
    this.#commands = commands
  }

  /**
   * Runs a command. Line numbers in error messages are relative to all input sent to the
   * long-running process so far.
   */
  async run(
    argv: readonly string[],
    input: string | undefined,
    timeoutMs: number,
  ): Promise<CommandResult> {
    const name = argv.join(' ')
    const kind = this.#disabled.has(name) ? undefined : TOOLS[name]
    if (kind === undefined || input === undefined) return this.#commands.run(argv, input, timeoutMs)
    const tool = this.#ready.get(name) ?? new PersistentTool(kind, this.#launcher)
    if (tool.isBusy) return this.#commands.run(argv, input, timeoutMs)
    this.#ready.set(name, tool)
    tool.cancelExit?.()
    try {
      const result = await tool.send(input, this.#clock, timeoutMs)
      // Restart the tool after an error, which may have been caused by its device cache. That cache
      // becomes stale when devices are recreated.
      if (result.code !== 0 || tool.inputs >= INPUTS_MAX) this.#end(name)
      else if (this.#ready.get(name) === tool)
        tool.cancelExit = this.#clock.after(IDLE_MS, () => this.#end(name))
      return result
    } catch (error) {
      this.#end(name)
      this.#disabled.add(name)
      if (!kind.isQuery) throw error
      return this.#commands.run(argv, input, timeoutMs)
    }
  }

  close(): void {
    for (const name of this.#ready.keys()) this.#end(name)
  }

  #end(name: string): void {
    this.#ready.get(name)?.end()
    this.#ready.delete(name)
  }
}

class PersistentTool {
  readonly #tool: Tool
  readonly #process: PersistentProcess
  inputs = 0
  isBusy = false
  /** Cancels the timer that ends the idle process. */
  cancelExit: (() => void) | undefined

  constructor(tool: Tool, launcher: readonly string[]) {
    this.#tool = tool
    this.#process = new PersistentProcess([...launcher, ...tool.argv])
  }

  /** @throws StatusError in the same cases as PersistentProcess.request() */
  async send(input: string, clock: Clock, timeoutMs: number): Promise<CommandResult> {
    this.inputs += 1
    this.isBusy = true
    const { lines, response, failure } = this.#tool
    const stdout = await this.#process.request(
      lines(input),
      output =>
        // Long output arrives in many chunks, so concatenate them only when a line has ended.
        output.stdout.at(-1)?.includes(0x0a) || output.stderr.length > 0
          ? response(textOf(output.stdout), textOf(output.stderr), input)
          : undefined,
      clock,
      timeoutMs,
    )
    const stderr = await this.#process.errorOutput()
    this.isBusy = false
    return { code: failure.test(stderr) ? 1 : 0, stdout, stderr }
  }

  end(): void {
    this.cancelExit?.()
    this.#process.end()
  }
}
