# The mistake: the threshold should have been 0.5 seconds.
groups:
  - name: new
    rules:
      - alert: OrdersLatencyHigh
        expr: histogram_quantile(0.95, sum by (job, le) (rate(http_request_duration_seconds_bucket{job="orders"}[1m]))) > 0.005
        for: 30s
        labels: {severity: critical}
        annotations: {summary: 'Latency of {{ $labels.job }} is too high'}
