"""The settings that all parts of the news site share."""

import os

PORTS = {"pgbouncer": 6432, "redis": 6379, "memcached": 11211, "paywall": 8010, "moderator": 8020, "blog": 8030}
RELEASE = os.environ.get("RELEASE")
DATABASE = f"host=127.0.0.1 port={PORTS['pgbouncer']} user=news dbname=news sslmode=disable"
LOG_FORMAT = "%(asctime)s %(levelname)s %(name)s: %(message)s"
