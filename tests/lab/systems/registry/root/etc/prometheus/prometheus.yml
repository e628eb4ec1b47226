global:
  scrape_interval: 15s
  scrape_timeout: 12s
  evaluation_interval: 15s

alerting:
  alertmanagers:
    - static_configs: [{targets: ["127.0.0.1:9093"]}]

rule_files: [/etc/prometheus/rules/*.yml]

scrape_configs:
  - job_name: node
    static_configs: [{targets: ["edge1:9100", "app1:9100", "app2:9100", "store1:9100", "infra1:9100"]}]

  - job_name: haproxy
    static_configs: [{targets: ["edge1:8404"]}]

  - job_name: nginx
    static_configs: [{targets: ["edge1:9113"]}]
    metric_relabel_configs: &runtime_drops
      - {source_labels: [__name__], regex: go_(gc|memstats)_.*|promhttp_.*, action: drop}

  - job_name: registry
    static_configs: [{targets: ["app1:5001", "app2:5001"]}]
    metric_relabel_configs:
      - {source_labels: [__name__], regex: go_(gc|memstats)_.*|promhttp_.*|.*_size_bytes_bucket, action: drop}

  - job_name: minio
    metrics_path: /minio/v2/metrics/cluster
    authorization: {credentials_file: /etc/prometheus/minio.token}
    static_configs: [{targets: ["store1:9000"]}]

  - job_name: redis
    static_configs: [{targets: ["infra1:9121"]}]
    metric_relabel_configs: *runtime_drops

  - job_name: process
    static_configs: [{targets: ["infra1:9256"]}]
    metric_relabel_configs: *runtime_drops

  - job_name: blackbox_http
    metrics_path: /probe
    params: {module: [registry]}
    static_configs:
      - targets: ["https://registry.corp.example/v2/", "https://registry.corp.example/v2/ops/canary/manifests/1.0"]
    relabel_configs: &probe
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__param_target], target_label: instance}
      - {target_label: __address__, replacement: "infra1:9115"}

  - job_name: blackbox_tcp
    metrics_path: /probe
    params: {module: [tcp_connect]}
    static_configs: [{targets: ["infra1:389", "infra1:8090", "infra1:9000"]}]
    relabel_configs: *probe
