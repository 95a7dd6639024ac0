// For every alert in deploy/prometheus/rules/alerts.yml, defines time series that trigger the alert
// and variants that do not.

/** Series in promtool's notation: `1x40` repeats 1 forty more times, `0+3x40` increases by 3. */
type Series = Readonly<Record<string, string>>

export interface AlertScenario {
  readonly series: Series
  /** Time at which the alert must fire, such as `2m`. */
  readonly at: string
  /** Interval between samples. Default: 15 s. */
  readonly every?: string
  /** Labels of the alert, without its severity. */
  readonly labels: Readonly<Record<string, string>>
  /** Overrides for some entries of `series`. With these overrides, the alert must not fire. */
  readonly quiet: Series
}

const C = 'cluster="c"'
const service = (name: string, more = ''): string =>
  `${name}{${C}, node="m1", service="web"${more}}`
const node = (name: string, more = ''): string => `${name}{${C}, node="h1"${more}}`
const requests = (code: string): string =>
  service('skein_route_requests_total', `, route="shop.example.com", code="${code}"`)
const site = (name: string): string =>
  `skein_site_certificate_${name}{${C}, node="m1", host="shop.test"}`
const problem = (code: string): string =>
  `skein_problem{${C}, node="m1", code="${code}", severity="critical", kind="service", name="web"}`
const SHOP = { cluster: 'c', host: 'shop.test' }
const WEB = { cluster: 'c', service: 'web' }
const H1 = { cluster: 'c', node: 'h1' }
const DAY = 86_400

