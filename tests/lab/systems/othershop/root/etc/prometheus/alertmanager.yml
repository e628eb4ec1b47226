route:
  receiver: on-call
  group_by: ['alertname', 'job']
  group_wait: 5s
  group_interval: 30s
  repeat_interval: 4h
receivers:
  - name: on-call
    webhook_configs:
      - url: http://127.0.0.1:9099/api/alerts/alertmanager
        send_resolved: true
