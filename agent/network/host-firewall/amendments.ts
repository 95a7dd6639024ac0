// Decides which rules to add to the host's firewall. An accept in Skein's table does not override a
// drop in another table, so every chain that denies by default needs its own accept rules. These
// rules are constant. Skein's table does the detailed filtering (nft/internal.ts).
import { hex } from '../nft/text.ts'
import { ANY_MARK, ANY_MARK_MASK } from '../plan/mesh.ts'
import { BRIDGE_PREFIX } from '../plan/plan.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'
import {
  FIREWALLD_TABLE,
  firewallName,
  type FilterChain,
  type FilterHook,
  type FilterTable,
  type HostRuleset,
} from './ruleset.ts'
import { catchAllRule, deniesByDefault } from './verdicts.ts'
import { ENCRYPTED_VXLAN_PORT } from '../../../services/net/reserved-ports.ts'

/** Commands that change one table of the host's firewall. */
export interface FirewallAmendment {
  /** The firewall's name, such as `ufw`. */
  readonly firewall: string
  readonly commands: readonly (readonly string[])[]
  /** Instructions for a user to make the same change. */
  readonly advice: string
  /** Whether the commands are certain to fail, because another program owns the table. */
  readonly isLocked: boolean
}

interface AcceptRule {
  /** The rule's comment, by which it is recognized. A changed rule needs a new comment. */
  readonly comment: string
  readonly nft: string
  readonly iptables: string
}

const MARKED: AcceptRule = {
  comment: 'skein-marked',
  nft: `ct mark and ${hex(ANY_MARK_MASK)} == ${hex(ANY_MARK)}`,
  iptables: `-m connmark --mark ${hex(ANY_MARK)}/${hex(ANY_MARK_MASK)}`,
}
const TO_OVERLAY = { nft: `oifname "${BRIDGE_PREFIX}*"`, iptables: `-o ${BRIDGE_PREFIX}+` }

const RULES: Readonly<Record<FilterHook, readonly AcceptRule[]>> = {
  input: [
    MARKED,
    {
      // VXLAN packets are not tracked, so they have no connection to mark.
      comment: 'skein-tunnel',
      nft: `iifname "${WIREGUARD_DEVICE}" udp dport ${ENCRYPTED_VXLAN_PORT}`,
      iptables: `-i ${WIREGUARD_DEVICE} -p udp --dport ${ENCRYPTED_VXLAN_PORT}`,
    },
  ],
  forward: [
    MARKED,
    {
      comment: 'skein-from-overlay',
      nft: `iifname "${BRIDGE_PREFIX}*"`,
      iptables: `-i ${BRIDGE_PREFIX}+`,
    },
    {
      comment: 'skein-replies',
      nft: `${TO_OVERLAY.nft} ct state established,related`,
      iptables: `${TO_OVERLAY.iptables} -m conntrack --ctstate RELATED,ESTABLISHED`,
    },
    {
      comment: 'skein-host-ports',
      nft: `${TO_OVERLAY.nft} ct status dnat`,
      iptables: `${TO_OVERLAY.iptables} -m conntrack --ctstate DNAT`,
    },
  ],
  output: [
    MARKED,
    { comment: 'skein-to-overlay', ...TO_OVERLAY },
    {
      comment: 'skein-tunnel',
      nft: `oifname "${WIREGUARD_DEVICE}"`,
      iptables: `-o ${WIREGUARD_DEVICE}`,
    },
  ],
}
/** Skein uses IPv6 only between containers, whose bridged frames pass the forward hook. */
const IPV6_RULE: AcceptRule = {
  comment: 'skein-within-overlay',
  nft: `iifname "${BRIDGE_PREFIX}*" ${TO_OVERLAY.nft}`,
  iptables: `-i ${BRIDGE_PREFIX}+ -m physdev --physdev-is-bridged`,
}

/**
 * firewalld 2.2 and later owns its table, and a new zone would require a reload, which discards the
 * runtime configuration. Skein therefore binds its devices to an existing zone. The engine binds
 * bridges with containers to its `docker` zone, which is equally open and takes precedence.
 */
const ZONE = 'trusted'
const ZONE_DEVICES = [`${BRIDGE_PREFIX}+`, WIREGUARD_DEVICE]

