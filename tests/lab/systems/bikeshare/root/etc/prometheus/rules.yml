groups:
  - name: riders
    rules:
      - alert: SiteUnreachable
        expr: avg_over_time(probe_success[1m]) < 0.6
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "The list of stations does not load from outside."}
      - alert: RequestsFail
        expr: >
          sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total{code="5xx"}[1m]))
          / sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total[1m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "More than 5% of the requests to {{ $labels.proxy }} fail."}
      - alert: RequestsRejected
        expr: >
          sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total{code="4xx"}[1m]))
          / sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total[1m])) > 0.3
        for: 30s
        labels: {severity: warning}
        annotations: {summary: "More than 30% of the requests to {{ $labels.proxy }} end with a 4xx status."}
      - alert: AvailabilityOutOfDate
        expr: rental_stations_out_of_date / rental_stations > 0.5
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "Riders see old numbers of bikes for more than half of the stations."}
  - name: money
    rules:
      - alert: ChargesFail
        expr: >
          sum by (job, instance) (rate(billing_charges_total{result="failed"}[1m]))
          / sum by (job, instance) (rate(billing_charges_total[1m])) > 0.5
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "Most charges for rides fail."}
      - alert: BillingStalled
        expr: time() - billing_last_batch_timestamp_seconds > 90
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "No batch of charges has finished for 90 seconds."}
  - name: infrastructure
    rules:
      - alert: TargetDown
        expr: up == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot be scraped."}
      - alert: PostgresDown
        expr: pg_up == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "PostgreSQL is down."}
      - alert: RedisDown
        expr: redis_up == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Redis is down."}
      - alert: DiskAlmostFull
        expr: node_filesystem_avail_bytes{instance="db1:9100"} / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.mountpoint }} is more than 90% full."}
