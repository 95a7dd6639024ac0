// The packet filter of sealed networks. It marks the packets that may pass between a bridge and its
// host, and the bridge drops all others (see bridge-guard.ts).
// @see docs/design/clones.md#sealed-networks
import { upper } from '../nft/balance.ts'
import { TABLE } from '../nft/tables.ts'
import { chain, hex, type NftChain, type NftTable } from '../nft/text.ts'
import { INTERNAL_MARK } from '../plan/mesh.ts'
import type { NetworkPlan } from '../plan/plan.ts'
import { subnetsOn } from '../plan/subnets.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'

/** A table of its own, so that a host which rejects these rules still serves other networks. */
export const SEALED_TABLE = `${TABLE}_sealed`
/** The packet mark, which differs from the connection marks in plan/mesh.ts. */
export const PERMIT_MARK = 0x4f530000

const PERMIT = `meta mark set ${hex(PERMIT_MARK)}`
const DNS = 'meta l4proto { tcp, udp } th dport 53'
const PING = 'icmp type echo-request'

/** These chains run after destination NAT and before source NAT, so they see real addresses. */
const HOOKS = ['prerouting', 'input', 'output', 'postrouting'] as const

type SealRules = Readonly<Record<(typeof HOOKS)[number], readonly string[]>> & {
  readonly chains: readonly NftChain[]
}

/** Returns undefined if none of the networks is sealed. */
export function sealedTable(networks: readonly NetworkPlan[]): NftTable | undefined {
  const all = networks.flatMap(each => (each.sealed ? rulesOf(each, each.sealed.gateways) : []))
  if (all.length === 0) return undefined
  const hooks = HOOKS.map(hook =>
    chain(
      hook,
      `type filter hook ${hook} priority filter; policy accept;`,
      all.flatMap(rules => rules[hook]),
    ),
  )
  const parts = [...all.flatMap(({ chains }) => chains), ...hooks]
  return { family: 'ip', name: SEALED_TABLE, parts }
}

function rulesOf(network: NetworkPlan, gateways: readonly string[]): SealRules {
  const { bridge } = network
  const [own, hosts] = [subnetsOn(network), gateways].map(list => `{ ${list.join(', ')} }`)
  const toHost = chain(`${bridge}_to_host`, '', [
    'ct direction reply return',
    'ct state related return',
    `ip daddr ${hosts} ${DNS} return`,
    `ip saddr ${hosts} ${PING} return comment "probes between nodes"`,
    'drop',
  ])
  const fromBridge = chain(`${bridge}_from_bridge`, '', [
    'meta pkttype { broadcast, multicast } accept comment "for other containers, so not marked"',
    `ip saddr != ${own} drop`,
    `ip daddr != ${own} drop`,
    // The sender's node checks this too, because the other host may have lost its rules.
    `ip daddr ${hosts} jump ${toHost.name}`,
    PERMIT,
  ])
  const toLocal = chain(`${bridge}_to_local`, '', [
    // While no agent is listening, another resolver of the host would receive the queries.
    `${DNS} socket wildcard 1 drop`,
    `goto ${toHost.name}`,
  ])
  const fromHost = chain(`${bridge}_from_host`, '', [
    'fib daddr type local accept',
    `ip daddr ${hosts} ${DNS} accept`,
    `${PING} accept`,
    `${upper(INTERNAL_MARK)} accept comment "resets of stranded connections"`,
    'drop',
  ])
  return {
    chains: [toHost, fromBridge, toLocal, fromHost],
    prerouting: [`iifname "${bridge}" goto ${fromBridge.name}`],
    input: [
      `iifname "${bridge}" goto ${toLocal.name}`,
      `iifname "${WIREGUARD_DEVICE}" ip saddr ${own} goto ${toLocal.name}`,
    ],
    output: [`ct state new ip daddr ${own} goto ${fromHost.name}`],
    postrouting: [`oifname "${bridge}" ip saddr ${own} ${PERMIT}`],
  }
}
