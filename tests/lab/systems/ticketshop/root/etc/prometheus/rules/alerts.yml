groups:
  - name: targets
    rules:
      - alert: TargetDown
        expr: up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.job }} at {{ $labels.instance }}"
      - alert: BlackboxProbeFailed
        expr: probe_success == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The probe of {{ $labels.instance }} fails"
      - alert: BlackboxSlowProbe
        expr: avg_over_time(probe_duration_seconds[1m]) > 4
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The probe of {{ $labels.instance }} takes more than 4 seconds"
      - alert: HostOutOfDiskSpace
        expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Less than 10% of {{ $labels.mountpoint }} on {{ $labels.instance }} is free"
  - name: shop
    rules:
      - alert: NginxDown
        expr: nginx_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "nginx on {{ $labels.instance }} is down"
      - alert: PretixHighErrorRate
        expr: >
          sum by (job, instance) (rate(pretix_view_duration_seconds_count{status_code=~"5.."}[2m]))
          / sum by (job, instance) (rate(pretix_view_duration_seconds_count[2m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of the requests to pretix fail"
      - alert: PretixSlowRequests
        expr: >
          sum by (job, instance) (rate(pretix_view_duration_seconds_sum[2m]))
          / sum by (job, instance) (rate(pretix_view_duration_seconds_count[2m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Requests to pretix take more than 3 seconds on average"
      - alert: PretixTasksFailing
        expr: sum by (job, instance, task_name) (increase(pretix_task_runs_total{status="error"}[2m])) > 2
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "The task {{ $labels.task_name }} keeps failing"
  - name: rabbitmq
    rules:
      - alert: RabbitmqMemoryHigh
        expr: rabbitmq_process_resident_memory_bytes / rabbitmq_resident_memory_limit_bytes > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "RabbitMQ on {{ $labels.instance }} uses more than 90% of its memory limit"
      - alert: RabbitmqFileDescriptorsUsage
        expr: rabbitmq_process_open_fds / rabbitmq_process_max_fds > 0.9
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "RabbitMQ on {{ $labels.instance }} uses more than 90% of its file descriptors"
      - alert: RabbitmqTooManyMessagesInQueue
        expr: rabbitmq_queue_messages > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Messages pile up in the queue {{ $labels.queue }}"
      - alert: RabbitmqNoQueueConsumer
        expr: rabbitmq_queue_consumers < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The queue {{ $labels.queue }} has no consumer"
  - name: redis
    rules:
      - alert: RedisDown
        expr: redis_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Redis on {{ $labels.instance }} is down"
      - alert: RedisOutOfConfiguredMaxmemory
        expr: redis_memory_used_bytes / redis_memory_max_bytes > 0.9
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Redis on {{ $labels.instance }} uses more than 90% of its memory limit"
      - alert: RedisRejectedConnections
        expr: increase(redis_rejected_connections_total[1m]) > 0
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "Redis on {{ $labels.instance }} rejects connections"
  - name: postgres
    rules:
      - alert: PostgresqlDown
        expr: pg_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "PostgreSQL on {{ $labels.instance }} is down"
      - alert: PostgresqlTooManyConnections
        expr: >
          sum by (job, instance) (pg_stat_activity_count)
          > 0.8 * min by (job, instance) (pg_settings_max_connections)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "PostgreSQL on {{ $labels.instance }} uses more than 80% of its connections"
      - alert: PostgresqlDeadLocks
        expr: increase(pg_stat_database_deadlocks[1m]) > 5
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "PostgreSQL on {{ $labels.instance }} has deadlocks"
