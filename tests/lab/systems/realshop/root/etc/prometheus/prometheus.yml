global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: ['/etc/prometheus/rules/*.yml']
alerting:
  alertmanagers:
    - static_configs:
        - targets: ['127.0.0.1:9093']
scrape_configs:
  - job_name: prometheus
    static_configs: [{targets: ['127.0.0.1:9090']}]
  - job_name: node
    static_configs: [{targets: ['127.0.0.1:9100']}]
  - job_name: postgres
    static_configs: [{targets: ['127.0.0.1:9187']}]
  - job_name: redis
    static_configs: [{targets: ['127.0.0.1:9121']}]
  - job_name: haproxy
    static_configs: [{targets: ['127.0.0.1:8405']}]
  - job_name: shop-api
    static_configs: [{targets: ['127.0.0.1:8001']}]
  - job_name: orders
    static_configs: [{targets: ['127.0.0.1:8002']}]
  - job_name: catalog
    static_configs: [{targets: ['127.0.0.1:8003']}]
  - job_name: payments
    static_configs: [{targets: ['127.0.0.1:8004']}]
