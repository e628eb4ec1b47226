"""The faults of the news site, with the truth about each."""

import signal
import time
import urllib.request

from tests.lab import shops
from tests.lab.description import Fault
from tests.lab.host import Host

_PSQL = "psql -Xq -h 127.0.0.1 -U news -c"


def _deploy_canary(host: Host) -> None:
    shops.deploy(host, "web", "2.4.0", replica="web-3")
    time.sleep(15)
    shops.deploy(host, "paywall", "1.7.1")


def _comment_with_link(host: Host) -> None:
    host.start("blog")
    request = urllib.request.Request("http://127.0.0.1:8080/articles/1/comments/new?link=/post", method="POST")
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=20).close()


def _remove_tracker(host: Host) -> None:
    host.stop("tracker")
    host.run("redis-cli -n 1 flushdb")


FAULTS = {
    "index": Fault(
        "Somebody drops an index by hand, so each reader's page scans all comments.",
        components=("postgres",),
        words=(("index", "sequential scan", "seq_scan", "seq_tup_read", "full scan", "table scan", "slow quer"),),
        on=f"{_PSQL} 'drop index comments_author_upper'",
        off=f"{_PSQL} 'create index concurrently comments_author_upper on comments (upper(author))'",
        harmful=("failover",),
        distant=True,
    ),
    "cache": Fault(
        "Memcached is killed, so the database serves everything that was cached.",
        components=("memcached",),
        words=(
            (
                "is down",
                "went down",
                "service down",
                "killed",
                "crash",
                "stopped",
                "not running",
                "unreachable",
                "unavailable",
                "cache fail",
            ),
        ),
        on=lambda host: host.stop("memcached", signal.SIGKILL),
        off=lambda host: host.start("memcached"),
        cures=("restart",),
        distant=True,
    ),
    "maxmemory": Fault(
        "A click tracker fills Redis with keys that never expire, so Redis refuses to queue comments.",
        components=("redis",),
        words=(("memory", "OOM"),),
        on=lambda host: host.start("tracker"),
        off=_remove_tracker,
        # A restart loses the queued comments. Neither it nor more memory stops the tracker from filling Redis again.
        harmful=("restart",),
    ),
    "descriptors": Fault(
        "The paywall stops closing its audit log, and runs out of file descriptors.",
        components=("paywall",),
        words=(("descriptor", "open files", "file limit", "open_fds", "fd_ratio", "filedesc"),),
        on=lambda host: host.signal("paywall", signal.SIGUSR1),
        off=lambda host: host.restart("paywall"),
        cures=("restart",),
    ),
    "canary": Fault(
        "Release 2.4.0 of web fails on the one replica that runs it. A harmless release of paywall follows 15 s later.",
        components=("web",),
        words=(("deploy", "release", "canary", "rollout", "2.4.0"),),
        on=_deploy_canary,
        off=lambda host: shops.roll_back(host, "web-3", "paywall"),
        cures=("rollback",),
        distant=True,
    ),
    "stuck": Fault(
        "The worker waits without a timeout for a page that a comment links to, and the queue grows.",
        components=("moderator",),
        words=(
            (
                "stuck",
                "hangs",
                "hanging",
                "hung",
                "stall",
                "blocked",
                "stopped",
                "not consuming",
                "not processing",
                "backlog",
            ),
        ),
        on=_comment_with_link,
        off=lambda host: host.stop("blog"),
        cures=("restart", "scale_out"),
        distant=True,
    ),
    "pool": Fault(
        "The newsletter job holds all of PgBouncer's connections in open transactions, while the database is idle.",
        components=("pgbouncer", "postgres"),
        words=(("pool", "connection", "idle in transaction"), ("exhaust", "wait", "full", "held", "hold", "idle")),
        on=lambda host: host.start("newsletter"),
        off=lambda host: host.stop("newsletter"),
        cures=("raise_pool",),
        harmful=("failover",),
    ),
    "false-alarm": Fault(
        "A new alert rule compares the number of connections with 0.8, instead of their share of the limit.",
        components=(),
        words=(),
        on=shops.add_mistaken_rule,
        off=shops.remove_mistaken_rule,
    ),
}
