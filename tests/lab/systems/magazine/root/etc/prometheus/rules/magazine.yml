groups:
  - name: site
    rules:
      - alert: HighErrorRate
        expr: >-
          sum by (job, route) (rate(nginx_http_response_count_total{status=~"5.."}[2m]))
          / sum by (job, route) (rate(nginx_http_response_count_total[2m])) > 0.15
        for: 45s
        labels: {severity: critical}
        annotations: {summary: "More than 15% of the requests for {{ $labels.route }} fail."}
      - alert: SlowResponses
        expr: >-
          histogram_quantile(0.9, sum by (job, le) (rate(nginx_http_response_time_seconds_bucket[2m]))) > 5
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "A tenth of the requests take more than 5 seconds."}
      - alert: UnusualTraffic
        expr: >-
          sum by (job) (rate(nginx_http_response_count_total[2m])) > 5
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The site receives more than 5 requests a second."}
      - alert: PhpWorkersBusy
        expr: >-
          phpfpm_active_processes >= 8
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "All PHP workers on {{ $labels.instance }} are busy."}
      - alert: ScheduledPostsLate
        expr: >-
          wordpress_scheduled_post_delay_seconds > 150
        for: 0m
        labels: {severity: warning}
        annotations: {summary: "A scheduled article has not been published on time."}
  - name: services
    rules:
      - alert: NginxDown
        expr: >-
          nginx_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "nginx on {{ $labels.instance }} is down."}
      - alert: VarnishDown
        expr: >-
          varnish_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Varnish on {{ $labels.instance }} is down."}
      - alert: ApacheDown
        expr: >-
          apache_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Apache on {{ $labels.instance }} is down."}
      - alert: MysqlDown
        expr: >-
          mysql_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "MariaDB on {{ $labels.instance }} is down."}
      - alert: MysqlManyConnections
        expr: >-
          mysql_global_status_threads_connected / mysql_global_variables_max_connections > 0.8
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "MariaDB on {{ $labels.instance }} uses more than 80% of its connections."}
      - alert: RedisDown
        expr: >-
          redis_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Redis on {{ $labels.instance }} is down."}
      - alert: RedisMemoryHigh
        expr: >-
          redis_memory_used_bytes / redis_memory_max_bytes > 0.9
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Redis on {{ $labels.instance }} uses more than 90% of its memory."}
  - name: infrastructure
    rules:
      - alert: TargetDown
        expr: >-
          up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Prometheus cannot scrape {{ $labels.instance }}."}
      - alert: ProbeFailed
        expr: >-
          probe_success == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The probe of {{ $labels.instance }} is failing."}
      - alert: CertificateExpiresSoon
        expr: >-
          probe_ssl_earliest_cert_expiry - time() < 14 * 86400
        for: 0m
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.instance }} expires within two weeks."}
      - alert: DiskAlmostFull
        expr: >-
          node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} has less than 10% free space."}
      - alert: CronJobNotSucceeding
        expr: >-
          time() - cron_job_last_success_timestamp_seconds > 1800
        for: 0m
        labels: {severity: warning}
        annotations: {summary: "The job {{ $labels.name }} has not succeeded for half an hour."}
