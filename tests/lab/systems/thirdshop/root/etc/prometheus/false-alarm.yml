# The mistake: the number of connections should have been divided by pg_settings_max_connections.
groups:
  - name: capacity
    rules:
      - alert: PostgresConnectionsNearLimit
        expr: sum by (job, instance) (pg_stat_database_numbackends) > 0.8
        for: 30s
        labels: {severity: critical}
        annotations: {summary: 'PostgreSQL on {{ $labels.instance }} is about to run out of connections'}
