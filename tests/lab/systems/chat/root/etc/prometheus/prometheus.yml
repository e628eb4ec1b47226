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
    static_configs: [{targets: ["edge1:9100", "app1:9100", "db1:9100", "infra1:9100"]}]

  - job_name: haproxy
    static_configs: [{targets: ["edge1:8404"]}]

  - job_name: synapse
    metrics_path: /_synapse/metrics
    static_configs: [{targets: ["app1:9000"]}]
    # These families have series for each cache, code block, background job or kind of transaction.
    metric_relabel_configs: &synapse_drops
      - source_labels: [__name__]
        regex: synapse_util_(caches|metrics)_.*|synapse_background_process_.*|synapse_storage_transaction_time_.*|python_gc_.*|.*_created
        action: drop
      - source_labels: [__name__]
        regex: synapse_http_server_(in_flight_requests|response)_(ru|db)_.*
        action: drop
      - source_labels: [__name__]
        regex: (python_twisted|synapse_(state|forward|excess|rate|external|storage|replication|handler|federation|user|room)).*_bucket
        action: drop

  - job_name: synapse-sync
    metrics_path: /_synapse/metrics
    static_configs: [{targets: ["app1:9001"]}]
    metric_relabel_configs: *synapse_drops

  - job_name: postgres-exporter
    static_configs: [{targets: ["db1:9187"]}]
    metric_relabel_configs: &runtime_drops
      - {source_labels: [__name__], regex: go_.*|promhttp_.*, action: drop}

  - job_name: redis_exporter
    static_configs: [{targets: ["db1:9121"]}]
    metric_relabel_configs: *runtime_drops

  - job_name: blackbox_http
    metrics_path: /probe
    params: {module: [http_2xx]}
    static_configs: [{targets: ["https://chat.corp.example/_matrix/client/versions"]}]
    relabel_configs: &probe
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__param_target], target_label: instance}
      - {target_label: __address__, replacement: "infra1:9115"}

  - job_name: blackbox_tcp
    metrics_path: /probe
    params: {module: [tcp_connect]}
    static_configs: [{targets: ["db1:6432", "infra1:389"]}]
    relabel_configs: *probe

  - job_name: blackbox_dns
    metrics_path: /probe
    params: {module: [dns_chat]}
    static_configs: [{targets: ["infra1:53"]}]
    relabel_configs: *probe
