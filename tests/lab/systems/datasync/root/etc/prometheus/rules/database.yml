groups:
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
          > 0.8 * max by (job, instance) (pg_settings_max_connections)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "PostgreSQL on {{ $labels.instance }} uses more than 80% of its connections"
      - alert: PostgresqlDeadlocks
        expr: increase(pg_stat_database_deadlocks[2m]) > 5
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "PostgreSQL on {{ $labels.instance }} has deadlocks"
      - alert: PostgresqlReplicationLag
        expr: pg_replication_lag_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The standby {{ $labels.instance }} is more than 30 seconds behind"
