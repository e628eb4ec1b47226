pg_replication:
  master: true
  query: >
    SELECT pg_is_in_recovery()::int AS is_replica,
      CASE WHEN NOT pg_is_in_recovery() OR pg_last_wal_receive_lsn() <= pg_last_wal_replay_lsn() THEN 0
      ELSE extract(epoch FROM now() - pg_last_xact_replay_timestamp()) END::float AS lag_seconds
  metrics:
    - is_replica: {usage: GAUGE, description: Whether the server is a standby}
    - lag_seconds: {usage: GAUGE, description: Replication lag behind the primary in seconds}
