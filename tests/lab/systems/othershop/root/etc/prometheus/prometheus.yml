global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: ['/etc/prometheus/rules/*.yml']
alerting:
  alertmanagers:
    - static_configs:
        - targets: ['127.0.0.1:9093']
scrape_configs:
  - job_name: node
    static_configs: [{targets: ['127.0.0.1:9100']}]
  - job_name: nginx
    static_configs: [{targets: ['127.0.0.1:9113']}]
  - job_name: mysql
    static_configs: [{targets: ['127.0.0.1:9104']}]
  - job_name: rabbitmq
    static_configs: [{targets: ['127.0.0.1:15692']}]
  - job_name: booking
    static_configs: [{targets: ['127.0.0.1:3001', '127.0.0.1:3002']}]
  - job_name: rooms
    static_configs: [{targets: ['127.0.0.1:5000']}]
  - job_name: tariffs
    static_configs: [{targets: ['127.0.0.1:3010']}]
  - job_name: mailer
    static_configs: [{targets: ['127.0.0.1:8020']}]
  - job_name: blackbox
    metrics_path: /probe
    params: {module: [http_2xx]}
    static_configs:
      - targets: ['https://127.0.0.1:8443/health']
        labels: {service: nginx}
    relabel_configs:
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__param_target], target_label: instance}
      - {target_label: __address__, replacement: '127.0.0.1:9115'}
