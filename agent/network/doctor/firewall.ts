import { make } from '../../../proto/codec.ts'
import { v1, type FirewallProblem } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Commands } from '../../tools/commands.ts'
import { missingRules } from '../host-firewall/amendments.ts'
import { closedPorts, ENGINE_NAT_MISSING, isEngineNatMissing } from '../host-firewall/diagnose.ts'
import { readRuleset } from '../host-firewall/ruleset.ts'
import { type NetworkPlan } from '../plan/plan.ts'
import { VXLAN_PORT, WIREGUARD_PORT } from '../../../services/net/reserved-ports.ts'

/** Checks what the host's firewall and the engine's rules do to the networks. Never throws. */
export async function firewallProblems(
  commands: Commands,
  networks: readonly NetworkPlan[],
  dataPathDevice?: string,
): Promise<FirewallProblem[]> {
  if (networks.length === 0) return []
  const found = await examine(commands, networks, dataPathDevice).catch((error: unknown) => [
    { what: `cannot read the firewall rules: ${messageOf(error)}`, next: 'skein doctor' },
  ])
  return found.map(problem => make(v1.FirewallProblem, problem))
}

async function examine(
  commands: Commands,
  networks: readonly NetworkPlan[],
  dataPathDevice: string | undefined,
): Promise<readonly Partial<FirewallProblem>[]> {
  const withIpv6 = networks.some(({ ipv6 }) => ipv6 !== undefined)
  const ruleset = await readRuleset(commands, withIpv6)
  const missing = missingRules(ruleset).map(({ firewall, advice }) => ({
    what: `${firewall} lacks the rules for DNS queries and container traffic`,
    next: advice,
  }))
  const closed = [VXLAN_PORT, WIREGUARD_PORT].flatMap(udpPort =>
    closedPorts(ruleset, [`${udpPort}/udp`], () => dataPathDevice).map(({ what, next }) => ({
      what,
      next,
      udpPort,
    })),
  )
  // The engine's nftables backend drops all routed packets on an internal network, and no rule in
  // another table can override that.
  const isolated = networks
    .filter(({ internal, routed }) => ruleset.hasEngineTable && internal && routed)
    .map(({ name }) => ({
      what: `Docker Engine's nftables backend drops traffic between hosts on network ${name}, which is both internal and encrypted`,
      next: 'remove "firewall-backend" from /etc/docker/daemon.json, or recreate the network without --internal',
    }))
  const isCutOff = await isEngineNatMissing(commands, ruleset)
  return [...missing, ...closed, ...isolated, ...(isCutOff ? [ENGINE_NAT_MISSING] : [])]
}
