groups:
  - name: service
    rules:
      - alert: NoRecentReadings
        expr: >-
          probe_success{job="blackbox-readings"} == 0
        for: 45s
        labels: {severity: critical}
        annotations: {summary: "Graphite returns no recent temperature for {{ $labels.site }}."}
      - alert: DashboardsUnavailable
        expr: >-
          probe_success{job="blackbox-http"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The probe of {{ $labels.instance }} is failing."}
      - alert: HighErrorRate
        expr: >-
          sum by (job, instance) (rate(nginx_http_response_count_total{status=~"5.."}[2m])) / sum by (job, instance) (rate(nginx_http_response_count_total[2m])) > 0.1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "More than 10% of the requests fail."}
      - alert: SlowResponses
        expr: >-
          histogram_quantile(0.9, sum by (job, instance, le) (rate(nginx_http_response_time_seconds_bucket[2m]))) > 2
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "One request in ten takes more than 2 seconds."}
      - alert: CollectdQueueGrowing
        expr: >-
          collectd_collectd_queue_length > 1000
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "collectd cannot write values as fast as it receives them."}
