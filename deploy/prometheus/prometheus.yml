# Scrapes a whole Skein cluster. Run Prometheus on a manager, or put the managers' addresses in the URL below.
# Nodes are discovered through the managers, so you do not need to list targets manually.
# First run this in the directory of this file, and let Prometheus's user read the result:
#
#   skein swarm metrics-token --out credentials
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - rules/*.yml

scrape_configs:
  # A node's certificate has the name skein-manager or skein-worker, so each role needs its own job.
  - job_name: skein
    scheme: https
    authorization: &token
      # Some versions of Prometheus have no default type for discovery requests.
      type: Bearer
      credentials_file: credentials/token
    tls_config: &manager
      ca_file: credentials/ca.pem
      server_name: skein-manager
    http_sd_configs: &nodes
      - url: https://127.0.0.1:9477/sd/prometheus
        refresh_interval: 5s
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
      ca_file: credentials/ca.pem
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
