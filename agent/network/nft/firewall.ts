import { messageOf } from '../../../runtime/errors.ts'
import type { Commands, CommandResult } from '../../tools/commands.ts'
import { flushConntrack } from './flows.ts'
import { ANY_MARK, ANY_MARK_MASK } from '../plan/mesh.ts'
import { runOrThrow, ManagedNftTable, TIMEOUT_MS } from './own-table.ts'
import { INGRESS_CHAIN } from './ingress-filter.ts'
import type { PortReuseTable } from './port-reuse.ts'
import { hex, type NftTable } from './text.ts'
import { TABLE, type NftTables } from './tables.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'
import { SEALED_SET } from '../wireguard/rules.ts'

const IPTABLES = ['iptables', '-w', '5']
/**
 * Maximum number of addresses queued for conntrack cleanup. If the queue is full, the conntrack
 * entries of further addresses are left to time out.
 */
const MAX_PENDING_FLUSHES = 4_096

/** Rules that Skein adds to one of the engine's iptables chains. */
interface Exceptions {
  readonly table: 'filter' | 'raw'
  readonly chain: string
  readonly rules: readonly (readonly string[])[]
}

/** The engine's FORWARD policy is DROP, and its rules are evaluated sequentially. */
const FORWARDED: Exceptions = {
  table: 'filter',
  chain: 'DOCKER-USER',
  rules: [
    // Accept connections to which Skein's nftables rules have applied NAT, on this node or another.
    ['-m', 'connmark', '--mark', `${hex(ANY_MARK)}/${hex(ANY_MARK_MASK)}`, '-j', 'ACCEPT'],
    // Let frames that are bridged within one overlay skip the engine's rules. This improves
    // throughput by 14%.
    ['-i', 'ovb+', '-m', 'physdev', '--physdev-is-bridged', '-j', 'ACCEPT'],
  ],
}
/**
 * Accepts packets that arrive from the tunnel. Docker Engine 28 and later drops packets to a
 * container from outside its bridge, unless the network has the gateway mode that Skein sets.
 * Networks created by an older engine do not have that mode, even after an upgrade.
 */
const OUT_OF_TUNNEL: Exceptions = {
  table: 'raw',
  chain: 'PREROUTING',
  rules: [['-i', WIREGUARD_DEVICE, '-j', 'ACCEPT']],
}

export interface FirewallResult {
  /** The components that were repaired, such as `table`. Empty if nothing differed. */
  readonly changed: readonly string[]
  readonly problems: readonly string[]
}

/**
 * Manages the node's packet filter: maintains Skein's nftables tables, adds exceptions to the
 * engine's rules, and deletes stale conntrack entries.
 */
export class Firewall {
  readonly #commands: Commands
  readonly #ip: ManagedNftTable
  readonly #bridge: ManagedNftTable
  readonly #portReuse: PortReuseTable | undefined
  /** For each address, the generation of the first network state that no longer has it. */
  readonly #pendingFlushes = new Map<string, number>()
  /** The iptables accept rules that the most recently applied nftables tables require. */
  #exceptions: readonly Exceptions[] = []

  constructor(commands: Commands, portReuse?: PortReuseTable) {
    this.#portReuse = portReuse
    this.#commands = commands
    this.#ip = new ManagedNftTable(commands, 'ip')
    this.#bridge = new ManagedNftTable(commands, 'bridge')
  }

