process_names:
  - {name: caddy, comm: [caddy]}
  - {name: web, cmdline: ['gunicorn --bind']}
  - {name: paywall, cmdline: ['news/paywall\.py$']}
  - {name: moderator, cmdline: ['news/moderator\.py$']}
  - {name: memcached, comm: [memcached]}
  - {name: redis, comm: [redis-server]}
  - {name: pgbouncer, comm: [pgbouncer]}
  - {name: postgres, comm: [postgres], cmdline: ['-D /srv/postgres ']}
