global:
  scrape_interval: 15s
  evaluation_interval: 15s

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]

rule_files:
  - /etc/prometheus/rules/*.yml

scrape_configs:
  - job_name: node
    static_configs:
      - targets: ["web1:9100", "web2:9100", "db1:9100", "db2:9100"]

  - job_name: caddy
    static_configs:
      - targets: ["web1:2019"]
    metric_relabel_configs:
      - &drop_runtime
        source_labels: [__name__]
        regex: go_(gc|memstats|sched)_.*|promhttp_.*|python_gc_.*
        action: drop
      - source_labels: [__name__]
        regex: caddy_http_(request_size_bytes|response_size_bytes|response_duration_seconds)_bucket
        action: drop

  - job_name: varnish
    static_configs:
      - targets: ["web1:9131"]
    metric_relabel_configs:
      - source_labels: [__name__]
        regex: varnish_(lock|lck|mempool)_.*
        action: drop

  - job_name: kinto
    metrics_path: /v1/__metrics__
    static_configs:
      - targets: ["web1:8888", "web2:8888"]
    metric_relabel_configs:
      - *drop_runtime
      - source_labels: [__name__]
        regex: kinto_(backend|authentication)_.*_bucket
        action: drop

  - job_name: glewlwyd
    static_configs:
      - targets: ["web2:4594"]

  - job_name: postgres
    static_configs:
      - targets: ["db1:9187", "db2:9187"]
    metric_relabel_configs:
      - *drop_runtime
      - source_labels: [datname]
        regex: template[01]
        action: drop

  - job_name: blackbox
    metrics_path: /probe
    params:
      module: [http_2xx]
    static_configs:
      - targets:
          - https://api.notes.test/v1/__heartbeat__
          - https://api.notes.test/v1/buckets/public/collections/tips/records/welcome
          - https://login.notes.test/api/oidc/.well-known/openid-configuration
    relabel_configs:
      - source_labels: [__address__]
        target_label: __param_target
      - source_labels: [__param_target]
        target_label: instance
      - target_label: __address__
        replacement: 127.0.0.1:9115
