// Keeps Skein's accept rules in the engine's iptables chains. The engine's FORWARD policy is DROP,
// and an accept in Skein's own table does not override that.
// @see docs/design/network.md#the-engines-chains
import type { Commands } from '../../tools/commands.ts'
import { ANY_MARK, ANY_MARK_MASK } from '../plan/mesh.ts'
import { BRIDGE_PREFIX } from '../plan/plan.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'
import { runOrThrow, TIMEOUT_MS } from './own-table.ts'
import { hex } from './text.ts'

/** Consecutive accept rules at a fixed position of one chain. */
export interface AcceptBlock {
  readonly table: 'filter' | 'raw'
  readonly chain: string
  /** The engine's rule that the block follows. Without one, the block starts the chain. */
  readonly after?: string
  /** The conditions of each rule, as `iptables -S` prints them. */
  readonly matches: readonly string[]
}

/** Connections that Skein's nftables rules have translated or tunnelled, on any node. */
const MARKED = `-m connmark --mark ${hex(ANY_MARK)}/${hex(ANY_MARK_MASK)}`

/**
 * Connections from outside to the routing mesh. The user's rules in DOCKER-USER decide first. These
 * may end in RETURN, so the block cannot be at the end of that chain.
 */
export const FROM_OUTSIDE: AcceptBlock = {
  table: 'filter',
  chain: 'FORWARD',
  after: '-j DOCKER-USER',
  matches: [MARKED],
}

/**
 * Traffic inside the cluster, which skips the user's rules. That includes a client's connection on
 * the task's node, because the node that the client connected to has already admitted it.
 */
export const WITHIN_CLUSTER: AcceptBlock = {
  table: 'filter',
  chain: 'DOCKER-USER',
  matches: [
    // Skipping the engine's rules also improves the throughput within an overlay by 14%.
    `-i ${BRIDGE_PREFIX}+ -m physdev --physdev-is-bridged`,
    ...[`${BRIDGE_PREFIX}+`, WIREGUARD_DEVICE, 'docker0'].map(device => `-i ${device} ${MARKED}`),
  ],
}

/**
 * Packets that arrive from the tunnel. Docker Engine 28 and later drops packets to a container from
 * outside its bridge, unless the network has the gateway mode that Skein sets. Networks created by
 * an older engine do not have that mode, even after an upgrade.
 */
export const OUT_OF_TUNNEL: AcceptBlock = {
  table: 'raw',
  chain: 'PREROUTING',
  matches: [`-i ${WIREGUARD_DEVICE}`],
}

const BLOCKS = [FROM_OUTSIDE, WITHIN_CLUSTER, OUT_OF_TUNNEL]
const OWN_MATCHES = new Set(BLOCKS.flatMap(({ matches }) => matches))
const ACCEPT_RULE = /^(.*?)(?: -m comment --comment "?skein-(\d+)"?)? -j ACCEPT$/

/** One of Skein's rules in a chain. */
interface OwnRule {
  /** Position in the chain, starting at 0. */
  readonly index: number
  readonly match: string
  /** The number in the rule's comment, which tells the copies of a block apart. */
  readonly copy: number | undefined
}

interface ChainState {
  /** Where the block belongs. Undefined if the chain lacks the rule that the block follows. */
  readonly start: number | undefined
  readonly own: readonly OwnRule[]
}

/**
 * Puts the block at its position, and deletes Skein's other rules from that chain. Both the engine
 * and users insert rules at the start of a chain, which displaces the block.
 * @returns whether the block was missing, and not merely displaced
 * @throws Error if iptables is missing or fails
 */
export async function placeBlock(commands: Commands, block: AcceptBlock): Promise<boolean> {
  const { start, own } = await readChain(commands, block)
  if (start === undefined) return false
  const placed = own.filter(
    ({ index, match, copy }) => copy !== undefined && match === block.matches[index - start],
  )
  const isInPlace = placed.length === block.matches.length
  // The new copy is added before the old one is deleted, so that no packet is dropped in between.
  if (!isInPlace) {
    const copy = Math.max(0, ...own.map(rule => rule.copy ?? 0)) + 1
    for (const match of block.matches.toReversed())
      await runOrThrow(commands, iptables(block, '-I', String(start + 1), ...words(match, copy)))
  }
  await deleteRules(commands, block, isInPlace ? own.filter(rule => !placed.includes(rule)) : own)
  return absentMatches(block, own).length > 0
}

/** Describes each rule of the block that its chain does not have. */
export async function missingFrom(commands: Commands, block: AcceptBlock): Promise<string[]> {
  const { start, own } = await readChain(commands, block)
  if (start === undefined) return []
  return absentMatches(block, own).map(
    match => `${block.chain} is missing the rule ${match} -j ACCEPT`,
  )
}

/** @throws Error if iptables is missing or fails */
export async function removeBlocks(commands: Commands): Promise<void> {
  for (const block of BLOCKS)
    await deleteRules(commands, block, (await readChain(commands, block)).own)
}

async function readChain(commands: Commands, block: AcceptBlock): Promise<ChainState> {
  const { code, stdout } = await commands.run(iptables(block, '-S'), undefined, TIMEOUT_MS)
  // The chain does not exist, because the engine has not created it or uses its nftables backend.
  if (code !== 0) return { start: undefined, own: [] }
  const prefix = `-A ${block.chain} `
  const rules = stdout
    .split('\n')
    .filter(line => line.startsWith(prefix))
    .map(line => line.slice(prefix.length).trim())
  const own = rules.flatMap((rule, index): OwnRule[] => {
    const [, match = '', copy] = ACCEPT_RULE.exec(rule) ?? []
    if (copy !== undefined) return [{ index, match, copy: Number(copy) }]
    // A saved ruleset can bring back one of Skein's rules without a comment.
    return OWN_MATCHES.has(match) ? [{ index, match, copy }] : []
  })
  if (block.after === undefined) return { start: 0, own }
  return { start: rules.includes(block.after) ? rules.indexOf(block.after) + 1 : undefined, own }
}

function absentMatches({ matches }: AcceptBlock, own: readonly OwnRule[]): readonly string[] {
  return matches.filter(match => !own.some(rule => rule.match === match))
}

/** Deletes by content, because another program may have changed the positions since the listing. */
async function deleteRules(
  commands: Commands,
  block: AcceptBlock,
  rules: readonly OwnRule[],
): Promise<void> {
  for (const { match, copy } of rules)
    await runOrThrow(commands, iptables(block, '-D', ...words(match, copy)))
}

function words(match: string, copy: number | undefined): readonly string[] {
  const comment = copy === undefined ? '' : ` -m comment --comment skein-${copy}`
  return `${match}${comment} -j ACCEPT`.split(' ')
}

function iptables({ table, chain }: AcceptBlock, verb: string, ...rest: string[]): string[] {
  return ['iptables', '-w', '5', '-t', table, verb, chain, ...rest]
}
