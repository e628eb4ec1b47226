# Statistics for each table, under the names of the columns of PostgreSQL's view.
pg_stat_user_tables:
  query: |
    select current_database() datname, schemaname, relname, seq_scan, seq_tup_read, coalesce(idx_scan, 0) idx_scan,
      coalesce(idx_tup_fetch, 0) idx_tup_fetch, n_tup_ins, n_live_tup, n_dead_tup from pg_stat_user_tables
  metrics:
    - datname: {usage: LABEL, description: Database}
    - schemaname: {usage: LABEL, description: Schema}
    - relname: {usage: LABEL, description: Table}
    - seq_scan: {usage: COUNTER, description: Sequential scans of the table}
    - seq_tup_read: {usage: COUNTER, description: Rows that sequential scans have read}
    - idx_scan: {usage: COUNTER, description: Index scans of the table}
    - idx_tup_fetch: {usage: COUNTER, description: Rows that index scans have read}
    - n_tup_ins: {usage: COUNTER, description: Inserted rows}
    - n_live_tup: {usage: GAUGE, description: Live rows (an estimate)}
    - n_dead_tup: {usage: GAUGE, description: Dead rows (an estimate)}