  /**
   * Applies `tables`, and adds Skein's accept rules to the engine's iptables chains if those chains
   * exist. Never throws.
   */
  async apply(tables: NftTables): Promise<FirewallResult> {
    const changed: string[] = []
    const problems: string[] = []
    const attempt = async (work: () => Promise<readonly string[]>): Promise<void> => {
      try {
        changed.push(...(await work()))
      } catch (error) {
        problems.push(`firewall: ${messageOf(error)}`)
      }
    }
    await attempt(() => this.#bridge.apply(tables.bridge))
    const { replacements } = this.#ip
    await attempt(() => this.#ip.apply(tables.ip))
    // The table is replaced when the mesh is added or removed, and after the ruleset was flushed.
    if (this.#ip.replacements !== replacements)
      await this.#portReuse?.apply(
        tables.ip?.parts.some(({ name }) => name === INGRESS_CHAIN) ?? false,
      )
    this.#exceptions = exceptionsFor(tables.ip)
    for (const each of this.#exceptions) await attempt(() => this.#except(each))
    return { changed, problems: [...new Set(problems)] }
  }

  /**
   * Updates the firewall incrementally, applying only the difference between the partial tables
   * `before` and `after`.
   * @returns false if a table must be replaced entirely
   * @throws the same errors as ManagedNftTable.amend()
   */
  async amend(before: NftTables, after: NftTables): Promise<boolean> {
    return (
      (await this.#bridge.amend(before.bridge, after.bridge)) &&
      (await this.#ip.amend(before.ip, after.ip))
    )
  }

  /**
   * Describes how the kernel's firewall state differs from the most recently applied tables,
   * without changing anything.
   * @throws StatusError if nft or iptables is missing
   */
  async differences(): Promise<readonly string[]> {
    const tables = [this.#ip, this.#bridge]
    const intact = await Promise.all(tables.map(table => table.isIntact()))
    const missing = await Promise.all(
      this.#exceptions.map(async each =>
        (await this.#missingRules(each)).map(
          rule => `${each.chain} is missing the rule ${rule.join(' ')}`,
        ),
      ),
    )
    return [
      ...(intact[0] === true ? [] : [`nftables table ip ${TABLE} was changed`]),
      ...(intact[1] === true ? [] : [`nftables table bridge ${TABLE} was changed`]),
      ...missing.flat(),
    ]
  }

  /**
   * Removes Skein's accept rules from the engine's iptables chains.
   * @throws Error if iptables is missing or fails
   */
  async removeExceptions(): Promise<void> {
    this.#exceptions = []
    for (const { table, chain, rules } of [FORWARDED, OUT_OF_TUNNEL])
      for (const rule of rules) {
        const argv = (verb: string): string[] => [...IPTABLES, '-t', table, verb, chain, ...rule]
        const { code } = await this.#commands.run(argv('-C'), undefined, TIMEOUT_MS)
        if (code === 0) await runOrThrow(this.#commands, argv('-D'))
      }
  }

  async #except(exceptions: Exceptions): Promise<readonly string[]> {
    const { table, chain } = exceptions
    const missing = await this.#missingRules(exceptions)
    for (const rule of missing)
      await runOrThrow(this.#commands, [...IPTABLES, '-t', table, '-I', chain, ...rule])
    return missing.map(() => chain.toLowerCase())
  }

  async #missingRules({ table, chain, rules }: Exceptions): Promise<Exceptions['rules']> {
    const iptables = (...args: readonly string[]): Promise<CommandResult> =>
      this.#commands.run([...IPTABLES, '-t', table, ...args], undefined, TIMEOUT_MS)
    const { code, stdout } = await iptables('-S', chain)
    // The chain does not exist, because the engine has not created it or uses its nftables backend.
    if (code !== 0) return []
    const lines = new Set(stdout.split('\n').map(line => line.trim()))
    const missing: (readonly string[])[] = []
    for (const rule of rules) {
      if (lines.has(['-A', chain, ...rule].join(' '))) continue
      // Different iptables versions print rules differently, so use `iptables -C` to check whether
      // a rule exists.
      if ((await iptables('-C', chain, ...rule)).code !== 0) missing.push(rule)
    }
    return missing
  }

  /** Queues the addresses that a generation of the network state has removed, for `cut`. */
  gone(addresses: Iterable<string>, generation: number): void {
    for (const address of addresses)
      if (this.#pendingFlushes.size < MAX_PENDING_FLUSHES)
        this.#pendingFlushes.set(address, generation)
  }

  /** Cancels the pending conntrack cleanup for an address that is in use again. */
  returned(address: string): void {
    this.#pendingFlushes.delete(address)
  }

  /**
   * Deletes the conntrack entries of removed endpoints, with one attempt per address. Otherwise a
   * UDP client that keeps sending stays pinned to a dead task, and TCP clients of a dead host hang
   * while retransmitting.
   * @param programmed the generation in the kernel. Later removals stay queued, because the kernel
   * would create their entries again.
   * @returns error messages
   */
  async cut(programmed: number): Promise<readonly string[]> {
    const problems = new Set<string>()
    for (const [address, generation] of this.#pendingFlushes) {
      if (generation > programmed) continue
      this.#pendingFlushes.delete(address)
      try {
        await flushConntrack(this.#commands, address)
      } catch (error) {
        problems.add(
          `failed to delete the conntrack entries of removed endpoints: ${messageOf(error)}`,
        )
      }
    }
    return [...problems]
  }
}

function exceptionsFor(ip: NftTable | undefined): readonly Exceptions[] {
  if (ip === undefined) return []
  const isTunnelled = ip.parts.some(({ name }) => name === SEALED_SET)
  return isTunnelled ? [FORWARDED, OUT_OF_TUNNEL] : [FORWARDED]
}
