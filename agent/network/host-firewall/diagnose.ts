// Finds out whether the host's firewall is the cause of a network problem. Used by both
// `skein doctor` and `skein net doctor`.
import type { Commands } from '../../tools/commands.ts'
import { TIMEOUT_MS } from '../nft/own-table.ts'
import {
  firewallName,
  listNftTable,
  type FilterChain,
  type FilterTable,
  type HostRuleset,
} from './ruleset.ts'
import { deniesByDefault, mayAccept } from './verdicts.ts'

export interface FirewallFinding {
  readonly what: string
  /** The suggested fix. */
  readonly next: string
}

/** The ports that the profiles in deploy/firewall open. */
export const PROFILE_PORTS = ['2377/tcp', '2378/tcp', '4790/udp', '51840/udp']

export const ENGINE_NAT_MISSING: FirewallFinding = {
  what: `Docker Engine's NAT rules are missing, so containers cannot reach external addresses; "nft flush ruleset" deletes these rules`,
  next: 'restore the rules with "systemctl restart docker"; in /etc/nftables.conf, replace "flush ruleset" with commands that delete only your own tables',
}

/** Returns the names of the firewalls that deny incoming connections by default. */
export function activeFirewalls({ tables }: HostRuleset): readonly string[] {
  const active = tables.filter(table => closedChains(table).length > 0)
  return [...new Set(active.map(firewallName))]
}

/**
 * Returns a finding for each firewall that is certain to block some of the ports for all hosts.
 * @param ports for example `2377/tcp`
 * @param deviceFor returns the interface on which other hosts reach a port, if known
 */
export function closedPorts(
  { tables }: HostRuleset,
  ports: readonly string[],
  deviceFor: (port: string) => string | undefined,
): readonly (FirewallFinding & { readonly ports: readonly string[] })[] {
  return tables.flatMap(table => {
    const chains = closedChains(table)
    const isClosed = (port: string, device?: string): boolean =>
      chains.some(chain => !mayAccept(table, chain, port, device))
    const closed = ports.filter(port => isClosed(port, deviceFor(port)))
    if (closed.length === 0) return []
    const openElsewhere = closed.find(port => !isClosed(port))
    const where = openElsewhere === undefined ? '' : ` on ${deviceFor(openElsewhere)}`
    const what = `${firewallName(table)} blocks ${closed.join(', ')} from other hosts${where}`
    const condition = where && `if other hosts connect${where}: `
    return [{ what, next: condition + openingAdvice(table, closed), ports: closed }]
  })
}

function closedChains(table: FilterTable): readonly FilterChain[] {
  if (table.tool === 'ip6tables' || table.name.startsWith('ip6 ')) return []
  return [...table.chains.values()].filter(
    chain => chain.hook === 'input' && deniesByDefault(table, chain),
  )
}

function openingAdvice(table: FilterTable, ports: readonly string[]): string {
  const firewall = firewallName(table)
  const isProfile = ports.every(port => PROFILE_PORTS.includes(port))
  if (firewall === 'ufw')
    return (isProfile ? ['Skein'] : ports).map(name => `ufw allow ${name}`).join(' && ')
  if (firewall === 'firewalld') {
    const options = isProfile ? ['--add-service=skein'] : ports.map(port => `--add-port=${port}`)
    return `firewall-cmd --permanent ${options.join(' ')} && firewall-cmd --reload`
  }
  const pairs = ports.map(port => port.split('/'))
  if (table.tool !== 'nft')
    return pairs
      .map(([port, protocol]) => `iptables -I INPUT -p ${protocol} --dport ${port} -j ACCEPT`)
      .join(' && ')
  const rules = pairs.map(([port, protocol]) => `${protocol} dport ${port} accept`)
  return `add these rules to the input chain of table ${table.name}: ${rules.join('; ')}`
}

/**
 * Whether nothing translates the source addresses of containers: neither the engine, nor the rules
 * of a user who runs the engine with `"iptables": false`.
 */
export async function isEngineNatMissing(
  commands: Commands,
  { hasEngineTable, natTables }: HostRuleset,
): Promise<boolean> {
  if (hasEngineTable) return false
  const argv = ['iptables', '-w', '5', '-t', 'nat', '-S']
  const { code, stdout } = await commands.run(argv, undefined, TIMEOUT_MS)
  if (code !== 0 || / -j (DOCKER$|MASQUERADE|SNAT)/m.test(stdout)) return false
  for (const name of natTables)
    if (/\b(masquerade|snat)\b/.test(await listNftTable(commands, name))) return false
  return true
}
