# Runs one scheduled job unless it is still running, and leaves its result for the node exporter. Usage: run.sh JOB
job=$1
exec >>"/var/log/jobs/$job.log" 2>&1
cd /var/lib/jobs || exit

say() { echo "$(date -Iseconds) $job: $*"; }
publish() { cat >"$1.new" && mv "$1.new" "$1.prom"; }

wp-cron() {
  curl -fsS -m 50 -o /dev/null -H 'Host: www.magazine.example' http://web1:8080/wp-cron.php
}

search-index() {
  setpriv --reuid sphinxsearch indexer --config /etc/sphinxsearch/sphinx.conf --all --rotate --quiet
}

site-metrics() {
  local row
  row=$(MYSQL_PWD=example-jobs mariadb -h db1 -u jobs -N wordpress -e "SELECT COUNT(*),
    GREATEST(0, COALESCE(TIMESTAMPDIFF(SECOND, MIN(post_date_gmt), UTC_TIMESTAMP()), 0))
    FROM wp_posts WHERE post_status = 'future'") || return
  printf 'wordpress_scheduled_posts %s\nwordpress_scheduled_post_delay_seconds %s\n' $row | publish wordpress
}

if ! mkdir "$job.lock" 2>/dev/null; then
  say "$PWD/$job.lock exists, skipping this run"
  exit
fi
trap 'rmdir "$job.lock"' EXIT
sleep $((RANDOM % 15))
if "$job"; then
  say "finished"
  echo "cron_job_last_success_timestamp_seconds{name=\"$job\"} $(date +%s)" | publish "$job"
else
  say "failed with status $?"
fi
