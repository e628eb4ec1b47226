#!/bin/sh
# Ends the database sessions of one role. Its open transactions are rolled back.
exec runuser -u postgres -- psql -X -v ON_ERROR_STOP=1 -v role="$1" bikeshare <<'SQL'
SELECT pid, state, pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = :'role';
SQL
