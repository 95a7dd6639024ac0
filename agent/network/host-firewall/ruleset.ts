// Reads the packet filter rules that other programs have installed on this host. Rules are parsed
// only as far as needed to find out what a chain does with packets that no rule mentions.
import { hasCode } from '../../../runtime/errors.ts'
import type { Commands } from '../../tools/commands.ts'
import { runOrThrow, TIMEOUT_MS } from '../nft/own-table.ts'
import { TABLE } from '../nft/tables.ts'
import { SEALED_TABLE } from '../sealed/rules.ts'

export type FilterHook = 'input' | 'forward' | 'output'

export interface FilterRule {
  /** The rule as its tool prints it, without its chain, comment and handle. */
  readonly text: string
  readonly comment: string
  /** The nftables handle, or the iptables rule number. */
  readonly position: number
}

export interface FilterChain {
  readonly name: string
  /** Undefined unless this is a base chain of type `filter` on one of these hooks. */
  readonly hook: FilterHook | undefined
  readonly hasDropPolicy: boolean
  readonly rules: readonly FilterRule[]
}

export interface FilterTable {
  readonly tool: 'nft' | 'iptables' | 'ip6tables'
  /** For nftables, the family and the name, such as `inet filter`. */
  readonly name: string
  /** Whether the kernel allows only the program that created the table to change it. */
  readonly isOwned: boolean
  readonly chains: ReadonlyMap<string, FilterChain>
}

export interface HostRuleset {
  /** The tables that can drop packets, other than Skein's and the engine's nftables tables. */
  readonly tables: readonly FilterTable[]
  /** Whether the engine uses its nftables backend. */
  readonly hasEngineTable: boolean
  /** The other programs' nftables tables that translate IPv4 source addresses. */
  readonly natTables: readonly string[]
}

export const FIREWALLD_TABLE = 'inet firewalld'
/** Blocks all traffic on purpose, while firewalld reloads or is in panic mode. */
const FIREWALLD_BLOCK_TABLE = 'firewalld_policy_drop'
const ENGINE_TABLE = 'docker-bridges'
const HOOKS: readonly FilterHook[] = ['input', 'forward', 'output']
const NFT_TABLE = /^table ((?:ip|ip6|inet) (\S+)) \{.*\n([^]*?)^\}$/gm
const NFT_CHAIN = /^\tchain (\S+) \{.*\n([^]*?)^\t\}$/gm

/**
 * @param withIpv6 whether to read the rules of ip6tables too
 * @throws Error if nft is missing or fails
 */
export async function readRuleset(commands: Commands, withIpv6: boolean): Promise<HostRuleset> {
  const tools = withIpv6 ? (['iptables', 'ip6tables'] as const) : (['iptables'] as const)
  const tables = (await Promise.all(tools.map(tool => readIptables(commands, tool)))).flat()
  // nftables also lists the chains of iptables, which must be changed only with iptables.
  const iptablesNames = ['ip6 filter', ...(tables[0]?.tool === 'iptables' ? ['ip filter'] : [])]
  const isNative = (table: string, { name }: FilterChain): boolean =>
    !(iptablesNames.includes(table) && /^(INPUT|FORWARD|OUTPUT)$/.test(name))
  const outline = await runOrThrow(commands, ['nft', 'list', 'chains'])
  const natTables: string[] = []
  let hasEngineTable = false
  for (const [, name = '', shortName = '', body = ''] of outline.matchAll(NFT_TABLE)) {
    hasEngineTable ||= shortName === ENGINE_TABLE
    if ([TABLE, SEALED_TABLE, ENGINE_TABLE, FIREWALLD_BLOCK_TABLE].includes(shortName)) continue
    if (body.includes('type nat hook postrouting') && !name.startsWith('ip6 ')) natTables.push(name)
    const canDrop = (chain: FilterChain): boolean =>
      chain.hook !== undefined && isNative(name, chain)
    if (!parseNftChains(body).some(canDrop)) continue
    const text = await listNftTable(commands, name)
    const chains = parseNftChains(text).filter(chain => isNative(name, chain))
    const isOwned = /^\tflags .*\bowner\b/m.test(text)
    tables.push({ tool: 'nft', name, isOwned, chains: byName(chains) })
  }
  return { tables, hasEngineTable, natTables }
}

/** Lists a table without the elements of its sets. Empty if the table has just been deleted. */
export async function listNftTable(commands: Commands, name: string): Promise<string> {
  const argv = ['nft', '-a', '-s', '-t', 'list', 'table', ...name.split(' ')]
  return (await commands.run(argv, undefined, TIMEOUT_MS)).stdout
}

function parseNftChains(text: string): FilterChain[] {
  return [...text.matchAll(NFT_CHAIN)].map(([, name = '', body = '']) => ({
    name,
    hook: HOOKS.find(hook => body.includes(`type filter hook ${hook} `)),
    hasDropPolicy: body.includes('policy drop;'),
    rules: [...body.matchAll(/^\t\t(.*?)(?: ?comment "(.*)")? # handle (\d+)$/gm)].map(
      ([, rule = '', comment = '', handle]) => ({ text: rule, comment, position: Number(handle) }),
    ),
  }))
}

/** Returns the `filter` table, or nothing if the tool is missing or cannot read it. */
async function readIptables(
  commands: Commands,
  tool: 'iptables' | 'ip6tables',
): Promise<FilterTable[]> {
  try {
    const argv = [tool, '-w', '5', '-t', 'filter', '-S']
    const { code, stdout } = await commands.run(argv, undefined, TIMEOUT_MS)
    if (code !== 0 || !stdout.includes('-P INPUT')) return []
    return [{ tool, name: 'filter', isOwned: false, chains: parseIptables(stdout) }]
  } catch (error) {
    if (hasCode(error, 'NotFound')) return []
    throw error
  }
}

function parseIptables(text: string): ReadonlyMap<string, FilterChain> {
  const chains = new Map<string, FilterChain & { readonly rules: FilterRule[] }>()
  for (const [, verb, name = '', rest = ''] of text.matchAll(/^-([PNA]) (\S+) ?(.*)$/gm)) {
    const rules = chains.get(name)?.rules
    if (rules === undefined) {
      const hook = verb === 'P' ? HOOKS.find(each => each === name.toLowerCase()) : undefined
      chains.set(name, { name, hook, hasDropPolicy: rest === 'DROP', rules: [] })
      continue
    }
    const [option = '', quoted, plain] =
      /-m comment --comment (?:"((?:\\.|[^"])*)"|(\S+)) ?/.exec(rest) ?? []
    const comment = quoted ?? plain ?? ''
    rules.push({ text: rest.replace(option, ''), comment, position: rules.length + 1 })
  }
  return chains
}

function byName(chains: readonly FilterChain[]): ReadonlyMap<string, FilterChain> {
  return new Map(chains.map(chain => [chain.name, chain]))
}

/** Returns the name by which users know the firewall that a table belongs to. */
export function firewallName({ tool, name, chains }: FilterTable): string {
  if (tool === 'nft') return name === FIREWALLD_TABLE ? 'firewalld' : `nftables table ${name}`
  if (chains.has('ufw-user-input') || chains.has('ufw6-user-input')) return 'ufw'
  return chains.has('INPUT_direct') ? 'firewalld' : tool
}