export const SITUATIONS: Readonly<Record<string, AlertScenario>> = {
  SkeinNoLeader: {
    series: { [node('skein_raft_has_leader')]: '0x20' },
    at: '1m',
    labels: { cluster: 'c' },
    quiet: { [node('skein_raft_has_leader')]: '1 0 1x20' },
  },
  SkeinQuorumAtRisk: {
    series: {
      [`up{job="skein", role="manager", ${C}, node="h1"}`]: '1x20',
      [`up{job="skein", role="manager", ${C}, node="h2"}`]: '1x20',
      [`up{job="skein", role="manager", ${C}, node="h3"}`]: '0x20',
    },
    at: '3m',
    labels: { cluster: 'c' },
    quiet: { [`up{job="skein", role="manager", ${C}, node="h3"}`]: '1x20' },
  },
  SkeinLeaderChangesOften: {
    series: { [node('skein_raft_leader_changes_total')]: '0+1x80' },
    at: '15m',
    labels: { cluster: 'c' },
    quiet: { [node('skein_raft_leader_changes_total')]: '0 1 1x80' },
  },
  SkeinWritesFail: {
    series: { [node('skein_raft_proposals_total', ', result="timeout"')]: '0+15x80' },
    at: '15m',
    labels: { cluster: 'c' },
    quiet: { [node('skein_raft_proposals_total', ', result="timeout"')]: '0x80' },
  },
  SkeinManagerDiskFull: {
    series: { [node('skein_raft_disk_low')]: '1x20' },
    at: '1m',
    labels: H1,
    quiet: { [node('skein_raft_disk_low')]: '0x20' },
  },
  SkeinManagerDiskSlow: {
    series: {
      [node('skein_raft_wal_fsync_duration_seconds_bucket', ', le="0.064"')]: '0x100',
      [node('skein_raft_wal_fsync_duration_seconds_bucket', ', le="0.512"')]: '0+10x100',
      [node('skein_raft_wal_fsync_duration_seconds_bucket', ', le="+Inf"')]: '0+10x100',
    },
    at: '20m',
    labels: H1,
    quiet: { [node('skein_raft_wal_fsync_duration_seconds_bucket', ', le="0.064"')]: '0+10x100' },
  },
  SkeinManagerBehind: {
    series: { [node('skein_raft_peer_lag_entries', ', peer="2"')]: '6000x80' },
    at: '6m',
    labels: { cluster: 'c', peer: '2' },
    quiet: { [node('skein_raft_peer_lag_entries', ', peer="2"')]: '6000x4 0x80' },
  },
  SkeinLoopFails: {
    series: {
      [node('skein_reconcile_total', ', controller="allocator", result="error"')]: '0+15x80',
    },
    at: '15m',
    labels: { cluster: 'c', controller: 'allocator' },
    quiet: { [node('skein_reconcile_total', ', controller="allocator", result="error"')]: '0x80' },
  },
  SkeinChangeSetAside: {
    series: { [node('skein_reconcile_refused_total', ', controller="reaper"')]: '0 0 1x80' },
    at: '5m',
    labels: { cluster: 'c', controller: 'reaper' },
    quiet: { [node('skein_reconcile_refused_total', ', controller="reaper"')]: '1x80' },
  },
  SkeinJoinsRefused: {
    series: {
      [node('skein_ca_join_attempts_total', ', role="unknown", result="bad_token"')]: '0+5x80',
    },
    at: '10m',
    labels: { cluster: 'c' },
    quiet: {
      [node('skein_ca_join_attempts_total', ', role="unknown", result="bad_token"')]: '0 2x80',
    },
  },
  SkeinNodeDown: {
    series: { [node('skein_node_status', ', status="down"')]: '1x20' },
    at: '2m',
    labels: H1,
    quiet: { [node('skein_node_status', ', status="down"')]: '1x2 0x20' },
  },
  SkeinNodeUnable: {
    series: { [node('skein_node_status', ', status="unable"')]: '1x20' },
    at: '3m',
    labels: H1,
    quiet: { [node('skein_node_status', ', status="unable"')]: '0x20' },
  },
  SkeinNodeDiskPressure: {
    series: { [node('skein_node_disk_pressure')]: '1x40' },
    at: '6m',
    labels: H1,
    quiet: { [node('skein_node_disk_pressure')]: '0x40' },
  },
  SkeinDaemonSilent: {
    series: { [node('up', ', job="skein", role="agent"')]: '0x20' },
    at: '3m',
    labels: { ...H1, job: 'skein', role: 'agent' },
    quiet: { [node('up', ', job="skein", role="agent"')]: '1x20' },
  },
  SkeinAgentDisconnected: {
    series: { [node('skein_agent_connected')]: '0x20' },
    at: '3m',
    labels: H1,
    quiet: { [node('skein_agent_connected')]: '0x4 1x20' },
  },
  SkeinEngineDown: {
    series: { [node('skein_agent_engine_up')]: '0x20' },
    at: '2m',
    labels: H1,
    quiet: { [node('skein_agent_engine_up')]: '1x20' },
  },
  SkeinDiskFillsUp: {
    series: {
      [node('skein_agent_disk_free_bytes', ', path="/var/lib/docker"')]: '9000000000-40000000x100',
    },
    every: '1m',
    at: '95m',
    labels: { ...H1, path: '/var/lib/docker' },
    quiet: { [node('skein_agent_disk_free_bytes', ', path="/var/lib/docker"')]: '9000000000x100' },
  },
  SkeinCertificateExpires: {
    series: {
      [node('skein_certificate_expiry_timestamp_seconds')]: `${2 * DAY}x80`,
      [node('skein_certificate_renewals_total', ', result="failed"')]: '0+1x80',
    },
    at: '5m',
    labels: H1,
    quiet: { [node('skein_certificate_renewals_total', ', result="failed"')]: '0x80' },
  },
  SkeinNodeLeftDrained: {
    series: { [node('skein_node_availability', ', availability="drain"')]: '1x300' },
    every: '5m',
    at: '1450m',
    labels: H1,
    quiet: { [node('skein_node_availability', ', availability="drain"')]: '1x200 0x100' },
  },
  SkeinClusterNearlyFull: {
    series: {
      [node('skein_node_reserved_cpu_cores')]: '1.9x100',
      [node('skein_node_capacity_cpu_cores')]: '2x100',
      [node('skein_node_reserved_memory_bytes')]: '1x100',
      [node('skein_node_capacity_memory_bytes')]: '10x100',
    },
    at: '16m',
    labels: { cluster: 'c' },
    quiet: { [node('skein_node_reserved_cpu_cores')]: '1x100' },
  },
  SkeinServiceDown: {
    series: {
      [service('skein_service_replicas_running')]: '0x8',
      [service('skein_service_replicas_desired')]: '3x8',
    },
    at: '2m',
    labels: WEB,
    quiet: { [service('skein_service_replicas_desired')]: '0x8' },
  },
  SkeinReplicasMissing: {
    series: {
      [service('skein_service_replicas_running')]: '2x40',
      [service('skein_service_replicas_desired')]: '3x40',
      [service('skein_service_update_state', ', state="updating"')]: '0x40',
    },
    at: '4m',
    labels: WEB,
    quiet: { [service('skein_service_update_state', ', state="updating"')]: '1x40' },
  },
  SkeinTasksWithoutNode: {
    series: { [service('skein_service_pending_tasks', ', reason="memory"')]: '2x20' },
    at: '3m',
    labels: { ...WEB, reason: 'memory' },
    quiet: { [service('skein_service_pending_tasks', ', reason="memory"')]: '2x2 0x20' },
  },
  SkeinCrashLoop: {
    series: { [service('skein_service_tasks_crash_looping')]: '1x40' },
    at: '6m',
    labels: WEB,
    quiet: { [service('skein_service_tasks_crash_looping')]: '0x40' },
  },
  SkeinJobFailed: {
    series: { [problem('job-failed')]: '1x20', [problem('crash-loop')]: '1x20' },
    at: '1m',
    labels: { cluster: 'c', name: 'web' },
    quiet: { [problem('job-failed')]: '1 stale' },
  },
  SkeinProblem: {
    series: { [problem('blocked')]: '1x20', [problem('crash-loop')]: '1x20' },
    at: '2m',
    labels: { cluster: 'c', code: 'blocked', kind: 'service', name: 'web' },
    quiet: { [problem('blocked')]: '1 1 stale' },
  },
  SkeinRouteErrors: {
    series: { [requests('2xx')]: '0+90x80', [requests('5xx')]: '0+10x80' },
    at: '15m',
    labels: { ...WEB, route: 'shop.example.com' },
    quiet: { [requests('5xx')]: '0+2x80' },
  },
  SkeinUpdatePaused: {
    series: { [service('skein_service_update_state', ', state="paused"')]: '1x40' },
    at: '6m',
    labels: WEB,
    quiet: { [service('skein_service_update_state', ', state="paused"')]: '0x40' },
  },
  SkeinUpdateRolledBack: {
    series: {
      [service('skein_service_update_state', ', state="rollback_completed"')]: '1x400',
      [service('skein_service_update_started_timestamp_seconds')]: '60x400',
    },
    at: '5m',
    labels: WEB,
    quiet: { [service('skein_service_update_started_timestamp_seconds')]: '-7200x400' },
  },
  SkeinUpdateTakesLong: {
    series: {
      [service('skein_service_update_state', ', state="updating"')]: '1x400',
      [service('skein_service_update_started_timestamp_seconds')]: '60x400',
    },
    at: '65m',
    labels: WEB,
    quiet: { [service('skein_service_update_started_timestamp_seconds')]: '3000x400' },
  },
  SkeinImagePullsFail: {
    series: { [node('skein_agent_image_pulls_total', ', result="denied"')]: '0+1x80' },
    at: '10m',
    labels: { ...H1, result: 'denied' },
    quiet: { [node('skein_agent_image_pulls_total', ', result="denied"')]: '0 1x80' },
  },
  SkeinBackupLate: {
    series: { [node('skein_volume_backup_late', ', volume="db"')]: '1x60' },
    at: '11m',
    labels: { cluster: 'c', volume: 'db' },
    quiet: { [node('skein_volume_backup_late', ', volume="db"')]: '0x60' },
  },
  SkeinClusterBackupLate: {
    series: { [node('skein_cluster_backup_late')]: '1x60' },
    at: '11m',
    labels: { cluster: 'c' },
    quiet: { [node('skein_cluster_backup_late')]: '0x60' },
  },
  SkeinClusterBackupFailed: {
    series: { [node('skein_cluster_backups_total', ', result="failed"')]: '0 0 1x40' },
    at: '5m',
    labels: { cluster: 'c' },
    quiet: { [node('skein_cluster_backups_total', ', result="failed"')]: '0x40' },
  },
  SkeinVolumeFailedOver: {
    series: { [node('skein_volume_failovers_total', ', result="completed"')]: '0 0 1x40' },
    at: '5m',
    labels: { cluster: 'c' },
    quiet: { [node('skein_volume_failovers_total', ', result="completed"')]: '0x40' },
  },
  SkeinVolumeFailoverBlocked: {
    series: { [node('skein_volume_failover_blocked', ', volume="db"')]: '1x60' },
    at: '1m',
    labels: { cluster: 'c', volume: 'db' },
    quiet: { [node('skein_volume_failover_blocked', ', volume="db"')]: '0x60' },
  },
  SkeinVolumeFailoverNotReady: {
    series: { [node('skein_volume_failover_ready', ', volume="db"')]: '0x120' },
    at: '16m',
    labels: { cluster: 'c', volume: 'db' },
    quiet: { [node('skein_volume_failover_ready', ', volume="db"')]: '1x120' },
  },
  SkeinVolumeMoveFailed: {
    series: { [node('skein_volume_moves_total', ', result="failed"')]: '0 0 1x40' },
    at: '5m',
    labels: { cluster: 'c' },
    quiet: { [node('skein_volume_moves_total', ', result="failed"')]: '0x40' },
  },
  SkeinNetworkNotApplied: {
    series: { [node('skein_dataplane_sync_errors_total', ', kind="nft"')]: '0+1x80' },
    at: '12m',
    labels: { ...H1, kind: 'nft' },
    quiet: { [node('skein_dataplane_sync_errors_total', ', kind="nft"')]: '0x80' },
  },
  SkeinResourceNearLimit: {
    series: {
      [node('skein_resource_in_use', ', resource="engine_relays"')]: '4000x80',
      [node('skein_resource_limit', ', resource="engine_relays"')]: '4096x80',
    },
    at: '12m',
    labels: { ...H1, resource: 'engine_relays' },
    quiet: { [node('skein_resource_in_use', ', resource="engine_relays"')]: '100x80' },
  },
  SkeinProxyDown: {
    series: { [node('skein_node_proxy_running')]: '0x20' },
    at: '3m',
    labels: H1,
    quiet: { [node('skein_node_proxy_running')]: '0 0 1x20' },
  },
  SkeinProxyOutdated: {
    series: {
      [node('skein_node_proxy_running')]: '1x40',
      [node('skein_node_proxy_problem')]: '1x40',
    },
    at: '6m',
    labels: H1,
    quiet: { [node('skein_node_proxy_running')]: '0x40' },
  },
  SkeinSiteCertificateMissing: {
    series: { [site('issued')]: '0x140' },
    at: '32m',
    labels: SHOP,
    quiet: { [site('issued')]: '0x20 1x120' },
  },
  SkeinSiteCertificateRenewalFails: {
    series: { [site('issued')]: '1x140', [site('failures')]: '3x140' },
    at: '130m',
    every: '1m',
    labels: SHOP,
    quiet: { [site('failures')]: '2x15 0x125' },
  },
  SkeinSiteCertificateExpires: {
    series: {
      [site('expiry_timestamp_seconds')]: `${3 * DAY}x80`,
      [site('start_timestamp_seconds')]: `${-87 * DAY}x80`,
    },
    at: '17m',
    labels: SHOP,
    // Three days are half of a six-day certificate's lifetime.
    quiet: { [site('start_timestamp_seconds')]: `${-3 * DAY}x80` },
  },
  SkeinNetworkNearlyFull: {
    series: {
      [node('skein_network_addresses_used', ', network="blue"')]: '250x40',
      [node('skein_network_addresses_capacity', ', network="blue"')]: '253x40',
    },
    at: '6m',
    labels: { cluster: 'c', network: 'blue' },
    quiet: { [node('skein_network_addresses_used', ', network="blue"')]: '20x40' },
  },
  SkeinDiscoveryFails: {
    series: { prometheus_sd_http_failures_total: '0+1x60' },
    at: '10m',
    labels: {},
    quiet: { prometheus_sd_http_failures_total: '0x60' },
  },
}
