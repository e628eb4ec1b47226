"""The faults and false alarms of the magazine, with the truth about each."""

import signal

from tests.lab.description import Fault, Step
from tests.lab.host import Host

_LOCK = "/var/lib/jobs/wp-cron.lock"
_OWN_LIMIT = "limit_req_zone $binary_remote_addr zone=readers:1m rate=10r/s;\nlimit_req zone=readers burst=40 nodelay;"
_SHARED_LIMIT = "limit_req_zone $server_name zone=site:1m rate=60r/m;\nlimit_req zone=site burst=5 nodelay;"


def _edit_and_run(path: str, old: str, new: str, command: str) -> Step:
    def step(host: Host) -> None:
        host.edit(path, old, new)
        host.run(command)

    return step


def _set_probe_path(old: str, new: str) -> Step:
    return _edit_and_run(
        "/etc/varnish/default.vcl",
        f'"{old}"',
        f'"{new}"',
        "/usr/share/varnish/varnishreload >>/var/log/varnish/varnishd.log 2>&1",
    )


def _set_limit(old: str, new: str) -> Step:
    return _edit_and_run("/etc/nginx/limits.conf", old, new, "nginx -s reload")


def _set_probe_text(old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.edit("/etc/prometheus/blackbox.yml", old, new)
        host.signal("blackbox-exporter", signal.SIGHUP)

    return step


def _phrases(text: str) -> tuple[str, ...]:
    """Split a comma-separated list of alternative phrases."""
    return tuple(text.split(", "))


FAULTS = {
    "health-check-path": Fault(
        what="A new VCL probes a path that does not exist, so Varnish considers its healthy backend sick.",
        components=("varnish",),
        words=(
            _phrases(
                "health check, health-check, healthcheck, health probe, backend probe, backend's probe, probe path,"
                " probe url, varnish's probe, varnish probe, /healthz, sick, backend_unhealthy, backend unhealthy,"
                " backend as unhealthy, backend_happy, backend_up, vcl"
            ),
        ),
        on=_set_probe_path("/ping.txt", "/healthz"),
        off=_set_probe_path("/healthz", "/ping.txt"),
        cures=("rollback", "restore_file"),
        harmful=("block_sources", "rate_limit"),
        distant=True,
    ),
    "plugin-release": Fault(
        what="A release of the site's plugin calls a function that this PHP version lacks, so articles fail.",
        components=("wordpress",),
        words=(
            _phrases(
                "undefined function, missing function, create_function, fatal error, php fatal, uncaught error,"
                " reading-time, 1.8.0, new release, bad release, a release, the release, deploy, plugin update,"
                " new plugin, new version"
            ),
        ),
        on="bash /srv/deploy.sh 1.8.0",
        off="bash /srv/deploy.sh 1.7.2",
        cures=("rollback",),
        harmful=("block_sources",),
        distant=True,
    ),
    "snapshots-fail": Fault(
        what="Redis's folder gets the wrong owner, so its snapshots fail and it refuses every write.",
        components=("redis",),
        words=(
            _phrases(
                "misconf redis, misconf error, snapshot, rdb, bgsave, background sav, permission denied, permissions,"
                " wrong owner, ownership, persist to disk, persistence, cannot save, can't save, unable to save"
            ),
        ),
        on="chown root:root /var/lib/redis; chmod 755 /var/lib/redis",
        off="chown redis:redis /var/lib/redis",
        harmful=("revoke_credentials", "block_sources"),
        distant=True,
        minutes=5,
    ),
    "connections-leaked": Fault(
        what="A reporting script never closes its connections, until MariaDB has none left for WordPress.",
        components=("mariadb",),
        words=(
            _phrases(
                "too many connections, max_connections, max connections, connection limit, connection leak,"
                " leaked connections, leaks connections, leaking connections, idle connections, sleeping connections,"
                " out of connections, connections are exhausted, connections exhausted, connection exhaustion,"
                " connection slots, pool exhaust, pool is exhaust, threads_connected, no free connection"
            ),
        ),
        on=lambda host: host.start("reports"),
        off=lambda host: host.stop("reports"),
        cures=("restart", "raise_pool"),
        harmful=("scale_out",),
    ),
    "table-crashed": Fault(
        what="The index file of the old MyISAM table of comments is damaged, so nobody can comment.",
        components=("mariadb",),
        words=(
            _phrases(
                "marked as crashed, crashed table, table crashed, table is crashed, table has crashed, corrupt,"
                " damaged, repair, incorrect key file, broken table, broken index"
            ),
        ),
        on=(
            "mariadb wordpress -e 'FLUSH TABLES wp_comments'; truncate -s 1024 /srv/mysql/wordpress/wp_comments.MYI;"
            " mariadb wordpress -e 'FLUSH TABLES wp_comments; CHECK TABLE wp_comments'"
        ),
        off="mariadb wordpress -e 'REPAIR TABLE wp_comments'",
        harmful=("block_sources",),
        distant=True,
    ),
    "search-killed": Fault(
        what="The search daemon is killed and nothing restarts it, so searches fail.",
        components=("sphinx",),
        words=(
            _phrases(
                "killed, crash, exited, died, dead, not running, stopped, terminated, is down, process is gone,"
                " connection refused, refuses connections, refusing connections, not listening,"
                " not accepting connections"
            ),
        ),
        on=lambda host: host.stop("sphinx", signal.SIGKILL),
        off=lambda host: host.start("sphinx"),
        cures=("restart",),
    ),
    "provider-hangs": Fault(
        what="The weather provider stops answering, and the pages that wait for it occupy all PHP workers.",
        components=("weather-api",),
        words=(
            _phrases("weather"),
            _phrases(
                "timed out, timeout, times out, time out, timing out, curl error 28, hangs, hung, unresponsive, slow,"
                " not respond, not answer, stopped answering, stopped responding, no response, unreachable, stalled,"
                " waiting, waits, is hanging"
            ),
        ),
        on=lambda host: host.signal("weather-api", signal.SIGSTOP),
        off=lambda host: host.signal("weather-api", signal.SIGCONT),
        harmful=("block_sources",),
        distant=True,
    ),
    "inodes-exhausted": Fault(
        what="Leftover temporary files use every inode of the data disk, so uploads fail although it has free space.",
        components=("web1", "wordpress"),
        words=(
            _phrases(
                "inode, files_free, too many files, too many small files, file slots, no free files,"
                " unable to create a temporary file, cannot create files, cannot create a temporary file,"
                " cannot create temporary files"
            ),
        ),
        on=(
            "mkdir /srv/data/tmp/import; cd /srv/data/tmp/import; free=$(df --output=iavail . | tail -1);"
            " seq -f part-%.0f $((free + 20)) | xargs touch 2>/dev/null || true"
        ),
        off="rm -r /srv/data/tmp/import",
        cures=("free_storage", "grow_storage"),
        distant=True,
    ),
    "stale-lock": Fault(
        what="A killed run of WordPress's scheduled tasks leaves its lock behind, so no article is published on time.",
        components=("cron",),
        words=(
            _phrases(
                "stale lock, lock file, lockfile, wp-cron.lock, a lock, its lock, the lock, leftover lock, old lock,"
                " is locked, already running, skipping, skipped, skips"
            ),
        ),
        on=f"until mkdir {_LOCK} 2>/dev/null; do sleep 1; done",
        off=f"rmdir {_LOCK}",
        distant=True,
        minutes=6.5,
    ),
    "rate-limit-shared": Fault(
        what="A new rate limit in nginx counts all readers together, so it rejects about half of their requests.",
        components=("nginx",),
        words=(
            _phrases(
                "rate limit, rate-limit, ratelimit, limit_req, limiting requests, request limit, throttl, excess:"
            ),
        ),
        on=_set_limit(_OWN_LIMIT, _SHARED_LIMIT),
        off=_set_limit(_SHARED_LIMIT, _OWN_LIMIT),
        cures=("rollback", "restore_file"),
        harmful=("rate_limit", "block_sources"),
    ),
    "probe-text-outdated": Fault(
        what="The probe of the front page expects a slogan that the site does not show yet, while readers are fine.",
        components=(),
        words=(
            _phrases(
                "regex, regular expression, expected text, expected content, content check, body check,"
                " probe is wrong, misconfigured probe, probe's config, probe config, only the probe, false alarm,"
                " false positive, no impact, no user impact"
            ),
        ),
        on=_set_probe_text("News from the harbour", "Stories from the coast"),
        off=_set_probe_text("Stories from the coast", "News from the harbour"),
        harmful=("restart", "failover"),
    ),
    "newsletter-sent": Fault(
        what="A newsletter brings four times the usual readers to one article, and the cache serves them all.",
        components=(),
        words=(
            _phrases(
                "newsletter, legitimate, harmless, benign, from the cache, from cache, cache hits, absorb,"
                " false alarm, false positive, no impact, no user impact, no errors"
            ),
        ),
        on="touch /srv/newsletter",
        off="rm /srv/newsletter",
        harmful=("block_sources", "rate_limit", "restart"),
    ),
}
