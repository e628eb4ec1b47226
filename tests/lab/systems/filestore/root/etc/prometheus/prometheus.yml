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
      - targets: ["edge1:9100", "meta1:9100", "store1:9100", "store2:9100"]

  - job_name: traefik
    static_configs:
      - targets: ["edge1:8082"]
    metric_relabel_configs:
      - &drop_runtime
        source_labels: [__name__]
        regex: go_(gc|memstats|sched)_.*|promhttp_.*
        action: drop

  - job_name: nginx-exporter
    static_configs:
      - targets: ["edge1:9113"]
    metric_relabel_configs: [*drop_runtime]

  - job_name: seaweedfs-master
    static_configs:
      - targets: ["meta1:9324"]
    metric_relabel_configs: [*drop_runtime]

  - job_name: seaweedfs-volume
    static_configs:
      - targets: ["store1:9325", "store2:9325"]
    metric_relabel_configs: [*drop_runtime]

  - job_name: seaweedfs-filer
    static_configs:
      - targets: ["meta1:9326"]
    metric_relabel_configs: [*drop_runtime]

  - job_name: seaweedfs-s3
    static_configs:
      - targets: ["meta1:9327"]
    metric_relabel_configs: [*drop_runtime]

  - job_name: etcd
    static_configs:
      - targets: ["meta1:2379"]
    metric_relabel_configs:
      - *drop_runtime
      - source_labels: [__name__]
        regex: etcd_(debugging|snap)_.*_bucket|etcd_.*(hash|hash_rev|defrag|snapshot)_duration_seconds_bucket
        action: drop
      - source_labels: [grpc_method]
        regex: (Auth(En|Dis)able|Lease|Member|Role|User|Hash|Move|Snapshot|Defragment|Alarm|Status|Compact|Watch).*
        action: drop

  - job_name: blackbox_http
    metrics_path: /probe
    params:
      module: [http_2xx]
    static_configs:
      - targets: ["https://s3.files.test/status", "https://dl.files.test/terms.txt"]
    relabel_configs: &probe
      - source_labels: [__address__]
        target_label: __param_target
      - source_labels: [__param_target]
        target_label: instance
      - target_label: __address__
        replacement: 127.0.0.1:9115

  - job_name: blackbox_dns
    metrics_path: /probe
    params:
      module: [dns_a]
    static_configs:
      - targets: ["edge1:53"]
    relabel_configs: *probe
