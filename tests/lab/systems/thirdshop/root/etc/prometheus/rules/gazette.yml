# Alerts that readers would notice are critical. The `for` durations are short, to fit a recording.
groups:
  - name: readers
    rules:
      - alert: SiteErrorRatio
        expr: sum by (job) (rate(caddy_http_request_duration_seconds_count{code=~"5.."}[1m])) / sum by (job) (rate(caddy_http_request_duration_seconds_count[1m])) > 0.05
        for: 20s
        labels: {severity: critical}
        annotations: {summary: 'Readers get an error for {{ $value | humanizePercentage }} of their requests'}
      - alert: SiteSlow
        expr: histogram_quantile(0.95, sum by (job, le) (rate(caddy_http_request_duration_seconds_bucket[1m]))) > 1
        for: 30s
        labels: {severity: critical}
        annotations: {summary: 'The 95th percentile at the edge is {{ $value | humanizeDuration }}'}
      - alert: CaddyUpstreamUnhealthy
        expr: caddy_reverse_proxy_upstreams_healthy == 0
        for: 45s
        labels: {severity: warning}
        annotations: {summary: 'Caddy has taken {{ $labels.upstream }} out of rotation'}
  - name: django
    rules:
      - alert: DjangoViewSlow
        expr: histogram_quantile(0.5, sum by (job, view, le) (rate(django_http_requests_latency_seconds_by_view_method_bucket{view!="prometheus-django-metrics"}[1m]))) > 0.2
        for: 30s
        labels: {severity: warning}
        annotations: {summary: 'Half of the requests for {{ $labels.view }} take over {{ $value | humanizeDuration }}'}
      - alert: DjangoCacheMissRatioHigh
        expr: sum by (job) (rate(django_cache_get_misses_total[1m])) / sum by (job) (rate(django_cache_get_total[1m])) > 0.5
        for: 30s
        labels: {severity: warning}
        annotations: {summary: '{{ $labels.job }} misses its cache for {{ $value | humanizePercentage }} of all lookups'}
  - name: jobs
    rules:
      - alert: RQQueueBacklog
        expr: rq_jobs{status=~"queued|JobStatus.QUEUED"} > 12  # The spelling depends on the version of RQ.
        for: 30s
        labels: {severity: warning}
        annotations: {summary: '{{ $value }} jobs wait in the queue {{ $labels.queue }}'}
  - name: stores
    rules:
      - alert: RedisDown
        expr: redis_up == 0
        for: 20s
        labels: {severity: critical}
        annotations: {summary: 'Redis on {{ $labels.instance }} does not answer'}
      - alert: RedisNearMaxmemory
        expr: redis_memory_used_bytes / redis_memory_max_bytes > 0.9
        for: 30s
        labels: {severity: warning}
        annotations: {summary: 'Redis uses {{ $value | humanizePercentage }} of maxmemory'}
      - alert: PostgresDown
        expr: pg_up == 0
        for: 20s
        labels: {severity: critical}
        annotations: {summary: 'PostgreSQL on {{ $labels.instance }} does not answer'}
      - alert: PostgresDeadlocks
        expr: increase(pg_stat_database_deadlocks[2m]) > 2
        labels: {severity: warning}
        annotations: {summary: 'Deadlocks in {{ $labels.datname }}'}
      - alert: PgBouncerDown
        expr: pgbouncer_up == 0
        for: 20s
        labels: {severity: critical}
        annotations: {summary: 'PgBouncer on {{ $labels.instance }} does not answer'}
      - alert: PgBouncerClientsWaiting
        expr: pgbouncer_pools_client_waiting_connections > 2
        for: 45s
        labels: {severity: warning}
        annotations: {summary: '{{ $value }} clients wait for a connection to {{ $labels.database }}'}
  - name: host
    rules:
      - alert: ScrapeTargetMissing
        expr: up == 0
        for: 45s
        labels: {severity: warning}
        annotations: {summary: '{{ $labels.job }} on {{ $labels.instance }} cannot be scraped'}
      - alert: ProcessNearFileLimit
        expr: namedprocess_namegroup_worst_fd_ratio > 0.8
        for: 20s
        labels: {severity: warning}
        annotations: {summary: '{{ $labels.groupname }} has {{ $value | humanizePercentage }} of its file descriptors open'}
      - alert: HostMemoryLow
        expr: node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes < 0.03
        for: 1m
        labels: {severity: warning}
        annotations: {summary: 'The host has {{ $value | humanizePercentage }} of its memory left'}
