global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: ['/etc/prometheus/rules/*.yml']
alerting:
  alertmanagers:
    - static_configs:
        - targets: ['127.0.0.1:9093']
scrape_configs:
  - job_name: caddy
    static_configs: [{targets: ['127.0.0.1:2019']}]
  - job_name: web
    static_configs: [{targets: ['127.0.0.1:8001', '127.0.0.1:8002', '127.0.0.1:8003']}]
  - job_name: paywall
    static_configs: [{targets: ['127.0.0.1:8010']}]
  - job_name: moderator
    static_configs: [{targets: ['127.0.0.1:8020']}]
  - job_name: rq
    static_configs: [{targets: ['127.0.0.1:9726']}]
  - job_name: redis
    static_configs: [{targets: ['127.0.0.1:9121']}]
  - job_name: pgbouncer
    static_configs: [{targets: ['127.0.0.1:9127']}]
  - job_name: postgres
    static_configs: [{targets: ['127.0.0.1:9187']}]
  - job_name: process
    static_configs: [{targets: ['127.0.0.1:9256']}]
  - job_name: node
    static_configs: [{targets: ['127.0.0.1:9100']}]
