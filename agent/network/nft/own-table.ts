import type { Commands } from '../../tools/commands.ts'
import { changedTable, changeOf, type NftChange } from './change.ts'
import { matchesApplied, parseListing, type AppliedNftTable, type NftListing } from './listing.ts'
import { tableText, type NftTable } from './text.ts'
import { TABLE } from './tables.ts'

export const TIMEOUT_MS = 10_000

/**
 * Skein's nftables table for one address family. It is loaded in full once and then updated
 * incrementally. Changes by other programs are detected by comparing the kernel's listing with the
 * previous listing, without parsing rules.
 */
export class ManagedNftTable {
  readonly #commands: Commands
  readonly #family: NftTable['family']
  readonly #name: string
  #loaded: AppliedNftTable | undefined
  #known = false
  #replacements = 0

  constructor(commands: Commands, family: NftTable['family'], name = TABLE) {
    this.#name = name
    this.#commands = commands
    this.#family = family
  }

  /** How often the whole table has been loaded or deleted. */
  get replacements(): number {
    return this.#replacements
  }

  /**
   * Loads `table` into the kernel and repairs any differences.
   * @param table the desired table, or undefined to remove it
   * @returns `['table']` if anything changed, otherwise an empty list
   * @throws Error with nft's message; StatusError if nft is missing
   */
  async apply(table: NftTable | undefined): Promise<readonly string[]> {
    if (table === undefined) return this.#remove()
    const change = this.#loaded && changeOf(this.#loaded.table, table)
    if (change === undefined) return this.#replace(table)
    await this.#checkForDrift()
    if (this.#loaded === undefined) return this.#replace(table)
    if (change.text === '') return []
    await this.#change(this.#commands, this.#loaded, table, change)
    return ['table']
  }

  /**
   * Applies the difference between two partial tables, assuming that the table in the kernel has
   * not been modified.
   * @returns false, without changing anything, if the whole table must be replaced
   * @throws the same errors as apply()
   */
  async amend(before: NftTable | undefined, after: NftTable | undefined): Promise<boolean> {
    if (before === undefined || after === undefined) return before === after
    const change = changeOf(before, after)
    if (change === undefined || this.#loaded === undefined) return false
    if (change.text === '') return true
    const table = changedTable(this.#loaded.table, before, after, change.parts)
    await this.#change(this.#commands.quick ?? this.#commands, this.#loaded, table, change)
    return true
  }

  /**
   * Whether the table in the kernel is unchanged since Skein last applied it.
   * @throws the same errors as apply()
   */
  async isIntact(): Promise<boolean> {
    if (!this.#known) return true
    const listing = await this.#list()
    if (this.#loaded === undefined || listing === undefined)
      return this.#loaded === undefined && listing === undefined
    return matchesApplied(listing, this.#loaded)
  }

  async #remove(): Promise<readonly string[]> {
    if (this.#known && this.#loaded === undefined) return []
    const present = (await this.#list()) !== undefined
    if (present) {
      await runOrThrow(this.#commands, ['nft', 'delete', 'table', this.#family, this.#name])
      this.#replacements += 1
    }
    this.#loaded = undefined
    this.#known = true
    return present ? ['table'] : []
  }

  /** Discards the cached nftables table if it no longer matches the table in the kernel. */
  async #checkForDrift(): Promise<void> {
    if (this.#loaded === undefined) return
    const read = await this.#list()
    const isLeft = read !== undefined && matchesApplied(read, this.#loaded)
    this.#loaded = isLeft ? { table: this.#loaded.table, read, changed: new Set() } : undefined
  }

  async #replace(table: NftTable): Promise<readonly string[]> {
    this.#known = true
    this.#loaded = undefined
    await runOrThrow(this.#commands, ['nft', '-f', '-'], tableText(table))
    this.#replacements += 1
    this.#loaded = { table, read: (await this.#list()) ?? new Map(), changed: new Set() }
    return ['table']
  }

  async #change(
    commands: Commands,
    { read, changed }: AppliedNftTable,
    table: NftTable,
    { text, parts }: NftChange,
  ): Promise<void> {
    this.#loaded = undefined
    await runOrThrow(commands, ['nft', '-f', '-'], text)
    this.#loaded = { table, read, changed: new Set([...changed, ...parts]) }
  }

  /** @returns the listing without counters, or undefined if the table does not exist */
  async #list(): Promise<NftListing | undefined> {
    const { code, stdout, stderr } = await (this.#commands.quick ?? this.#commands).run(
      ['nft', '-s', '-f', '-'],
      `list table ${this.#family} ${this.#name}\n`,
      TIMEOUT_MS,
    )
    if (code === 0) return parseListing(stdout)
    // If the kernel does not support the address family, the table cannot exist.
    if (/No such file or directory|not supported/.test(stderr)) return undefined
    throw new Error(`nft list table ${this.#family} ${this.#name}: ${stderr.trim().slice(0, 300)}`)
  }
}

/**
 * Runs a command that must succeed.
 * @returns the command's output
 * @throws Error with the command's error message
 */
export async function runOrThrow(
  commands: Commands,
  argv: readonly string[],
  input?: string,
): Promise<string> {
  const { code, stdout, stderr } = await commands.run(argv, input, TIMEOUT_MS)
  if (code === 0) return stdout
  throw new Error(`${argv.slice(0, 5).join(' ')}: ${stderr.trim().slice(0, 300)}`)
}
