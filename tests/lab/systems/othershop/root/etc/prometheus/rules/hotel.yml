# The usual alerts for these programs. The `for` durations are short, to fit a recording.
groups:
  - name: general.rules
    rules:
      - alert: TargetDown
        expr: 100 * (count by (job) (up == 0) / count by (job) (up)) > 10
        for: 30s
        labels: {severity: warning}
        annotations: {description: 'Prometheus cannot scrape {{ $value | humanize }}% of the targets of {{ $labels.job }}.'}
  - name: express
    rules:
      - alert: HighHttpErrorRate
        expr: sum by (job) (rate(http_request_duration_seconds_count{status_code=~"5.."}[1m])) / sum by (job) (rate(http_request_duration_seconds_count[1m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations: {summary: '{{ $labels.job }} answers {{ $value | humanizePercentage }} with 5xx'}
      - alert: HighHttpErrorRate
        expr: sum by (job) (rate(http_request_duration_seconds_count{code=~"5.."}[1m])) / sum by (job) (rate(http_request_duration_seconds_count[1m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations: {summary: '{{ $labels.job }} answers {{ $value | humanizePercentage }} with 5xx'}
      - alert: SlowResponses
        expr: histogram_quantile(0.9, sum by (job, le) (rate(http_request_duration_seconds_bucket[1m]))) > 1
        for: 30s
        labels: {severity: warning}
        annotations: {summary: 'A tenth of the requests to {{ $labels.job }} take over {{ $value | humanizeDuration }}'}
  - name: flask
    rules:
      - alert: FlaskErrors
        expr: sum by (job) (rate(flask_http_request_duration_seconds_count{status=~"5.."}[1m])) > 0.06
        for: 30s
        labels: {severity: critical}
        annotations: {summary: '{{ $labels.job }} fails {{ $value | humanize }} times a second'}
      - alert: FlaskSlowRequests
        expr: sum by (job) (rate(flask_http_request_duration_seconds_sum{status="200"}[1m])) / sum by (job) (rate(flask_http_request_duration_seconds_count{status="200"}[1m])) > 0.6
        for: 30s
        labels: {severity: warning}
        annotations: {summary: 'Requests to {{ $labels.job }} take {{ $value | humanizeDuration }} on average'}
  - name: rabbitmq
    rules:
      - alert: RabbitmqTooManyMessagesInQueue
        expr: rabbitmq_queue_messages_ready > 30
        for: 30s
        labels: {severity: warning}
        annotations: {summary: 'Many messages are waiting in RabbitMQ (instance {{ $labels.instance }})'}
      - alert: RabbitmqFreeDiskSpaceLow
        expr: rabbitmq_disk_space_available_bytes < rabbitmq_disk_space_available_limit_bytes * 1.2
        for: 0m
        labels: {severity: critical}
        annotations: {summary: 'RabbitMQ has {{ $value | humanize1024 }}B of disk space left'}
  - name: mysql
    rules:
      - alert: MySQLDown
        expr: mysql_up == 0
        for: 0m
        labels: {severity: critical}
        annotations: {summary: 'MySQL is down on {{ $labels.instance }}'}
      - alert: MySQLRowLockWaits
        expr: mysql_global_status_innodb_row_lock_current_waits > 2
        for: 30s
        labels: {severity: warning}
        annotations: {summary: '{{ $value }} transactions wait for row locks on {{ $labels.instance }}'}
  - name: blackbox
    rules:
      - alert: BlackboxSslCertificateWillExpireSoon
        expr: 3 <= round((last_over_time(probe_ssl_earliest_cert_expiry[10m]) - time()) / 86400, 0.1) < 20
        for: 0m
        labels: {severity: warning}
        annotations: {summary: 'The TLS certificate expires in {{ $value }} days (instance {{ $labels.instance }})'}
