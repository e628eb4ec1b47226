groups:
  - name: readers
    rules:
      - alert: SiteErrors
        expr: >
          sum by (job, instance, section) (rate(http_requests_total{job="varnish", code=~"5.."}[1m]))
          / sum by (job, instance, section) (rate(http_requests_total{job="varnish"}[1m])) > 0.15
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "More than 15% of the requests for the {{ $labels.section }} fail."}
      - alert: SiteSlow
        expr: >
          histogram_quantile(0.5, sum by (job, instance, section, le)
          (rate(http_request_duration_seconds_bucket{job="varnish"}[1m]))) > 2
        for: 45s
        labels: {severity: warning}
        annotations: {summary: "Half of the requests for the {{ $labels.section }} take more than two seconds."}
      - alert: HomePageDown
        expr: probe_success{job="website"} == 0
        for: 45s
        labels: {severity: critical}
        annotations: {summary: "The home page does not load."}
      - alert: NoticesDelayed
        expr: notices_ready_jobs > 100
        for: 30s
        labels: {severity: warning}
        annotations: {summary: "More than 100 notices are waiting."}
      - alert: MailQueueLong
        expr: sum by (job, instance) (postfix_showq_message_size_bytes_count) > 60
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "More than 60 e-mails have not left."}
  - name: servers
    rules:
      - alert: TargetDown
        expr: up == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot be scraped."}
      - alert: PortClosed
        expr: probe_success{job="ports"} == 0
        for: 45s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.service }} accepts no connections."}
      - alert: DatabaseDown
        expr: mysql_up == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "MariaDB is down."}
      - alert: DiskAlmostFull
        expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.mountpoint }} is more than 90% full."}
