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
    static_configs: [{targets: ["edge1:9100", "ingest1:9100", "store1:9100", "db1:9100", "depot1:9100"]}]
    metric_relabel_configs:
      - {source_labels: [__name__], regex: node_memory_(Mem.*|Swap.*|Cached_bytes|Buffers_bytes), target_label: __tmp_keep, replacement: "yes"}
      - {source_labels: [__name__, __tmp_keep], regex: "node_memory_.*;", action: drop}
      - {regex: __tmp_keep, action: labeldrop}

  - job_name: process
    static_configs: [{targets: ["ingest1:9256", "store1:9256", "depot1:9256"]}]
    metric_relabel_configs: &runtime_drops
      - {source_labels: [__name__], regex: go_.*|promhttp_.*|process_.*|mtail_.*|received_messages|namedprocess_namegroup_threads_wchan, action: drop}

  - job_name: nginx
    static_configs: [{targets: ["edge1:9113"]}]
    metric_relabel_configs: *runtime_drops

  - job_name: nginx-log
    static_configs: [{targets: ["edge1:3903"]}]
    metric_relabel_configs: *runtime_drops

  - job_name: mosquitto
    static_configs: [{targets: ["ingest1:9641"]}]
    metric_relabel_configs: *runtime_drops

  - job_name: collectd
    static_configs: [{targets: ["ingest1:9103"]}]
    metric_relabel_configs: *runtime_drops

  - job_name: postgres
    static_configs: [{targets: ["db1:9187"]}]
    metric_relabel_configs: *runtime_drops

  - job_name: blackbox-http
    metrics_path: /probe
    params: {module: [http_2xx]}
    static_configs: [{targets: ["http://graphs.cold.example/dashboard/find/?query=depot"]}]
    relabel_configs: &probe
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__param_target], target_label: instance}
      - {target_label: __address__, replacement: "edge1:9115"}

  - job_name: blackbox-readings
    metrics_path: /probe
    params: {module: [http_has_reading]}
    file_sd_configs: [{files: [/etc/prometheus/readings/*.yml], refresh_interval: 15s}]
    relabel_configs: *probe

  - job_name: blackbox-tcp
    metrics_path: /probe
    params: {module: [tcp_connect]}
    static_configs:
      - {targets: ["ingest1:1883"], labels: {service: mosquitto}}
      - {targets: ["ingest1:2003"], labels: {service: carbon-c-relay}}
      - {targets: ["db1:11211"], labels: {service: memcached}}
    relabel_configs: *probe
