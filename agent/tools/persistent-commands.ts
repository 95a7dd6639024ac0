import type { Clock } from '../../runtime/clock.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import { type CommandResult, type Commands, hostCommands } from './commands.ts'
import { ShellCommands } from './shell.ts'
import { withSysctls } from './sysctl.ts'
import { type ProcessOutput, PersistentProcess } from './persistent-process.ts'

// Keeps one process of each tool running and sends it commands line by line, because starting a
// tool costs far more than applying a small change. The tools print nothing on success. Each input
// therefore ends with an invalid command, and the tool's error message for that command marks the
// end of the response.

/**
 * The process is restarted after this many inputs, because nft retains every input line in memory.
 */
const INPUTS_MAX = 1_000

interface Tool {
  readonly argv: readonly string[]
  /** Converts the input of a one-shot invocation to input lines for the long-running process. */
  readonly lines: (input: string) => string
  /** Returns a pattern that matches the tool's error message for the unrecognized `word`. */
  readonly complaint: (word: string) => RegExp
  /**
   * Set if the command is a query, in which case stdout and stderr are merged into one ordered
   * stream.
   */
  readonly requested?: true
}

const BATCH = {
  lines: (input: string) => input,
  complaint: (word: string) => new RegExp(`Object "${word}" [^\\n]*\\nCommand failed [^\\n]*\\n$`),
}

const NFT = {
  // Join the commands into one line, because nft runs each line as a single transaction.
  lines: (input: string) => `${input.trimEnd().replaceAll('\n', '; ')}\n`,
  complaint: (word: string) => new RegExp(`Error: [^\\n]*\\n${word}\\n\\s*\\^+\\n$`),
}

const requested = (line: string): Pick<Tool, 'argv' | 'requested'> => ({
  argv: ['sh', '-c', `exec ${line} 2>&1`],
  requested: true,
})

/** The long-running tools, keyed by the command line of the equivalent one-shot invocation. */
const TOOLS: Readonly<Record<string, Tool>> = {
  'ip -force -batch -': { ...BATCH, argv: ['ip', '-force', '-batch', '-'] },
  'bridge -force -batch -': { ...BATCH, argv: ['bridge', '-force', '-batch', '-'] },
  'nft -f -': { ...NFT, argv: ['nft', '-i'] },
  'ip -j -4 -d -force -batch -': { ...BATCH, ...requested('ip -j -4 -d -force -batch -') },
  'ip -j -6 -d -force -batch -': { ...BATCH, ...requested('ip -j -6 -d -force -batch -') },
  'bridge -j -4 -d -force -batch -': {
    ...BATCH,
    ...requested('bridge -j -4 -d -force -batch -'),
  },
  'nft -s -f -': { ...NFT, ...requested('nft -s -i') },
  'nft -y -f -': { ...NFT, ...requested('nft -y -i') },
}

/**
 * Returns a command runner that avoids spawning a process per call where possible, by reusing
 * long-running processes or reading /proc directly.
 */
export function persistentCommands(clock: Clock, files: KernelFiles): Commands {
  const commands = withSysctls(new ShellCommands(clock, hostCommands), files)
  return {
    run: (...given) => commands.run(...given),
    quick: new PersistentCommands(clock, commands),
  }
}

/**
 * Runs small `ip`, `bridge` and `nft` batches in long-running processes, and delegates everything
 * else to `commands`.
 */
export class PersistentCommands implements Commands {
  readonly #clock: Clock
  readonly #commands: Commands
  readonly #ready = new Map<string, PersistentTool>()
  /**
   * Tools whose long-running process has failed. These tools are spawned separately for each call.
   */
  readonly #disabled = new Set<string>()

  constructor(clock: Clock, commands: Commands) {
    this.#clock = clock
    this.#commands = commands
  }

  /**
   * Runs a command. Line numbers in error messages are relative to all input sent to the
   * long-running process so far. For queries, error output is included in stdout.
   */
  async run(
    argv: readonly string[],
    input: string | undefined,
    timeoutMs: number,
  ): Promise<CommandResult> {
    const name = argv.join(' ')
    const kind = this.#disabled.has(name) ? undefined : TOOLS[name]
    if (kind === undefined || input === undefined) return this.#commands.run(argv, input, timeoutMs)
    const tool = this.#ready.get(name) ?? new PersistentTool(kind)
    if (tool.isBusy) return this.#commands.run(argv, input, timeoutMs)
    this.#ready.set(name, tool)
    try {
      const result = await tool.send(input, this.#clock, timeoutMs)
      // Restart the tool after an error, which may have been caused by its device cache. That cache
      // becomes stale when devices are recreated.
      if (result.code !== 0 || tool.inputs >= INPUTS_MAX) this.#end(name)
      return result
    } catch (error) {
      this.#end(name)
      this.#disabled.add(name)
      throw error
    }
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

  constructor(tool: Tool) {
    this.#tool = tool
    this.#process = new PersistentProcess(tool.argv)
  }

  /** @throws StatusError in the same cases as PersistentProcess.request() */
  async send(input: string, clock: Clock, timeoutMs: number): Promise<CommandResult> {
    this.inputs += 1
    this.isBusy = true
    const word = `end${this.inputs}`
    const { complaint, lines, requested: isQuery = false } = this.#tool
    const pattern = complaint(word)
    const parse = ({ stdout, stderr }: ProcessOutput): CommandResult | undefined => {
      const chunks = isQuery ? stdout : stderr
      // Concatenate the chunks only once a line is complete, because long output arrives in many
      // chunks.
      if (chunks.at(-1)?.at(-1) !== 0x0a) return undefined
      const output = Buffer.concat(chunks).toString('utf8')
      const at = output.search(pattern)
      if (at < 0) return undefined
      const before = output.slice(0, at)
      const hasFailed = isQuery ? before.startsWith('Error: ') : at > 0
      return {
        code: hasFailed ? 1 : 0,
        stdout: isQuery ? before : '',
        stderr: hasFailed ? before : '',
      }
    }
    const text = `${lines(input)}${word}\n`
    const result = await this.#process.request(text, parse, clock, timeoutMs)
    this.isBusy = false
    return result
  }

  end(): void {
    this.#process.end()
  }
}
