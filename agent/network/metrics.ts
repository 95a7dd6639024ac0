import { Counter, type Registry } from 'prom-client'
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import { FAST, IO, instruments } from '../../runtime/instruments.ts'
import type { DnsMetrics, DnsResult } from './dns/server.ts'
import type { KernelState } from './kernel/kernel.ts'
import { type DeviceTraffic, trafficByDevice } from './kernel/traffic.ts'
import type { NetworkPlan } from './plan/plan.ts'
import type { RelayResult } from './ports/relay.ts'
import { tunnelledNow } from './wireguard/routes.ts'

/**
 * DNS query types that are reported as label values. All others are reported as `other`, because
 * clients can send any of 65,536 types.
 */
const KNOWN_TYPES = new Set(['A', 'AAAA', 'PTR', 'SRV', 'MX', 'TXT', 'NS', 'SOA', 'CNAME', 'ANY'])

/**
 * Stages of a reconcile pass: devices with their forwarding and neighbour entries (`fdb`), the
 * firewall, engine networks, and the DNS server.
 */
export type SyncKind = 'fdb' | 'firewall' | 'engine' | 'dns'
/**
 * Components in which drift can be repaired: one for each stage of a reconciliation pass, plus the
 * tunnels of encrypted networks.
 */
export type RepairKind = SyncKind | 'wireguard'

/** @param traffic reads the counters of the networks' VXLAN devices, by network name */
function declared(registry: Registry, traffic: () => Iterable<readonly [string, DeviceTraffic]>) {
  const { counter, gauge, histogram } = instruments(registry)
  // The kernel's counters start from zero when a device is recreated, which Prometheus treats as a
  // counter reset.
  const perDevice = (name: string, help: string, field: keyof DeviceTraffic): Counter =>
    new Counter({
      name,
      help,
      labelNames: ['network'],
      registers: [registry],
      collect() {
        this.reset()
        for (const [network, counters] of traffic()) this.inc({ network }, counters[field])
      },
    })
  return {
    networks: gauge('skein_overlay_networks', 'Number of overlay networks active on this node'),
    peers: gauge('skein_overlay_peers', 'Number of remote nodes on an overlay network', [
      'network',
    ]),
    fdbEntries: gauge('skein_overlay_fdb_entries', 'Forwarding entries programmed', ['network']),
    traffic: [
      perDevice(
        'skein_overlay_receive_bytes_total',
        'Bytes received from the tunnel',
        'receiveBytes',
      ),
      perDevice(
        'skein_overlay_transmit_bytes_total',
        'Bytes sent into the tunnel',
        'transmitBytes',
      ),
      perDevice(
        'skein_overlay_receive_errors_total',
        'Receive errors and drops on the tunnel',
        'receiveErrors',
      ),
      perDevice(
        'skein_overlay_transmit_errors_total',
        'Transmit errors and drops on the tunnel',
        'transmitErrors',
      ),
    ],
    syncSeconds: histogram(
      'skein_dataplane_sync_duration_seconds',
      'Duration of a data plane sync',
      IO,
      ['kind'],
    ),
    syncErrors: counter('skein_dataplane_sync_errors_total', 'Failed data plane syncs', ['kind']),
    repairs: counter(
      'skein_dataplane_repairs_total',
      'Repairs of drift between the data plane and the network tables',
      ['kind'],
    ),
    relayed: counter(
      'skein_relay_connections_total',
      'Connections to published ports that send a PROXY header',
      ['result'],
    ),
    queries: counter('skein_dns_queries_total', 'DNS queries by type and result', [
      'type',
      'result',
    ]),
    querySeconds: histogram('skein_dns_query_duration_seconds', 'DNS query response time', FAST, [
      'result',
    ]),
    malformed: counter('skein_dns_malformed_total', 'Malformed DNS queries received'),
  }
}

/** Metrics of the node's networks. */
export class NetworkMetrics implements DnsMetrics {
  readonly #metrics: ReturnType<typeof declared>
  /** Maps VXLAN device names to network names. */
  #devices: ReadonlyMap<string, string> = new Map()

  /**
   * @param files source of the traffic counters, which are read on each scrape. If omitted, no
   * traffic is reported
   */
  constructor(registry: Registry, files?: Pick<KernelFiles, 'read'>) {
    this.#metrics = declared(registry, () => {
      const byDevice = trafficByDevice(files?.read('/proc/self/net/dev') ?? '')
      return [...this.#devices].flatMap(([device, network]) => {
        const traffic = byDevice.get(device)
        return traffic ? [[network, traffic] as const] : []
      })
    })
  }

  /** Updates the metrics from the kernel state read during a reconciliation pass. */
  observeKernel(networks: readonly NetworkPlan[], kernel: KernelState): void {
    this.#metrics.networks.set(networks.length)
    for (const metric of [this.#metrics.peers, this.#metrics.fdbEntries]) metric.reset()
    this.#devices = new Map(networks.map(({ name, vxlan }) => [vxlan, name]))
    const tunnelled = new Set(tunnelledNow(kernel.routes))
    for (const { name: network, vxlan, stations, routed } of networks) {
      this.#metrics.peers.set({ network }, new Set(stations.flatMap(({ via }) => via || [])).size)
      const entries = routed
        ? stations.filter(({ address }) => tunnelled.has(address)).length
        : (kernel.fdb.get(vxlan)?.self.size ?? 0)
      this.#metrics.fdbEntries.set({ network }, entries)
    }
  }

  synced(kind: SyncKind, durationMs: number, ok: boolean): void {
    this.#metrics.syncSeconds.observe({ kind }, durationMs / 1000)
    if (!ok) this.#metrics.syncErrors.inc({ kind })
  }

  repaired(kind: RepairKind, count: number): void {
    this.#metrics.repairs.inc({ kind }, count)
  }

  relayed(result: RelayResult, count = 1): void {
    this.#metrics.relayed.inc({ result }, count)
  }

  query(type: string, result: DnsResult, durationMs: number): void {
    this.#metrics.queries.inc({ type: KNOWN_TYPES.has(type) ? type : 'other', result })
    this.#metrics.querySeconds.observe({ result }, durationMs / 1000)
  }

  malformed(): void {
    this.#metrics.malformed.inc()
  }
}
