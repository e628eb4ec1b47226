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
    static_configs: [{targets: ["edge1:9100", "web1:9100", "db1:9100"]}]

  - job_name: nginx
    static_configs: [{targets: ["edge1:9113", "edge1:3903"]}]
    metric_relabel_configs:
      - &runtime {source_labels: [__name__], regex: go_.*|promhttp_.*|process_.*|mtail_.*, action: drop}

  - job_name: varnish
    static_configs: [{targets: ["edge1:9131"]}]
    metric_relabel_configs:
      - *runtime
      - {source_labels: [__name__], regex: varnish_(lck|lock|mempool)_.*, action: drop}

  - job_name: apache
    static_configs: [{targets: ["web1:9117"]}]
    metric_relabel_configs: [*runtime]

  - job_name: php-fpm
    metrics_path: /fpm-status
    params: {openmetrics: [""]}
    static_configs: [{targets: ["web1:8081"]}]

  - job_name: mysql
    static_configs: [{targets: ["db1:9104"]}]
    metric_relabel_configs:
      - *runtime
      - source_labels: [__name__]
        regex: mysql_global_(status|variables)_(wsrep|performance_schema|aria|ssl|slave|rpl|binlog|feature|optimizer).*
        action: drop

  - job_name: redis
    static_configs: [{targets: ["db1:9121"]}]
    metric_relabel_configs: [*runtime]

  - job_name: blackbox-http
    metrics_path: /probe
    params: {module: [front_page]}
    static_configs: [{targets: ["https://www.magazine.example/"]}]
    relabel_configs: &probe
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__param_target], target_label: instance}
      - {target_label: __address__, replacement: "edge1:9115"}

  - job_name: blackbox-tcp
    metrics_path: /probe
    params: {module: [tcp_connect]}
    static_configs: [{targets: ["db1:9306"], labels: {service: sphinx}}]
    relabel_configs: *probe
