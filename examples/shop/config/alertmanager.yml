route:
  receiver: incident-commander
  group_by: [alertname, job]
  group_wait: 1s
  group_interval: 5s

receivers:
  - name: incident-commander
    webhook_configs:
      - url: http://127.0.0.1:8000/api/alerts/alertmanager
        send_resolved: true
        http_config:
          authorization:
            credentials: ALERT-SECRET
