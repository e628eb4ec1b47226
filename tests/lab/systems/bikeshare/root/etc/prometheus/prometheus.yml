global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [rules.yml]
alerting:
  alertmanagers:
    - static_configs: [{targets: ["127.0.0.1:9093"]}]
scrape_configs:
  - job_name: node
    static_configs: [{targets: ["edge1:9100", "app1:9100", "db1:9100", "ops1:9100"]}]
  - job_name: haproxy
    static_configs: [{targets: ["edge1:8404"]}]
  - job_name: rental-api
    static_configs: [{targets: ["app1:8000"]}]
  - job_name: dockd
    static_configs: [{targets: ["app1:9301"]}]
  - job_name: redis
    static_configs: [{targets: ["app1:9121"]}]
  - job_name: postgres
    static_configs: [{targets: ["db1:9187"]}]
  - job_name: etcd
    static_configs: [{targets: ["ops1:2379"]}]
  - job_name: squid
    static_configs: [{targets: ["ops1:9302"]}]
  - job_name: billing
    static_configs: [{targets: ["ops1:9303"]}]
  - job_name: jobs
    file_sd_configs: [{files: [targets/*.yml], refresh_interval: 15s}]
  - job_name: site
    metrics_path: /probe
    params: {module: [http_2xx]}
    static_configs: [{targets: ["http://edge1/v1/stations"]}]
    relabel_configs:
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__param_target], target_label: instance}
      - {target_label: __address__, replacement: "ops1:9115"}
