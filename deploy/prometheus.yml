# Prometheus configuration for a cluster of three, its backup and a gateway. See docs/operating/monitoring.md.
# Replace the addresses. Keep the job names, because alerts.yml and the dashboard use them.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]

scrape_configs:
  - job_name: pacioli
    static_configs:
      - targets: ["10.0.0.1:9301", "10.0.0.2:9301", "10.0.0.3:9301"]
        labels: { cluster: main }

  # Remove this job if `pacioli backup` runs on a schedule, without --follow.
  - job_name: pacioli-backup
    static_configs:
      - targets: ["10.0.0.4:9301"]
        labels: { cluster: main }

  # Remove this job if you run no `pacioli gateway`.
  - job_name: pacioli-gateway
    static_configs:
      - targets: ["10.0.0.1:9302"]
        labels: { cluster: main }
    # On Kubernetes, use this instead of static_configs:
    # dns_sd_configs:
    #   - names: [_metrics._tcp.pacioli-gateway-metrics.pacioli.svc.cluster.local]
    # relabel_configs:
    #   - { target_label: cluster, replacement: main }

  # For each `pacioli feed` or `pacioli amqp`:
  # - job_name: pacioli-feed
  #   static_configs:
  #     - targets: ['10.0.0.4:9303']
  #       labels: { cluster: main }
