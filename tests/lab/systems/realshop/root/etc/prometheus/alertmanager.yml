route:
  receiver: incident-commander
  group_by: ['alertname']
  group_wait: 10s
  group_interval: 30s
  repeat_interval: 4h
receivers:
  - name: incident-commander
    webhook_configs:
      - url: http://127.0.0.1:9099/api/alerts/alertmanager
        send_resolved: true
