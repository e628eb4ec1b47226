# Creates the tables and the event. The migrations take minutes, so their result is kept with the installation.
set -e
schema=/opt/lab/ticketshop/venv/schema.sql
export PGHOST=db1 PGUSER=pretix PGPASSWORD=lab-pretix PGDATABASE=pretix
if [ -e $schema ]; then
  psql -qX -v ON_ERROR_STOP=1 --single-transaction -f $schema
else
  runuser -u www-data -- python -m pretix migrate
  dump=$(mktemp $schema.XXXXXX)
  pg_dump >"$dump"
  mv "$dump" $schema
fi
runuser -u www-data -- python /srv/seed.py
