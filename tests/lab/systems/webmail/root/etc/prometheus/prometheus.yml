global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [/etc/prometheus/rules/*.yml]

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]

scrape_configs:
  - job_name: node
    static_configs:
      - targets: ["web01:9100", "mx01:9100", "store01:9100", "db01:9100"]
    metric_relabel_configs: &without_runtime
      - {source_labels: [__name__], regex: "go_.*|promhttp_.*", action: drop}

  - job_name: apache
    static_configs:
      - targets: ["web01:9117"]
    metric_relabel_configs: *without_runtime

  - job_name: php-fpm
    metrics_path: /fpm-status
    params: {openmetrics: [""]}
    static_configs:
      - targets: ["web01:8080"]

  - job_name: postfix-exporter
    static_configs:
      - targets: ["mx01:9154"]
    metric_relabel_configs: *without_runtime

  - job_name: dovecot
    static_configs:
      - targets: ["store01:9900"]

  - job_name: mysqld_exporter
    static_configs:
      - targets: ["db01:9104"]
    metric_relabel_configs: *without_runtime

  - job_name: bind
    static_configs:
      - targets: ["db01:9119"]
    metric_relabel_configs: *without_runtime

  - job_name: blackbox_http
    metrics_path: /probe
    params: {module: [http_2xx]}
    static_configs:
      - targets: ["https://webmail.corp.example/"]
    relabel_configs: &through_blackbox
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__param_target], target_label: instance}
      - {target_label: __address__, replacement: "127.0.0.1:9115"}

  - job_name: blackbox_tls
    metrics_path: /probe
    params: {module: [tls_expiry]}
    static_configs:
      - targets: ["webmail.corp.example:443"]
    relabel_configs: *through_blackbox

  - job_name: blackbox_smtp
    metrics_path: /probe
    params: {module: [smtp_recipient]}
    static_configs:
      - targets: ["smtp.corp.example:25"]
    relabel_configs: *through_blackbox

  - job_name: blackbox_imap
    metrics_path: /probe
    params: {module: [imap_login]}
    static_configs:
      - targets: ["imap.corp.example:143"]
    relabel_configs: *through_blackbox

  - job_name: blackbox_dns
    metrics_path: /probe
    params: {module: [dns_soa]}
    static_configs:
      - targets: ["ns1.corp.example:53"]
    relabel_configs: *through_blackbox
