route:
  receiver: newsroom-ops
  group_by: ['alertname', 'severity']
  group_wait: 10s
  group_interval: 30s
  repeat_interval: 3h
receivers:
  - name: newsroom-ops
    webhook_configs:
      - url: http://127.0.0.1:9099/api/alerts/alertmanager
        send_resolved: true
