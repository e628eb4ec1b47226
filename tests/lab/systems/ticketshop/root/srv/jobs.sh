# Jobs that the team runs beside the shop. The argument is the name of a job.
case $1 in
backfill)
  {
    echo "begin; alter table pretixbase_order add column campaign text;"
    sleep infinity
  } | PGPASSWORD=lab-pretix psql -X -h db1 -U pretix pretix
  ;;
reports)
  while sleep 1; do
    PGPASSWORD=lab-reports psql -X -h db1 -U reports pretix \
      -c "select status, sum(total) from pretixbase_order group by status" -c '\! sleep infinity' &
  done
  ;;
clicks)
  while sleep 1; do
    redis-cli -h queue1 eval "for i = 1, 1000 do redis.call('rpush', KEYS[1], string.rep('x', 1000)) end" \
      1 analytics:clicks
  done
  ;;
esac
