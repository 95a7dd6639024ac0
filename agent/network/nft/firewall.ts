import { messageOf } from '../../../runtime/errors.ts'
import type { Commands } from '../../tools/commands.ts'
import {
  type AcceptBlock,
  FROM_OUTSIDE,
  missingFrom,
  OUT_OF_TUNNEL,
  placeBlock,
  WITHIN_CLUSTER,
} from './engine-chains.ts'
import { flushConntrack } from './flows.ts'
import { ManagedNftTable } from './own-table.ts'
import { INGRESS_CHAIN } from './ingress-filter.ts'
import type { PortReuseTable } from './port-reuse.ts'
import type { NftTable } from './text.ts'
import { TABLE, type NftTables } from './tables.ts'
import { ROUTED_SET } from '../wireguard/rules.ts'

/**
 * Maximum number of addresses queued for conntrack cleanup. If the queue is full, the conntrack
 * entries of further addresses are left to time out.
 */
const MAX_PENDING_FLUSHES = 4_096

export interface FirewallResult {
  /** The components that were repaired, such as `table`. Empty if nothing differed. */
  readonly changed: readonly string[]
  readonly problems: readonly string[]
  /** Why a table could not be loaded, by its family. */
  readonly unloaded: Readonly<Partial<Record<NftTable['family'], string>>>
}

/**
 * Manages the node's packet filter: maintains Skein's nftables tables, adds accept rules to the
 * engine's chains, and deletes stale conntrack entries.
 */
export class Firewall {
  readonly #commands: Commands
  readonly #ip: ManagedNftTable
  readonly #bridge: ManagedNftTable
  readonly #portReuse: PortReuseTable | undefined
  /** For each address, the generation of the first network state that no longer has it. */
  readonly #pendingFlushes = new Map<string, number>()
  /** The iptables accept rules that the most recently applied nftables tables require. */
  #blocks: readonly AcceptBlock[] = []
  #hasApplied = false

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
    const unloaded: Partial<Record<NftTable['family'], string>> = {}
    const attempt = async (
      work: () => Promise<readonly string[]>,
      family?: NftTable['family'],
    ): Promise<void> => {
      try {
        changed.push(...(await work()))
      } catch (error) {
        problems.push(`firewall: ${messageOf(error)}`)
        if (family) unloaded[family] = messageOf(error)
      }
    }
    await attempt(() => this.#bridge.apply(tables.bridge), 'bridge')
    const { replacements } = this.#ip
    await attempt(() => this.#ip.apply(tables.ip), 'ip')
    // The table is replaced when the mesh is added or removed, and after the ruleset was flushed.
    // An earlier agent's rules are removed in the first pass, when usually no task is waiting.
    const isFirst = !this.#hasApplied && problems.length === 0
    this.#hasApplied = true
    if (isFirst || this.#ip.replacements !== replacements)
      await this.#portReuse?.apply(
        tables.ip?.parts.some(({ name }) => name === INGRESS_CHAIN) ?? false,
      )
    this.#blocks = blocksFor(tables.ip)
    for (const block of this.#blocks)
      await attempt(async () =>
        (await placeBlock(this.#commands, block)) ? [block.chain.toLowerCase()] : [],
      )
    return { changed, problems: [...new Set(problems)], unloaded }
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
    const missing = await Promise.all(this.#blocks.map(each => missingFrom(this.#commands, each)))
    return [
      ...(intact[0] === true ? [] : [`nftables table ip ${TABLE} was changed`]),
      ...(intact[1] === true ? [] : [`nftables table bridge ${TABLE} was changed`]),
      ...missing.flat(),
    ]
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

function blocksFor(ip: NftTable | undefined): readonly AcceptBlock[] {
  if (ip === undefined) return []
  const isTunnelled = ip.parts.some(({ name }) => name === ROUTED_SET)
  return [FROM_OUTSIDE, WITHIN_CLUSTER, ...(isTunnelled ? [OUT_OF_TUNNEL] : [])]
}
