import { createHash } from 'node:crypto'
import type { CommandResult, Commands, KernelSubject } from '../tools/commands.ts'

/**
 * Matches the bridge and bridge port timers in the output of `ip`. Their values change constantly.
 */
const TIMERS = /_timer":[\d.]+/g
/**
 * Matches a peer's last handshake time, traffic counters and keep-alive interval in `wg show …
 * dump`. The exact values are irrelevant; only whether a handshake has occurred matters.
 */
const PEER_COUNTERS = /\t(\d+)\t\d+\t\d+\t\w+$/gm

interface Reading {
  readonly argv: readonly string[]
  readonly input: string | undefined
  readonly timeoutMs: number
  readonly commands: Commands
  readonly digest: string
  /** The stamp of the listed state from before the output was last confirmed. */
  stamp: string | undefined
}

/**
 * Records the output of the read-only commands that a reconcile pass runs. The changes that a pass
 * makes depend only on the endpoint tables and on this output. If a pass changed nothing and both
 * inputs are still the same, the next pass can be skipped. Comparing the output is much cheaper
 * than parsing it and computing a plan.
 */
export class CommandOutputCache implements Commands {
  readonly quick?: Commands
  readonly #commands: Commands
  #isOpen = false
  /**
   * The recorded command output. Undefined if the reconciliation pass changed something or failed,
   * in which case the output cannot be reused.
   */
  #readings: Reading[] | undefined

  constructor(commands: Commands) {
    this.#commands = commands
    const { quick } = commands
    if (quick)
      this.quick = { run: (argv, input, timeoutMs) => this.#run(quick, argv, input, timeoutMs) }
  }

  run(
    argv: readonly string[],
    input: string | undefined,
    timeoutMs: number,
  ): Promise<CommandResult> {
    return this.#run(this.#commands, argv, input, timeoutMs)
  }

  /** Starts recording command output for a reconciliation pass. */
  begin(): void {
    this.#isOpen = true
    this.#readings = []
  }

  end(): void {
    this.#isOpen = false
  }

  /**
   * Whether the last reconciliation pass made no changes and all of its read commands still produce
   * the same output. Never throws.
   */
  async areSame(): Promise<boolean> {
    if (this.#isOpen || this.#readings === undefined) return false
    // Group the queries by tool, because each long-running process handles one query at a time.
    const byTool = Map.groupBy(this.#readings, ({ argv }) => argv.join(' '))
    const compared = [...byTool.values()].map(async readings => {
      for (const reading of readings) if (!(await this.#isSame(reading))) return false
      return true
    })
    return (await Promise.all(compared)).every(Boolean)
  }

  async #isSame(reading: Reading): Promise<boolean> {
    const stamp = this.#stampOf(reading.argv, reading.input)
    if (stamp !== undefined && stamp === reading.stamp) return true
    if (!(await hasSameOutput(reading))) return false
    reading.stamp = stamp
    return true
  }

  #stampOf(argv: readonly string[], input: string | undefined): string | undefined {
    const subject = subjectOf(argv, input)
    return subject && this.#commands.stamp?.(subject)
  }

  async #run(
    commands: Commands,
    argv: readonly string[],
    input: string | undefined,
    timeoutMs: number,
  ): Promise<CommandResult> {
    if (!this.#isOpen) return commands.run(argv, input, timeoutMs)
    if (!isReading(argv)) this.#readings = undefined
    const stamp = this.#readings && this.#stampOf(argv, input)
    try {
      const result = await commands.run(argv, input, timeoutMs)
      this.#readings?.push({ argv, input, timeoutMs, commands, digest: digestOf(result), stamp })
      return result
    } catch (error) {
      this.#readings = undefined
      throw error
    }
  }
}

/**
 * Whether a command is known to be read-only. Other commands may have side effects and must not be
 * repeated.
 */
function isReading(argv: readonly string[]): boolean {
  const [tool, option = ''] = argv
  if (tool === 'ip' || tool === 'bridge') return option === '-j'
  if (tool === 'sysctl') return option === '-e'
  if (tool === 'nft') return option === '-s'
  if (tool === 'iptables') return argv.includes('-S')
  if (tool === 'tc') return argv.includes('show')
  return tool === 'wg' && option === 'show'
}

/** Returns what a read-only command lists, if the kernel sends notifications about it. */
function subjectOf(argv: readonly string[], input = argv.join(' ')): KernelSubject | undefined {
  const [tool] = argv
  if (tool === 'nft') return 'nftables'
  if (tool === 'iptables') return 'iptables'
  // The stamp covers the loss of a filter with its device. A full pass finds other changes.
  if (tool === 'tc') return 'devices'
  if (tool !== 'ip' && tool !== 'bridge') return undefined
  return /\b(neigh|fdb)\b/.test(input) ? 'neighbours' : 'devices'
}

async function hasSameOutput({
  argv,
  input,
  timeoutMs,
  commands,
  digest,
}: Reading): Promise<boolean> {
  try {
    return digestOf(await commands.run(argv, input, timeoutMs)) === digest
  } catch {
    return false
  }
}

/** Listings of large networks are several megabytes in size, so only their digests are stored. */
function digestOf({ code, stdout, stderr }: CommandResult): string {
  const stable = stdout
    .replace(TIMERS, '')
    .replace(PEER_COUNTERS, (_, handshake: string) => (handshake === '0' ? ' silent' : ''))
  return createHash('sha1').update(`${code} ${stderr}\n`).update(stable).digest('base64')
}
