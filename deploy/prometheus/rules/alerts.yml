# Severities: critical alerts should page the on-call engineer, warnings can wait until working hours, and info alerts
# need no notification. The `next_step` annotation gives a command to run or something to check.
groups:
  - name: skein-managers
    rules:
      - alert: SkeinNoLeader
        expr: max by (cluster) (skein_raft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} has no leader: nothing can be changed or rescheduled, and exclusive and failover volumes are fenced"
          next_step: skein manager status
      - alert: SkeinQuorumAtRisk
        expr: >-
          sum by (cluster) (up{job="skein", role="manager"}) <= cluster:skein_managers_needed:count
          and cluster:skein_managers_needed:count > 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} will lose quorum if another manager fails"
          next_step: skein node ls
      - alert: SkeinLeaderChangesOften
        expr: max by (cluster) (increase(skein_raft_leader_changes_total[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.cluster }} changed {{ $value | humanize }} times in 15 minutes"
          next_step: skein manager status
      - alert: SkeinWritesFail
        expr: sum by (cluster) (rate(skein_raft_proposals_total{result!="committed"}[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writes to {{ $labels.cluster }} are failing"
          next_step: skein manager status
      - alert: SkeinManagerDiskFull
        expr: skein_raft_disk_low == 1
        labels: {severity: critical}
        annotations:
          summary: "Manager {{ $labels.node }} is rejecting writes because the disk that stores its Raft log is nearly full"
          next_step: "free up disk space for /var/lib/skein on {{ $labels.node }}"
      - alert: SkeinManagerDiskSlow
        expr: cluster_node:skein_raft_wal_fsync_duration_seconds:p99_5m > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Disk syncs on manager {{ $labels.node }} are taking {{ $value | humanizeDuration }} (99th percentile)"
          next_step: "check for other processes writing to the disk on {{ $labels.node }}"
      - alert: SkeinManagerBehind
        expr: max by (cluster, peer) (skein_raft_peer_lag_entries) > 5000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A manager of {{ $labels.cluster }} is {{ $value | humanize }} log entries behind the leader"
          next_step: skein manager status
      - alert: SkeinLoopFails
        expr: sum by (cluster, controller) (rate(skein_reconcile_total{result="error"}[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.controller }} control loop of {{ $labels.cluster }} is failing repeatedly"
          next_step: "journalctl -u skein on the leader"
      - alert: SkeinChangeSetAside
        expr: sum by (cluster, controller) (increase(skein_reconcile_refused_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The store rejected a write from the {{ $labels.controller }} control loop"
          next_step: "skein why NAME for any object that is stuck; skein events --since 15m --no-follow"
      - alert: SkeinJoinsRefused
        expr: sum by (cluster) (increase(skein_ca_join_attempts_total{result="bad_token"}[10m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} join attempts used an invalid token in the last 10 minutes"
          next_step: "journalctl -u skein shows the source addresses; skein swarm join-token --rotate worker"

  - name: skein-nodes
    rules:
      - alert: SkeinNodeDown
        expr: max by (cluster, node) (skein_node_status{status="down"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} is down; its tasks are being rescheduled where possible"
          next_step: "skein node inspect {{ $labels.node }}"
      - alert: SkeinNodeUnable
        expr: max by (cluster, node) (skein_node_status{status="unable"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is unable to run new tasks because of a problem on the host"
          next_step: "skein node inspect {{ $labels.node }}"
      - alert: SkeinNodeDiskPressure
        expr: max by (cluster, node) (skein_node_disk_pressure) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} accepts no new tasks because its disk is nearly full"
          next_step: "skein node inspect --pretty {{ $labels.node }}; docker system df on {{ $labels.node }}"
      - alert: SkeinDaemonSilent
        expr: up{job="skein"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape the daemon on {{ $labels.node }}"
          next_step: "systemctl status skein on {{ $labels.node }}"
      - alert: SkeinAgentDisconnected
        expr: skein_agent_connected == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The agent on {{ $labels.node }} cannot reach any manager"
          next_step: "skein node ls; journalctl -u skein on {{ $labels.node }}"
      - alert: SkeinEngineDown
        expr: skein_agent_engine_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The Docker Engine on {{ $labels.node }} is not responding"
          next_step: "systemctl status docker on {{ $labels.node }}"
      - alert: SkeinDiskFillsUp
        expr: predict_linear(skein_agent_disk_free_bytes[1h], 6 * 3600) < 0 and skein_agent_disk_free_bytes < 20e9
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.node }} is predicted to run out of space within six hours"
          next_step: "docker system df on {{ $labels.node }}"
      - alert: SkeinCertificateExpires
        expr: >-
          skein_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          and on (cluster, node) increase(skein_certificate_renewals_total{result="failed"}[1d]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.node }} expires in {{ $value | humanizeDuration }}, and renewal is failing"
          next_step: "journalctl -u skein on {{ $labels.node }}"
      - alert: SkeinNodeLeftDrained
        expr: max by (cluster, node) (skein_node_availability{availability=~"drain|pause"}) == 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.node }} has been drained or paused for more than a day"
          next_step: "skein node update --availability active {{ $labels.node }}"
      - alert: SkeinClusterNearlyFull
        expr: cluster:skein_cpu_reserved:ratio > 0.9 or cluster:skein_memory_reserved:ratio > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the CPU or memory in {{ $labels.cluster }} is reserved"
          next_step: "add a node: skein swarm join-token worker"

  - name: skein-services
    rules:
      - alert: SkeinServiceDown
        expr: >-
          max by (cluster, service) (skein_service_replicas_running) == 0
          and max by (cluster, service) (skein_service_replicas_desired) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.service }} has no running tasks"
          next_step: "skein why {{ $labels.service }}"
      - alert: SkeinReplicasMissing
        expr: >-
          cluster_service:skein_replicas_missing:count > 0
          unless on (cluster, service) (cluster_service:skein_is_updating:bool == 1)
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }} is missing {{ $value }} of its replicas"
          next_step: "skein why {{ $labels.service }}"
      - alert: SkeinTasksWithoutNode
        expr: max by (cluster, service, reason) (skein_service_pending_tasks{reason!="new"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tasks of {{ $labels.service }} cannot be scheduled ({{ $labels.reason }})"
          next_step: "skein why {{ $labels.service }}"
      - alert: SkeinCrashLoop
        expr: max by (cluster, service) (skein_service_tasks_crash_looping) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tasks of {{ $labels.service }} are crash looping"
          next_step: "skein service logs --tail 20 {{ $labels.service }}"
      - alert: SkeinJobFailed
        expr: max by (cluster, name) (skein_problem{code="job-failed"}) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The last run of job {{ $labels.name }} failed or missed its deadline"
          next_step: "skein logs {{ $labels.name }}"
      - alert: SkeinRouteErrors
        expr: >-
          sum by (cluster, route, service) (rate(skein_route_requests_total{code="5xx"}[5m]))
          / sum by (cluster, route, service) (rate(skein_route_requests_total[5m])) > 0.05
          and sum by (cluster, route, service) (increase(skein_route_requests_total{code="5xx"}[5m])) >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the responses for {{ $labels.route }} have a 5xx status"
          next_step: "skein why {{ $labels.service }}"
      - alert: SkeinUpdatePaused
        expr: max by (cluster, service) (skein_service_update_state{state=~"paused|rollback_paused"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The update of {{ $labels.service }} is paused because tasks failed"
          next_step: "skein why {{ $labels.service }}"
      - alert: SkeinUpdateRolledBack
        expr: >-
          max by (cluster, service) (skein_service_update_state{state="rollback_completed"}) == 1
          and on (cluster, service)
          time() - max by (cluster, service) (skein_service_update_started_timestamp_seconds) < 3600
        labels: {severity: warning}
        annotations:
          summary: "The last update of {{ $labels.service }} failed and was rolled back"
          next_step: "skein events --since 1h --no-follow --filter service={{ $labels.service }}"
      - alert: SkeinUpdateTakesLong
        expr: >-
          cluster_service:skein_is_updating:bool == 1 and on (cluster, service)
          time() - max by (cluster, service) (skein_service_update_started_timestamp_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }} has been updating for over an hour"
          next_step: "skein why {{ $labels.service }}"
      - alert: SkeinImagePullsFail
        expr: >-
          sum by (cluster, node, result)
          (increase(skein_agent_image_pulls_total{result=~"not_found|denied|timeout|error"}[10m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} cannot pull images ({{ $labels.result }})"
          next_step: "skein events --since 15m --no-follow"

  - name: skein-data
    rules:
      - alert: SkeinBackupLate
        expr: max by (cluster, volume) (skein_volume_backup_late) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The backup of volume {{ $labels.volume }} is overdue"
          next_step: "skein volume inspect {{ $labels.volume }}"
      - alert: SkeinClusterBackupLate
        expr: max by (cluster) (skein_cluster_backup_late) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The cluster state backup is overdue"
          next_step: "skein events --since 1d --no-follow --filter type=cluster"
      - alert: SkeinClusterBackupFailed
        expr: sum by (cluster) (increase(skein_cluster_backups_total{result="failed"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A cluster state backup failed"
          next_step: "skein events --since 1h --no-follow --filter type=cluster"
      - alert: SkeinVolumeFailedOver
        expr: sum by (cluster) (increase(skein_volume_failovers_total{result="completed"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A volume failed over; data written after its last backup exists only on its previous node"
          next_step: "skein events --since 1h --no-follow --filter type=volume"
      - alert: SkeinVolumeFailoverBlocked
        expr: max by (cluster, volume) (skein_volume_failover_blocked) == 1
        labels: {severity: critical}
        annotations:
          summary: "The node that holds volume {{ $labels.volume }} is lost, and the volume cannot fail over"
          next_step: "skein volume inspect {{ $labels.volume }}"
      - alert: SkeinVolumeFailoverNotReady
        expr: max by (cluster, volume) (skein_volume_failover_ready) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Volume {{ $labels.volume }} could not fail over if its node were lost"
          next_step: "skein volume inspect {{ $labels.volume }}"
      - alert: SkeinVolumeMoveFailed
        expr: sum by (cluster) (increase(skein_volume_moves_total{result="failed"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A volume move failed; the data is still on the original node"
          next_step: "skein events --since 1h --no-follow"

  - name: skein-resources
    rules:
      # Resources that queue work by design are excluded, because they reach their limit in normal use.
      - alert: SkeinResourceNearLimit
        expr: >-
          max by (cluster, node, resource) (
            skein_resource_in_use{resource!~"backup_copies|container_starts|data_checks|volume_backups|volume_copies"} / skein_resource_limit
          ) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is using {{ $value | humanizePercentage }} of its {{ $labels.resource }} limit"
          next_step: "find the clients that are using the resource; docs/reference/limits.md describes each resource"

  - name: skein-proxy
    rules:
      - alert: SkeinProxyDown
        expr: max by (cluster, node) (skein_node_proxy_running) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} should serve routes, but its proxy is not running"
          next_step: "skein proxy status"
      - alert: SkeinProxyOutdated
        expr: max by (cluster, node) (skein_node_proxy_problem * skein_node_proxy_running) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The proxy on {{ $labels.node }} cannot apply the latest routes or certificates"
          next_step: "skein proxy status"
      - alert: SkeinSiteCertificateMissing
        expr: max by (cluster, host) (skein_site_certificate_issued) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} has no certificate, so browsers reject its HTTPS connections"
          next_step: "skein certificate ls"
      - alert: SkeinSiteCertificateRenewalFails
        expr: max by (cluster, host) (skein_site_certificate_failures * skein_site_certificate_issued) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.host }} cannot be renewed or replaced"
          next_step: "skein certificate ls"
      # Fires 14 days before expiry, or in the last fifth of a lifetime that is shorter than 70 days.
      - alert: SkeinSiteCertificateExpires
        expr: >-
          max by (cluster, host) (skein_site_certificate_expiry_timestamp_seconds) - time()
          < clamp_max(max by (cluster, host) (skein_site_certificate_expiry_timestamp_seconds
          - skein_site_certificate_start_timestamp_seconds) / 5, 14 * 86400)
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.host }} expires in {{ $value | humanizeDuration }}"
          next_step: "skein certificate ls"

  - name: skein-networks
    rules:
      - alert: SkeinNetworkNotApplied
        expr: sum by (cluster, node, kind) (rate(skein_dataplane_sync_errors_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The kernel on {{ $labels.node }} is rejecting network configuration ({{ $labels.kind }})"
          next_step: "skein net doctor"
      - alert: SkeinNetworkNearlyFull
        expr: >-
          max by (cluster, network) (skein_network_addresses_used)
          / max by (cluster, network) (skein_network_addresses_capacity) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Network {{ $labels.network }} has allocated {{ $value | humanizePercentage }} of its addresses"
          next_step: "create a larger network: skein network create --subnet"

  - name: skein-problems
    rules:
      # The critical problems of skein status that no other rule covers.
      - alert: SkeinProblem
        expr: >-
          max by (cluster, code, kind, name) (
            skein_problem{code=~"backup-failed|blocked|ca-failing|path-broken|restore-failed|rollout-stopped"}
          ) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} has a problem: {{ $labels.code }}"
          next_step: skein status

  - name: skein-monitoring
    rules:
      - alert: SkeinDiscoveryFails
        expr: increase(prometheus_sd_http_failures_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot fetch the list of nodes from the managers"
          next_step: "check the http_sd_configs URL in prometheus.yml; after a rotation of the token or the CA, renew the credentials: skein swarm metrics-token --out DIR"
      - alert: SkeinWatchdog
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: "This alert always fires. If it stops arriving, Prometheus or Alertmanager is not working"
