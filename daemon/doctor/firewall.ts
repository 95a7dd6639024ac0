// Checks the host's firewall, and the engine's rules that a firewall reload can delete.
import { existsSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { missingRules } from '../../agent/network/host-firewall/amendments.ts'
import {
  activeFirewalls,
  closedPorts,
  ENGINE_NAT_MISSING,
  isEngineNatMissing,
  type FirewallFinding,
} from '../../agent/network/host-firewall/diagnose.ts'
import { readRuleset, type HostRuleset } from '../../agent/network/host-firewall/ruleset.ts'
import type { Commands } from '../../agent/tools/commands.ts'
import { splitAddress } from '../../runtime/address.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { DaemonConfig } from '../options.ts'
import type { HostFinding, RunProgram } from './finding.ts'
import { servedPorts } from './proxy.ts'
import { VXLAN_PORT, WIREGUARD_PORT } from '../../services/net/reserved-ports.ts'
import { systemFs } from '../../runtime/fs.ts'
import { deviceOf } from '../host/follow-addresses.ts'
import { readAddresses, sourceAddress } from '../host/stored-addresses.ts'

const VXLAN = `${VXLAN_PORT}/udp`
const ENGINE_NFTABLES: FirewallFinding = {
  what: 'Docker Engine uses its experimental nftables backend, which blocks traffic between hosts on networks that are both internal and encrypted',
  next: 'to use such networks, remove "firewall-backend" from /etc/docker/daemon.json',
}

export async function checkFirewall(
  config: Pick<DaemonConfig, 'dataDir' | 'runDir' | 'listen' | 'volumeListen'>,
  run: RunProgram,
): Promise<readonly HostFinding[]> {
  const commands: Commands = {
    run: async argv => {
      const { code, output } = await run(argv)
      return { code, stdout: output, stderr: output }
    },
  }
  try {
    const [ruleset, { output: bridges }, { output: peers }] = await Promise.all([
      readRuleset(commands, false),
      run(['ip', '-o', 'link', 'show', 'type', 'bridge']),
      run(['nft', 'list', 'set', 'ip', 'skein', 'peers']),
    ])
    // Devices and tables remain on a host that has left its cluster.
    const hasNetworks =
      bridges.includes(': ovb') && existsSync(join(config.dataDir, 'identity', 'node.pem'))
    const tcp = [config.listen, config.volumeListen].map(each => `${splitAddress(each).port}/tcp`)
    const hasPeers = hasNetworks && peers.includes('elements')
    const isCutOff =
      (hasNetworks || bridges.includes(': docker0:')) &&
      (await isEngineNatMissing(commands, ruleset))
    const devices = await arrivalDevices(config.dataDir, run)
    const deviceFor = (port: string): string | undefined =>
      tcp.includes(port) ? devices.advertised : devices.dataPath
    const findings = [
      // A cluster of one host needs no open ports.
      ...closedPorts(ruleset, [...tcp, VXLAN, `${WIREGUARD_PORT}/udp`], deviceFor).map(closed =>
        finding(hasPeers && closed.ports.includes(VXLAN) ? 'fault' : 'note', closed),
      ),
      ...closedPorts(ruleset, await servedPorts(config), () => devices.outside).map(closed =>
        finding('note', closed),
      ),
      ...ruleFindings(ruleset, hasNetworks),
      ...(isCutOff ? [finding('fault', ENGINE_NAT_MISSING)] : []),
      ...(ruleset.hasEngineTable ? [finding('note', ENGINE_NFTABLES)] : []),
    ]
    if (findings.length > 0) return findings
    const names = activeFirewalls(ruleset).join(', ')
    const text = names === '' ? 'none that denies by default' : `${names}: Skein's ports are open`
    return [{ part: 'firewall', verdict: 'ok', text }]
  } catch (error) {
    const text = `cannot read the firewall rules: ${messageOf(error)}`
    return [{ part: 'firewall', verdict: 'note', text }]
  }
}

/**
 * Returns the interfaces on which traffic arrives, as far as they are known. A host that is not in
 * a cluster is assumed to use the interface of its default route.
 */
async function arrivalDevices(
  dataDir: string,
  run: RunProgram,
): Promise<Record<'outside' | 'advertised' | 'dataPath', string | undefined>> {
  const { output } = await run(['ip', 'route', 'show', 'default'])
  const outside = / dev (\S+)/.exec(output)?.[1]
  const stored = await readAddresses(systemFs, dataDir).catch(() => undefined)
  if (stored === undefined) return { outside, advertised: outside, dataPath: outside }
  const interfaces = networkInterfaces()
  const dataPath = deviceOf(interfaces, sourceAddress(stored))
  const isShared = stored.address === stored.dataPathAddress
  return {
    outside,
    dataPath,
    advertised: isShared ? dataPath : deviceOf(interfaces, stored.address),
  }
}

/** The daemon adds its rules with the node's first network, unless the table is locked. */
function ruleFindings(ruleset: HostRuleset, hasNetworks: boolean): readonly HostFinding[] {
  return missingRules(ruleset)
    .filter(({ isLocked }) => hasNetworks || isLocked)
    .map(({ firewall, advice, isLocked }) => {
      const reason = isLocked
        ? 'another program owns the table, so Skein cannot add them'
        : 'the daemon is not running or has failed to add them'
      const what = `${firewall} lacks the rules for DNS queries and container traffic; ${reason}`
      return finding(hasNetworks ? 'fault' : 'note', { what, next: advice })
    })
}

function finding(verdict: HostFinding['verdict'], { what, next }: FirewallFinding): HostFinding {
  return { part: 'firewall', verdict, text: what, next }
}
