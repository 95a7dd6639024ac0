// Wires the agent's networking to the real kernel, sockets and Docker Engine.
import { join } from 'node:path'
import type Dockerode from 'dockerode'
import type { Registry } from 'prom-client'
import { Forwarder } from '../../agent/network/dns/forward.ts'
import { DnsServer } from '../../agent/network/dns/server.ts'
import { systemDnsSockets } from '../../agent/network/dns/sockets.ts'
import { dockerNetworkEngine } from '../../agent/network/engine-network.ts'
import { HostFirewall } from '../../agent/network/host-firewall/host-firewall.ts'
import { IngressRecord } from '../../agent/network/ingress-record.ts'
import { PortReuseTable } from '../../agent/network/nft/port-reuse.ts'
import { Firewall } from '../../agent/network/nft/firewall.ts'
import { systemSendSyn } from '../../agent/network/paths/stranded.ts'
import { systemPortSockets } from '../../agent/network/ports/sockets.ts'
import { PortHolder } from '../../agent/network/ports/hold.ts'
import { Relay } from '../../agent/network/ports/relay.ts'
import { OverlayNetworks, type OverlayNetworksDeps } from '../../agent/network/overlay-networks.ts'
import { NetworkMetrics } from '../../agent/network/metrics.ts'
import { CommandOutputCache } from '../../agent/network/readings.ts'
import type { WireguardKeys } from '../../agent/network/wireguard/keys.ts'
import { Tunnel } from '../../agent/network/wireguard/tunnel.ts'
import { systemKernelFiles } from '../../runtime/kernel-files.ts'
import { RelayProcess } from '../relay/relay-process.ts'
import type { NodeDeps } from './options.ts'
import type { NodeListeners } from '../../services/net/reserved-ports.ts'

export function agentNetworks(
  options: NodeDeps & { readonly registry: Registry; readonly stateDir: string },
  docker: Dockerode,
  keys: WireguardKeys,
  listeners: () => NodeListeners,
  callbacks: Pick<OverlayNetworksDeps, 'problemsChanged' | 'engineStamp'>,
): OverlayNetworks {
  const { config, clock, random, fs, log, registry, relayProgram } = options
  const commands = new CommandOutputCache(options.commands)
  const sockets = systemDnsSockets(clock, registry)
  const metrics = new NetworkMetrics(registry, systemKernelFiles)
  const networkLog = log.child({ room: 'network' })
  const forwarder = new Forwarder({
    clock,
    random,
    fs,
    sockets,
    registry,
    own: () => dns.addresses(),
  })
  const dns: DnsServer = new DnsServer({
    clock,
    random,
    log: networkLog,
    sockets,
    forwarder,
    standby: options.dnsStandby,
    metrics,
  })
  const relayDeps = { clock, registry, relayed: metrics.relayed.bind(metrics) }
  const relay = relayProgram?.isInstalled
    ? new RelayProcess(relayDeps, relayProgram)
    : new Relay({ ...relayDeps, sockets: systemPortSockets })
  return new OverlayNetworks({
    clock,
    random,
    log: networkLog,
    commands,
    engine: dockerNetworkEngine(docker, clock),
    firewall: new Firewall(commands, new PortReuseTable(commands, networkLog)),
    hostFirewall: new HostFirewall({ clock, log: networkLog, commands: options.commands }),
    holder: new PortHolder(systemPortSockets, relay, listeners),
    ingressRecord: new IngressRecord(fs, join(options.stateDir, 'ingress')),
    sendSyn: systemSendSyn,
    tunnel: new Tunnel(commands, keys),
    dns,
    metrics,
    nodeName: config.hostname,
    ...callbacks,
  })
}
