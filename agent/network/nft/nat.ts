// Only a connection's first packet is translated, so NAT rules must also match while the kernel
// commits a change to the table. Lookups can fail at that moment in two ways:
// - A packet that has started on the old rules finds their maps empty. Each NAT chain therefore has
//   a copy, which the packet enters with the new rules.
// - A new interval set is empty until the commit ends. NAT rules therefore list the subnets.
import type { NetworkPlan } from '../plan/plan.ts'
import { chain, type NftChain } from './text.ts'

/** Chain that applies SNAT to this node's gateway, if the destination is on an overlay. */
export const TO_GATEWAY = 'to_gateway'

/** Skein's rules run before the engine's, which have the priorities -100 and 100. */
const PRIORITIES = { prerouting: -110, output: -110, postrouting: 90 } as const

/** Returns the base chains for a NAT hook, or nothing if there are no rules. */
export function natChains(
  hook: keyof typeof PRIORITIES,
  rules: readonly string[],
): readonly NftChain[] {
  if (rules.length === 0) return []
  return [hook, `${hook}_retry`].map((name, offset) =>
    chain(
      name,
      `type nat hook ${hook} priority ${PRIORITIES[hook] + offset}; policy accept;`,
      rules,
    ),
  )
}

export function gatewayChain(networks: readonly NetworkPlan[]): NftChain {
  const rules = networks.flatMap(({ main, added }) =>
    [main, ...added].map(
      ({ subnet, gateway }) => `ip daddr ${subnet} snat to ${gateway || main.gateway}`,
    ),
  )
  return chain(TO_GATEWAY, '', rules)
}