/** Returns the changes that the host's firewall needs to let Skein's internal traffic pass. */
export function missingRules({ tables }: HostRuleset): readonly FirewallAmendment[] {
  return tables.flatMap((table): FirewallAmendment[] => {
    const firewall = firewallName(table)
    if (table.name === FIREWALLD_TABLE) {
      const unbound = ZONE_DEVICES.filter(device => dispatchRules(table, device).length === 0)
      const commands = zoneCommands('add', unbound)
      if (commands.length === 0) return []
      return [{ firewall, commands, advice: shellLine(commands), isLocked: false }]
    }
    const missing = [...table.chains.values()].flatMap(chain =>
      (needsRules(table, chain) ? rulesFor(table, chain) : [])
        .filter(({ comment }) => !chain.rules.some(rule => rule.comment === comment))
        .map(rule => ({ chain, rule })),
    )
    if (missing.length === 0) return []
    const commands = missing.map(({ chain, rule }) => insertCommand(table, chain, rule))
    const lines = missing.map(({ chain, rule }) => `chain ${chain.name}: ${nftRule(rule)}`)
    const advice =
      table.tool === 'nft'
        ? `add these rules to the definition of table ${table.name}: ${lines.join('; ')}`
        : shellLine(commands)
    return [{ firewall, commands, advice, isLocked: table.isOwned }]
  })
}

/** Returns the commands that remove everything that missingRules() has added. */
export function removalCommands({ tables }: HostRuleset): readonly (readonly string[])[] {
  return tables.flatMap(table => {
    if (table.name === FIREWALLD_TABLE) {
      const isOurs = (device: string): boolean =>
        dispatchRules(table, device).some(text => text.includes(`_${ZONE}`))
      return zoneCommands('remove', ZONE_DEVICES.filter(isOurs))
    }
    if (table.isOwned) return []
    return [...table.chains.values()].flatMap(chain =>
      chain.rules.flatMap(({ comment, position }) => {
        const rule = rulesFor(table, chain).find(each => each.comment === comment)
        if (rule === undefined) return []
        return table.tool === 'nft'
          ? [['nft', `delete rule ${table.name} ${chain.name} handle ${position}`]]
          : [[table.tool, '-w', '5', '-D', chain.name, ...iptablesRule(rule)]]
      }),
    )
  })
}

function rulesFor({ tool, name }: FilterTable, { hook }: FilterChain): readonly AcceptRule[] {
  if (hook === undefined) return []
  if (tool === 'ip6tables' || name.startsWith('ip6 ')) return hook === 'forward' ? [IPV6_RULE] : []
  return RULES[hook]
}

function needsRules(table: FilterTable, chain: FilterChain): boolean {
  // The engine's iptables rules, with those of nft/engine-chains.ts, accept this traffic.
  if (table.tool === 'iptables' && chain.hook === 'forward' && table.chains.has('DOCKER'))
    return false
  return chain.hook !== undefined && deniesByDefault(table, chain)
}

/**
 * Forwarding rules go directly before the default verdict, so that a user's rules can still
 * restrict published ports and outgoing connections. Other rules go first.
 */
function insertCommand(table: FilterTable, chain: FilterChain, rule: AcceptRule): string[] {
  const before =
    chain.hook === 'forward'
      ? // ufw logs packets as blocked before its policy drops them.
        (chain.rules.find(({ text }) => /^-j ufw6?-after-/.test(text)) ??
        catchAllRule(table, chain))
      : chain.rules[0]
  if (table.tool === 'nft') {
    const where = `rule ${table.name} ${chain.name}`
    const start = before ? `insert ${where} position ${before.position}` : `add ${where}`
    return ['nft', `${start} ${nftRule(rule)}`]
  }
  const where = before ? ['-I', chain.name, String(before.position)] : ['-A', chain.name]
  return [table.tool, '-w', '5', ...where, ...iptablesRule(rule)]
}

function nftRule({ nft, comment }: AcceptRule): string {
  return `${nft} accept comment "${comment}"`
}

function iptablesRule({ iptables, comment }: AcceptRule): string[] {
  return `${iptables} -m comment --comment ${comment} -j ACCEPT`.split(' ')
}

/** Returns firewalld's rules that send the packets from a device to its zone. */
function dispatchRules({ chains }: FilterTable, device: string): readonly string[] {
  const match = `iifname "${device.replace('+', '*')}" `
  return [...chains.values()]
    .filter(({ name }) => name.startsWith('filter_INPUT'))
    .flatMap(({ rules }) => rules.map(({ text }) => text).filter(text => text.startsWith(match)))
}

/**
 * Changes both the permanent configuration, which survives reloads, and the runtime configuration.
 * The runtime configuration comes last, because it is the one that the next pass checks.
 */
function zoneCommands(verb: 'add' | 'remove', devices: readonly string[]): string[][] {
  if (devices.length === 0) return []
  const change = [`--zone=${ZONE}`, ...devices.map(device => `--${verb}-interface=${device}`)]
  return [
    ['firewall-cmd', '--permanent', ...change],
    ['firewall-cmd', ...change],
  ]
}

function shellLine(commands: readonly (readonly string[])[]): string {
  return commands.map(argv => argv.join(' ')).join(' && ')
}
