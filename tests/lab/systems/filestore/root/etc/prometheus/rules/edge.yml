groups:
  - name: traefik
    rules:
      - alert: TraefikServiceHigh5xxRate
        expr: >
          sum by (job, service) (rate(traefik_service_requests_total{code=~"5.."}[2m]))
          / sum by (job, service) (rate(traefik_service_requests_total[2m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of the requests to {{ $labels.service }} end with a server error"
      - alert: TraefikServiceHigh4xxRate
        expr: >
          sum by (job, service) (rate(traefik_service_requests_total{code=~"4.."}[3m]))
          / sum by (job, service) (rate(traefik_service_requests_total[3m])) > 0.25
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "More than 25% of the requests to {{ $labels.service }} end with a client error"
      - alert: TraefikServiceSlow
        expr: >
          histogram_quantile(0.9, sum by (job, service, le) (rate(traefik_service_request_duration_seconds_bucket[2m])))
          > 3
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "The 90th percentile of the latency of {{ $labels.service }} is above 3 seconds"

  - name: nginx
    rules:
      - alert: NginxDown
        expr: nginx_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "nginx on {{ $labels.instance }} is down"
      - alert: NginxDropsConnections
        expr: rate(nginx_connections_accepted[2m]) - rate(nginx_connections_handled[2m]) > 0.1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "nginx on {{ $labels.instance }} does not handle all connections that it accepts"
