# The usual alerts for these programs. The `for` durations are short, to fit a recording.
groups:
  - name: prometheus
    rules:
      - alert: PrometheusTargetMissing
        expr: up == 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: 'A scrape target is missing (instance {{ $labels.instance }})'
          description: "Prometheus cannot scrape this target.\n  VALUE = {{ $value }}\n  LABELS = {{ $labels }}"
  - name: postgres
    rules:
      - alert: PostgresqlDown
        expr: pg_up == 0
        for: 0m
        labels: {severity: critical}
        annotations: {summary: 'PostgreSQL is down (instance {{ $labels.instance }})'}
      - alert: PostgresqlTooManyConnections
        expr: sum by (instance, job, server) (pg_stat_activity_count) > min by (instance, job, server) (pg_settings_max_connections * 0.8)
        for: 2m
        labels: {severity: warning}
        annotations: {summary: 'PostgreSQL is near its connection limit (instance {{ $labels.instance }})'}
  - name: redis
    rules:
      - alert: RedisDown
        expr: redis_up == 0
        for: 0m
        labels: {severity: critical}
        annotations: {summary: 'Redis is down (instance {{ $labels.instance }})'}
  - name: haproxy
    rules:
      - alert: HaproxyHighHttp5xxErrorRateBackend
        expr: ((sum by (proxy) (rate(haproxy_server_http_responses_total{code="5xx"}[1m])) / sum by (proxy) (rate(haproxy_server_http_responses_total[1m]))) * 100) > 5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'A backend of HAProxy returns many 5xx errors (instance {{ $labels.instance }})'
          description: "More than 5% of the responses are 5xx errors on backend {{ $labels.proxy }}\n  VALUE = {{ $value }}"
  - name: host
    rules:
      - alert: HostOutOfMemory
        expr: node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes * 100 < 10
        for: 2m
        labels: {severity: warning}
        annotations: {summary: 'The host is low on memory (instance {{ $labels.instance }})'}
  - name: services
    rules:
      - alert: HighErrorRate
        expr: sum by (job) (rate(http_requests_total{status=~"5.."}[1m])) / sum by (job) (rate(http_requests_total[1m])) > 0.05
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'High error rate on {{ $labels.job }}'
          description: '{{ $value | humanizePercentage }} of requests fail'
      - alert: HighErrorRate
        expr: sum by (job) (rate(starlette_requests_total{status_code=~"5.."}[1m])) / sum by (job) (rate(starlette_requests_total[1m])) > 0.05
        for: 1m
        labels: {severity: critical}
        annotations: {summary: 'High error rate on {{ $labels.job }}'}
      - alert: HighRequestLatency
        expr: histogram_quantile(0.95, sum by (job, le) (rate(http_request_duration_seconds_bucket[1m]))) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations: {summary: 'p95 latency of {{ $labels.job }} is {{ $value | humanizeDuration }}'}
      - alert: HighRequestLatency
        expr: histogram_quantile(0.95, sum by (job, le) (rate(starlette_request_duration_seconds_bucket[1m]))) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations: {summary: 'p95 latency of {{ $labels.job }} is {{ $value | humanizeDuration }}'}
      - alert: ProcessHighMemory
        expr: process_resident_memory_bytes{job=~"shop-api|orders|catalog|payments"} > 350e6
        for: 1m
        labels: {severity: warning}
        annotations: {summary: '{{ $labels.job }} uses {{ $value | humanize1024 }}B of memory'}
      - alert: ProcessHighCpu
        expr: rate(process_cpu_seconds_total{job=~"shop-api|orders|catalog|payments"}[1m]) > 0.05
        for: 1m
        labels: {severity: warning}
        annotations: {summary: '{{ $labels.job }} uses {{ $value | humanize }} cores'}
