global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [rules.yml]
alerting:
  alertmanagers:
    - static_configs: [{targets: ["127.0.0.1:9093"]}]
scrape_configs:
  - job_name: node
    static_configs: [{targets: ["www1:9100", "app1:9100", "db1:9100", "util1:9100"]}]
  - job_name: varnish
    static_configs: [{targets: ["www1:9131", "www1:3903"]}]
  - job_name: apache
    static_configs: [{targets: ["app1:9117"]}]
  - job_name: circulation
    static_configs: [{targets: ["app1:8100"]}]
  - job_name: mariadb
    static_configs: [{targets: ["db1:9104"]}]
  - job_name: postfix
    static_configs: [{targets: ["util1:9154"]}]
  - job_name: notices
    static_configs: [{targets: ["util1:8200"]}]
  - job_name: website
    metrics_path: /probe
    params: {module: [page]}
    static_configs: [{targets: ["http://www1/"]}]
    relabel_configs:
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__address__], target_label: instance}
      - {target_label: __address__, replacement: "www1:9115"}
  - job_name: ports
    metrics_path: /probe
    params: {module: [port]}
    static_configs:
      - {targets: ["app1:11211"], labels: {service: memcached}}
      - {targets: ["db1:389"], labels: {service: slapd}}
      - {targets: ["util1:53"], labels: {service: unbound}}
      - {targets: ["util1:11300"], labels: {service: beanstalkd}}
    relabel_configs:
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__address__], target_label: instance}
      - {target_label: __address__, replacement: "www1:9115"}
