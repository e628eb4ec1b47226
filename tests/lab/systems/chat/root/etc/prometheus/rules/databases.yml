groups:
  - name: databases
    rules:
      - alert: PostgresDown
        expr: >-
          pg_up == 0
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "PostgreSQL on {{ $labels.instance }} is down."}
      - alert: PostgresTooManyConnections
        expr: >-
          sum by (job, instance) (pg_stat_activity_count) > 0.8 * max by (job, instance) (pg_settings_max_connections)
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "PostgreSQL on {{ $labels.instance }} uses more than 80% of its connections."}
      - alert: PostgresDeadlocks
        expr: >-
          increase(pg_stat_database_deadlocks[1m]) > 5
        for: 0m
        labels: {severity: warning}
        annotations: {summary: "Database {{ $labels.datname }} has deadlocks."}
      - alert: RedisDown
        expr: >-
          redis_up == 0
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "Redis on {{ $labels.instance }} is down."}
      - alert: RedisRejectedConnections
        expr: >-
          increase(redis_rejected_connections_total[1m]) > 0
        for: 0m
        labels: {severity: warning}
        annotations: {summary: "Redis on {{ $labels.instance }} is rejecting connections."}
