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
      - targets: ["web1:9100", "worker1:9100", "queue1:9100", "db1:9100"]

  - job_name: nginx
    static_configs:
      - targets: ["web1:9113"]
    metric_relabel_configs:
      - &drop_runtime
        source_labels: [__name__]
        regex: go_.*|promhttp_.*
        action: drop

  - job_name: pretix
    basic_auth: {username: prometheus, password: lab-metrics}
    static_configs:
      - targets: ["web1:8080"]
    metric_relabel_configs:
      - source_labels: [model]
        regex: "|pretixbase.(order|orderposition|cartposition|event|invoice)"
        action: keep

  - job_name: rabbitmq
    static_configs:
      - targets: ["queue1:15692"]
    metric_relabel_configs:
      - source_labels: [__name__]
        regex: erlang_.*|telemetry_.*|rabbitmq_(raft|io|msg_store)_.*
        action: drop
      - source_labels: [channel]
        regex: .+
        action: drop
      - source_labels: [queue]
        regex: .*pidbox
        action: drop
      - source_labels: [protocol]
        regex: stream|mqtt|stomp
        action: drop

  - job_name: redis
    static_configs:
      - targets: ["queue1:9121"]
    metric_relabel_configs:
      - *drop_runtime
      - source_labels: [__name__]
        regex: redis_(latency_percentiles_usec|commands_latencies_usec).*
        action: drop

  - job_name: postgres
    static_configs:
      - targets: ["db1:9187"]
    metric_relabel_configs:
      - *drop_runtime
      - source_labels: [datname]
        regex: template.
        action: drop

  - job_name: blackbox
    metrics_path: /probe
    params:
      module: [http_2xx]
    static_configs:
      - targets: ["http://tickets.example.test/healthcheck/", "http://tickets.example.test/hall/festival/"]
    relabel_configs:
      - source_labels: [__address__]
        target_label: __param_target
      - source_labels: [__param_target]
        target_label: instance
      - target_label: __address__
        replacement: 127.0.0.1:9115
