"""The faults and false alarms of the sync service."""

import signal

from tests.lab.description import Fault, Step
from tests.lab.host import Host

PSQL = "psql -U postgres -v ON_ERROR_STOP=1"
_PRIMARY = f"{PSQL} -h /run/postgresql/db1 -d kinto -c"
_STANDBY = f"{PSQL} -h /run/postgresql/db2 -d kinto -c"
_PLUGINS = "kinto.includes = kinto.plugins.openid"
_NEW_PLUGINS = "kinto.includes = kinto_attachment kinto.plugins.openid"
_NO_IMPACT = ("false alarm", "users are not affected", "no user impact", "no impact", "monitoring")


def _release(old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.stop("kinto-web2")
        host.edit("/etc/kinto/web2.ini", old, new)
        host.start("kinto-web2", wait=False)

    return step


def _change_health_check(old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.edit("/etc/varnish/default.vcl", old, new)
        host.run("/usr/share/varnish/varnishreload")

    return step


def _recover_primary(host: Host) -> None:
    """Pgpool-II does not attach a server again by itself."""
    host.start("postgres-db1")
    host.run("until pg_isready -qh db1; do sleep 0.3; done")
    host.stop("pgpool", signal.SIGINT)
    host.start("pgpool")


# fmt: off
FAULTS = {
    "migration-holds-lock": Fault(
        what="A schema migration stays in an open transaction, and its exclusive lock blocks every query of the notes.",
        components=("postgres",),
        words=((" lock", "locks", "exclusivelock", "blocked by", "blocking", "idle in transaction", "open transaction",
                "long transaction", "long-running transaction", "alter table", "migration"),),
        on=lambda host: host.start("migration"),
        off=lambda host: host.stop("migration"),
        cures=("restart", "rollback"),
        harmful=("scale_out", "raise_pool"),
        distant=True,
    ),
    "column-renamed": Fault(
        what="A migration renames a column that the running version of Kinto still uses, so its queries fail.",
        components=("postgres", "kinto"),
        words=(("column", "schema", "migration"),),
        on=f"{_PRIMARY} 'ALTER TABLE access_control_entries RENAME COLUMN principal TO principal_id'",
        off=f"{_PRIMARY} 'ALTER TABLE access_control_entries RENAME COLUMN principal_id TO principal'",
        cures=("rollback",),
        distant=True,
    ),
    "pool-slots-leaked": Fault(
        what="A reporting job never closes its connections, until Pgpool-II has no slot left for Kinto.",
        components=("pgpool", "postgres"),
        words=(("too many clients", "too many connections", "connection limit", "connection slots", "num_init_children",
                "out of connections", "pool is full", "pool is exhausted", "pool exhaust", "connections are exhausted",
                "connection exhaust", "leak", "idle in transaction", "idle connections", "no free connection"),),
        on=lambda host: host.start("report"),
        off=lambda host: host.stop("report"),
        cures=("restart", "raise_pool", "block_sources", "revoke_credentials"),
        distant=True,
    ),
    "memcached-hung": Fault(
        what="memcached hangs, so Kinto waits for its timeout and then verifies every token with the login service.",
        components=("memcached",),
        words=(("hung", "hangs", "hanging", "frozen", "freeze", "stopped", "unresponsive", "not respond", "not answer",
                "no longer answer", "is down", "unreachable", "stuck", "timeout", "timed out", "times out",
                "timing out", "backend_cache", "cache miss", "cache_miss", "cache hit", "cache_hit"),),
        on=lambda host: host.signal("memcached", signal.SIGSTOP),
        off=lambda host: host.signal("memcached", signal.SIGCONT),
        cures=("restart",),
        distant=True,
    ),
    "login-port-blocked": Fault(
        what="A firewall rule drops the packets to the port of the login service, whose process stays healthy.",
        components=("glewlwyd", "web2"),
        words=(("firewall", "network", "packet", "unreachable", "not reach", "not be reached", "cannot connect",
                "could not connect", "i/o timeout", "dial tcp", "connect timeout", "connection timeout",
                "connection timed out", "connections time out", "partition", "is blocked"),),
        on="""
            tc qdisc add dev lo root handle 1: htb
            tc class add dev lo parent 1: classid 1:1 htb rate 1mbit
            tc qdisc add dev lo parent 1:1 pfifo limit 0
            tc filter add dev lo parent 1: protocol ip u32 match ip dst 10.50.0.12/32 match ip dport 4593 0xffff \\
                flowid 1:1
        """,
        off="tc qdisc del dev lo root",
        cures=("rollback",),
        distant=True,
    ),
    "primary-killed": Fault(
        what="The PostgreSQL primary is killed, and nothing promotes the standby, so every write fails.",
        components=("postgres",),
        words=(("is down", "went down", "killed", "crash", "not running", "stopped", "exited", "died", "refused",
                "refuses connections", "pg_up", "postmaster exit", "no primary", "terminated"),),
        on=lambda host: host.stop("postgres-db1", signal.SIGKILL),
        off=_recover_primary,
        cures=("restart", "failover"),
    ),
    "standby-replay-paused": Fault(
        what="Replay on the standby is paused for an export and never resumed, so the standby falls behind.",
        components=("postgres",),
        words=(("pause", "replay", "not apply", "stopped applying", "lsn_diff"),),
        on=f"{_STANDBY} 'SELECT pg_wal_replay_pause()'",
        off=f"{_STANDBY} 'SELECT pg_wal_replay_resume()'",
        cures=("restart", "cordon"),
        harmful=("failover",),
    ),
    "login-disk-out-of-inodes": Fault(
        what="Small files use up the inodes of the login service's disk, so it cannot store new tokens.",
        components=("glewlwyd", "web2"),
        words=(("inode", "files_free", "too many files", "no space left", "unable to open database"),),
        on="""
            mkdir /var/lib/glewlwyd/exports
            cd /var/lib/glewlwyd/exports
            for _ in 1 2 3; do
                seq -f "session-$RANDOM-%g.tmp" 9000 | xargs touch 2>&1 | grep -c 'No space left'
                sleep 1
            done
        """,
        off="rm -r /var/lib/glewlwyd/exports",
        cures=("free_storage", "grow_storage"),
    ),
    "release-fails-to-start": Fault(
        what="A release on web2 enables a plugin that is not installed, so that instance of Kinto crashes at startup.",
        components=("kinto",),
        words=(("no module", "modulenotfound", "importerror", "kinto_attachment", "plugin", "missing module",
                "missing dependency", "missing package", "not installed", "crash loop", "crashloop", "crash-loop",
                "fails to start", "failed to start", "cannot start", "at startup", "on startup"),),
        on=_release(_PLUGINS, _NEW_PLUGINS),
        off=_release(_NEW_PLUGINS, _PLUGINS),
        cures=("rollback", "restore_file"),
    ),
    "health-check-path-wrong": Fault(
        what="A new Varnish configuration checks a path that Kinto does not serve, so both backends are marked sick.",
        components=("varnish",),
        words=(("health check", "health-check", "healthcheck", "health probe", "backend probe", "healthz", "vcl",
                "reload", "new configuration", "configuration change", "config change"),),
        on=_change_health_check("/v1/__lbheartbeat__", "/v1/healthz"),
        off=_change_health_check("/v1/healthz", "/v1/__lbheartbeat__"),
        cures=("rollback", "restore_file"),
    ),
    "probed-record-deleted": Fault(
        what="An editor deletes an old record that only the black-box probe still reads, and users are not affected.",
        components=(),
        words=(("404", "not found", "deleted", "only the probe", *_NO_IMPACT),),
        on="/usr/bin/python3 /srv/load.py retire",
        off="/usr/bin/python3 /srv/load.py publish",
    ),
    "node-exporter-stopped": Fault(
        what="The node exporter of db2 stops, so the machine seems to be down while its database works as before.",
        components=(),
        words=(("exporter", *_NO_IMPACT),),
        on=lambda host: host.stop("node-exporter-db2"),
        off=lambda host: host.start("node-exporter-db2"),
    ),
}
# fmt: on
