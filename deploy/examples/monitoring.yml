# Prometheus with Skein's recording and alerting rules, plus Alertmanager.
# Every manager runs both, with its own data, so alerts are still sent when any one host is lost.
# Before you deploy, set the alert receivers in monitoring/alertmanager.yml.
#
#   skein swarm metrics-token --out deploy/prometheus/credentials
#   skein deploy deploy/examples/monitoring.yml
#
# Neither service has a login, so neither publishes a port. To open them on your own machine:
#
#   skein port-forward monitoring_prometheus 9090
#   skein port-forward monitoring_alertmanager 9093
name: monitoring

services:
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.13.1}
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
    # Prometheus discovers all nodes through the manager on the host where it runs.
    extra_hosts: ["manager:host-gateway"]
    deploy: &on-every-manager
      mode: global
      placement:
        constraints: [node.role == manager]
    volumes: [prometheus:/prometheus]
    secrets:
      - token
      - source: ca
        target: ca.pem
    configs:
      - source: prometheus
        target: /etc/prometheus/prometheus.yml
      - source: recording
        target: /etc/prometheus/rules/recording.yml
      - source: alerts
        target: /etc/prometheus/rules/alerts.yml

  alertmanager:
    image: ${ALERTMANAGER_IMAGE:-prom/alertmanager:v0.28.1}
    # The replicas share silences and send each alert once. They must advertise their address on the stack's network.
    entrypoint: [/bin/sh, -c, 'exec /bin/alertmanager --cluster.advertise-address="$$(hostname -i):9094" "$$@"', --]
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --cluster.peer=tasks.alertmanager:9094
    deploy: *on-every-manager
    volumes: [alertmanager:/alertmanager]
    configs:
      - source: alertmanager
        target: /etc/alertmanager/alertmanager.yml

volumes:
  prometheus:
  alertmanager:

secrets:
  token:
    file: ../prometheus/credentials/token
  ca:
    file: ../prometheus/credentials/ca.pem

configs:
  prometheus:
    file: ./monitoring/prometheus.yml
  alertmanager:
    file: ./monitoring/alertmanager.yml
  recording:
    file: ../prometheus/rules/recording.yml
  alerts:
    file: ../prometheus/rules/alerts.yml
