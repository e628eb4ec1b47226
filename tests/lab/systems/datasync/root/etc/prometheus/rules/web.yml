groups:
  - name: caddy
    rules:
      - alert: CaddyHigh5xxRate
        expr: >
          sum by (job, instance) (rate(caddy_http_request_duration_seconds_count{code=~"5.."}[2m]))
          / sum by (job, instance) (rate(caddy_http_request_duration_seconds_count[2m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of the requests to {{ $labels.instance }} end with a server error"
      - alert: CaddyHigh4xxRate
        expr: >
          sum by (job, instance) (rate(caddy_http_request_duration_seconds_count{code=~"4.."}[2m]))
          / sum by (job, instance) (rate(caddy_http_request_duration_seconds_count[2m])) > 0.2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "More than 20% of the requests to {{ $labels.instance }} end with a client error"
      - alert: CaddyHandlerErrors
        expr: >
          sum by (job, instance) (rate(caddy_http_request_errors_total[2m]))
          / sum by (job, instance) (rate(caddy_http_requests_total[2m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Caddy on {{ $labels.instance }} cannot handle more than 5% of its requests"
      - alert: CaddyHighLatency
        expr: >
          histogram_quantile(0.95, sum by (job, instance, le) (rate(caddy_http_request_duration_seconds_bucket[2m])))
          > 2.5
        for: 45s
        labels: {severity: warning}
        annotations:
          summary: "The 95th percentile of the latency of {{ $labels.instance }} is above 2.5 seconds"

  - name: varnish
    rules:
      - alert: VarnishDown
        expr: varnish_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Varnish on {{ $labels.instance }} is down"
      - alert: VarnishBackendUnhealthy
        expr: varnish_backend_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Varnish considers the backend {{ $labels.backend }} unhealthy"
      - alert: VarnishDropsSessions
        expr: rate(varnish_main_sessions{type="dropped"}[2m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Varnish on {{ $labels.instance }} drops sessions"
