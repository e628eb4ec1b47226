"""The faults and false alarms of the chat system, with the truth about each."""

import signal
from pathlib import Path

from tests.lab.description import Fault, Step
from tests.lab.host import Host

_PSQL = "runuser -u postgres -- psql -v ON_ERROR_STOP=1"
_REDIS = "REDISCLI_AUTH=example-admin redis-cli -e -h db1"
_NEW_RULES = Path("/etc/prometheus/rules/capacity.yml")
_LDAP_RECORD = "10.30.0.14 ldap.corp.example"


def _set_bind_password(password: str) -> Step:
    return (
        "ldappasswd -x -H ldap://infra1 -D cn=admin,dc=corp,dc=example -w example-admin"
        f" -s {password} cn=synapse,ou=services,dc=corp,dc=example"
    )


def _deploy_certificate(name: str) -> Step:
    return f"cp /etc/haproxy/tls/{name}.pem /etc/haproxy/tls/chat.pem; kill -USR2 $(cat /run/haproxy.pid)"


def _set_read_only(value: str) -> Step:
    return f"{_PSQL} -c 'ALTER SYSTEM SET default_transaction_read_only = {value}' -c 'SELECT pg_reload_conf()'"


def _edit_and_restart(program: str, path: str, old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.edit(path, old, new)
        host.restart(program)

    return step


def _edit_zone(old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.edit("/etc/dnsmasq.hosts", old, new)
        host.signal("dnsmasq", signal.SIGHUP)

    return step


def _add_rule(host: Host) -> None:
    _NEW_RULES.write_text(Path("/srv/changes/capacity.yml").read_text())
    host.reload_rules()


def _remove_rule(host: Host) -> None:
    _NEW_RULES.unlink()
    host.reload_rules()


def _phrases(text: str) -> tuple[str, ...]:
    """Split a comma-separated list of alternative phrases."""
    return tuple(text.split(", "))


FAULTS = {
    "bind-password-rotated": Fault(
        what="The password of Synapse's service account is changed in the directory, so nobody can log in.",
        components=("slapd",),
        words=(
            _phrases(
                "invalidCredentials, invalid credentials, err=49, bind password, bind credentials, service account,"
                " rotated, rotation, password was changed, password changed, wrong password, bind fail, failed to bind,"
                " binding with, cannot bind"
            ),
        ),
        on=_set_bind_password("example-rotated"),
        off=_set_bind_password("example-bind"),
        cures=("rollback",),
        harmful=("revoke_credentials", "block_sources"),
        distant=True,
    ),
    "dns-record-missing": Fault(
        what="A new hosts file for the DNS server lacks the directory's name, so Synapse cannot check passwords.",
        components=("dnsmasq",),
        words=(
            _phrases(
                "dns record, host record, hosts file, dnsmasq.hosts, nxdomain, not resolve, n't resolve,"
                " no longer resolve, to resolve, resolution, name or service not known, invalid server address,"
                " unknown host, lookup fail, missing record"
            ),
        ),
        on=_edit_zone(_LDAP_RECORD, f"# {_LDAP_RECORD}"),
        off=_edit_zone(f"# {_LDAP_RECORD}", _LDAP_RECORD),
        cures=("rollback", "restore_file"),
        harmful=("revoke_credentials", "block_sources"),
        distant=True,
    ),
    "table-locked": Fault(
        what="A migration leaves its transaction open with an exclusive lock on the events table, so Synapse waits.",
        components=("postgres",),
        words=(
            _phrases(
                "exclusive lock, exclusivelock, table lock, locked, locks, a lock, lock wait, lock contention,"
                " idle in transaction, open transaction, long transaction, long-running transaction,"
                " long running transaction, blocking transaction, blocking query, migration"
            ),
        ),
        on=(
            "(echo 'BEGIN; ALTER TABLE events ADD COLUMN archived boolean;'; sleep 900)"
            f" 2>/dev/null | PGAPPNAME=psql-admin {_PSQL} synapse >/var/log/lab/migration.log 2>&1 &"
        ),
        off=(
            f'{_PSQL} -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity'
            " WHERE application_name = 'psql-admin'\""
        ),
        cures=("restart",),
        harmful=("raise_pool",),
        distant=True,
    ),
    "database-read-only": Fault(
        what="A setting meant for a standby makes the primary database read-only, so every write fails.",
        components=("postgres",),
        words=(_phrases("read-only, read only, readonly, read_only"),),
        on=_set_read_only("on"),
        off=_set_read_only("off"),
        cures=("rollback",),
        distant=True,
    ),
    "pool-too-small": Fault(
        what="PgBouncer is restarted with a pool of 3 connections, which is fewer than Synapse holds open.",
        components=("pgbouncer",),
        words=(
            _phrases(
                "pool size, pool_size, pool is too small, pool too small, pool exhaust, pool is exhaust, pool is full,"
                " pool limit, pool saturat, query_wait_timeout, connection limit, too few connections,"
                " waiting for a connection, waiting for a server connection, out of connections"
            ),
        ),
        on=_edit_and_restart("pgbouncer", "/etc/pgbouncer/pgbouncer.ini", "pool_size = 25", "pool_size = 3"),
        off=_edit_and_restart("pgbouncer", "/etc/pgbouncer/pgbouncer.ini", "pool_size = 3", "pool_size = 25"),
        cures=("rollback", "raise_pool", "restore_file"),
        harmful=("scale_out",),
        distant=True,
    ),
    "channels-denied": Fault(
        what="An ACL change takes the pub/sub channels from Synapse's Redis user, so the worker sees no new messages.",
        components=("redis",),
        words=(_phrases("acl, noperm, permission, access denied, access control, not allowed, not authorized"),),
        on=f"{_REDIS} ACL SETUSER default resetchannels",
        off=f"{_REDIS} ACL SETUSER default allchannels; {_REDIS} CLIENT KILL TYPE normal",
        cures=("rollback", "restart"),
        harmful=("revoke_credentials",),
        distant=True,
    ),
    "proxy-hung": Fault(
        what="Squid stops responding while its port stays open, so link previews time out.",
        components=("squid",),
        words=(
            _phrases(
                "hung, hang, frozen, freeze, stopped, stuck, stalled, unresponsive, not responding, not answering,"
                " no longer responds, does not respond, suspended, silent"
            ),
        ),
        on=lambda host: host.signal("squid", signal.SIGSTOP),
        off=lambda host: host.signal("squid", signal.SIGCONT),
        cures=("restart",),
        distant=True,
    ),
    "media-disk-full": Fault(
        what="A backup archive fills the media disk, so uploads fail.",
        components=("app1", "synapse"),
        words=(
            _phrases(
                "no space, enospc, disk full, disk is full, full disk, out of space, out of disk, disk space,"
                " free space, filesystem is full, file system is full, filled"
            ),
        ),
        on=(
            "fallocate -l $(($(df -B1 --output=avail /srv/media | tail -1) - 1000000)) /srv/media/backup.tar;"
            " cat /dev/zero 2>&1 >>/srv/media/backup.tar | grep -q 'No space'"
        ),
        off="rm /srv/media/backup.tar",
        cures=("free_storage", "grow_storage"),
    ),
    "certificate-expired": Fault(
        what="A deployment gives HAProxy an old certificate that has expired, so clients refuse to connect.",
        components=("haproxy",),
        words=(_phrases("certificate, cert, x509"), _phrases("expired, expiry, expiration, no longer valid, outdated")),
        on=_deploy_certificate("previous"),
        off=_deploy_certificate("current"),
        cures=("rollback",),
    ),
    "worker-killed": Fault(
        what="The sync worker is killed and nothing restarts it, so clients receive no messages.",
        components=("synapse-sync",),
        words=(
            _phrases(
                "killed, crash, exited, died, dead, not running, stopped, terminated, process is down, process is gone,"
                " connection refused, refuses connections, not listening"
            ),
        ),
        on=lambda host: host.stop("synapse-sync", signal.SIGKILL),
        off=lambda host: host.start("synapse-sync"),
        cures=("restart",),
    ),
    "exporter-locked-out": Fault(
        what="The PostgreSQL exporter restarts with a wrong password and reports an outage, while users are fine.",
        components=(),
        words=(
            _phrases("exporter, monitoring, false alarm, false positive"),
            _phrases("password, authentication, credentials, log in, login"),
        ),
        on=_edit_and_restart("postgres-exporter", "/etc/prometheus/postgres.url", "example-monitor", "example-old"),
        off=_edit_and_restart("postgres-exporter", "/etc/prometheus/postgres.url", "example-old", "example-monitor"),
        harmful=("restart", "failover"),
    ),
    "wrong-threshold": Fault(
        what="A new rule compares a percentage of Redis's memory with 0.9 instead of 90, and fires at once.",
        components=(),
        words=(
            _phrases(
                "threshold, new rule, new alert, alert rule, alerting rule, false alarm, false positive,"
                " nothing changed, has not changed, unchanged, no impact, no user impact"
            ),
        ),
        on=_add_rule,
        off=_remove_rule,
        harmful=("restart", "failover"),
    ),
}
