# Scrapes the cluster from inside a service. To run Prometheus directly on a host, see deploy/prometheus/prometheus.yml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules/*.yml

alerting:
  alertmanagers:
    - dns_sd_configs:
        - names: [tasks.alertmanager]
          type: A
          port: 9093

scrape_configs:
  # A node's certificate has the name skein-manager or skein-worker, so each role needs its own job.
  - job_name: skein
    scheme: https
    authorization: &token
      # Some versions of Prometheus have no default type for discovery requests.
      type: Bearer
      credentials_file: /run/secrets/token
    tls_config: &manager
      ca_file: /run/secrets/ca.pem
      server_name: skein-manager
    http_sd_configs: &nodes
      - url: https://manager:9477/sd/prometheus
        refresh_interval: 15s
        authorization: *token
        tls_config: *manager
    relabel_configs: &managers
      - source_labels: [role]
        regex: manager
        action: keep
      - source_labels: [node]
        target_label: instance

  - job_name: skein-workers
    scheme: https
    authorization: *token
    tls_config:
      ca_file: /run/secrets/ca.pem
      server_name: skein-worker
    http_sd_configs: *nodes
    relabel_configs:
      - source_labels: [role]
        regex: manager
        action: drop
      - source_labels: [node]
        target_label: instance
      # The rules and the dashboard expect all nodes in one job.
      - target_label: job
        replacement: skein

  # Cluster-wide metrics for services, nodes and networks, served by the managers.
  - job_name: skein-cluster
    metrics_path: /metrics/cluster
    # These series already have a "node" label, which must not be overwritten.
    honor_labels: true
    scheme: https
    authorization: *token
    tls_config: *manager
    http_sd_configs: *nodes
    relabel_configs: *managers
