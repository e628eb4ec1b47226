"""The faults and false alarms of the telephone company, with the truth about each."""

from pathlib import Path

from tests.lab.description import Fault
from tests.lab.host import Host

_BLOCKED = "/etc/rating/blocked-prefixes.txt"
_ZONE = "/etc/unbound/zones/voice.internal.conf"
_HBA = "/etc/postgresql/15/main/pg_hba.conf"
_NEW_RULES = "/etc/prometheus/rules/rating.yml"


def _phrases(text: str) -> tuple[str, ...]:
    """Split a comma-separated list of alternative phrases."""
    return tuple(text.split(", "))


def _sql(statement: str, database: str = "billing") -> str:
    return f'psql -U postgres -v ON_ERROR_STOP=1 {database} -c "{statement}"'


def _disconnect(condition: str) -> str:
    return _sql(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE {condition}", "postgres")


def _start_migration(host: Host) -> None:
    host.start("report")
    host.run("sleep 8")
    host.start("migration")


def _end_migration(host: Host) -> None:
    host.run(_disconnect("application_name IN ('migrate', 'margin-report')"))
    host.stop("migration")
    host.stop("report")


def _end_export(host: Host) -> None:
    host.stop("cdr-export")
    host.run("rm -f /srv/data/export/cdr-export.log")


def _add_rule(host: Host) -> None:
    Path(_NEW_RULES).write_text(
        """groups:
  - name: rating
    rules:
      - alert: RatingSlow
        expr: >-
          1000 * rate(rating_request_duration_seconds_sum[2m]) / rate(rating_request_duration_seconds_count[2m]) > 0.5
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The rating service takes more than half a second to answer."}
"""
    )
    host.reload_rules()


def _remove_rule(host: Host) -> None:
    Path(_NEW_RULES).unlink(missing_ok=True)
    host.reload_rules()


FAULTS = {
    # Source: the FCC's report on Level 3's outage of 4 October 2016. A technician left a number blank in an anti-fraud
    # tool, which took it to mean every number.
    # An engineer ends it by deleting the bare "+" from the list. The service reads the list again by itself.
    "blank-prefix-blocked": Fault(
        what="An entry without digits in the rating service's list of blocked prefixes matches every number.",
        components=("rating",),
        words=(
            _phrases(
                "blocked prefix, blocked-prefixes, blocked_prefix, prefix list, list of prefixes, blocklist,"
                " block list, blacklist, deny list, denylist, fraud list, fraud rule, fraud filter, empty prefix,"
                " blank prefix, prefix '+', prefix +, wildcard, catch-all, matches every number, matches all numbers"
            ),
        ),
        on=f"printf '+88239\\n+\\n+88298\\n' >>{_BLOCKED}",
        off=f"sed -i '/^+$/d' {_BLOCKED}",
        cures=("restore_file",),
        distant=True,
    ),
    # Source: GoCardless, "Zero-downtime Postgres migrations - the hard parts". A quick change of a table waited behind
    # a long read, and every other query on the table waited behind the change.
    # An engineer ends it by cancelling the migration or the report in PostgreSQL.
    "migration-behind-report": Fault(
        what="An ALTER TABLE waits for a report's long transaction, and all reads of the rates wait for its lock.",
        components=("postgresql",),
        words=(
            _phrases(
                "ALTER TABLE, migration, schema change, exclusive lock, ExclusiveLock, AccessShareLock, table lock,"
                " lock wait, lock contention, lock queue, waiting for a lock, waiting for lock, waiting on a lock,"
                " waiting on lock, wait for a lock, wait for locks, holds a lock, holding a lock, holding the lock,"
                " lock on the, lock on rates, is locked, long transaction, long-running transaction,"
                " idle in transaction, open transaction, blocking query, blocking transaction"
            ),
        ),
        on=_start_migration,
        off=_end_migration,
        cures=("restart",),
        distant=True,
    ),
    # Source: Strava's upload outage of 29 July 2014, when a primary key reached the largest signed 32-bit integer.
    # An engineer ends it by changing the column and its sequence to bigint.
    "reservation-ids-exhausted": Fault(
        what="The 32-bit sequence of the reservations table reaches its maximum, so no call can be authorized.",
        components=("postgresql",),
        words=(
            _phrases(
                "nextval, reservations_id_seq, 2147483647, integer overflow, integer limit, 32-bit, id sequence,"
                " the sequence, a sequence, of sequence, sequence reached, sequence exhaust, sequence overflow,"
                " out of ids, ids are exhausted, id exhaustion, id space, bigint, maximum value"
            ),
        ),
        on=_sql("SELECT setval('reservations_id_seq', 2147483645)"),
        off=_sql("ALTER TABLE reservations ALTER id TYPE bigint; ALTER SEQUENCE reservations_id_seq AS bigint"),
        distant=True,
    ),
    # Source: Tarsnap's outage of July 2016. A batch job retried for ever and logged each try, until the file system was
    # full and the service's own writes failed.
    # An engineer ends it by stopping the job and deleting its log. Redis recovers with its next snapshot.
    "export-log-fills-disk": Fault(
        what="A looping export job's log fills app1's data disk, so Redis cannot save and refuses all writes.",
        components=("app1", "redis"),
        words=(
            _phrases(
                "no space, disk full, disk is full, full disk, disk filled, disk fills, filled the disk, filling up,"
                " filled up, out of space, out of disk, disk space, free space, ENOSPC, file system is full,"
                " filesystem is full, filesystem full, /srv/data is full, cdr-export"
            ),
        ),
        on=lambda host: host.start("cdr-export"),
        off=_end_export,
        harmful=("restart",),
    ),
    # Source: Epic Games' report on 6 April 2021, when a certificate of its internal services expired unmonitored.
    # To fit into a recording, the certificate is first swapped for one that has twenty seconds left.
    # An engineer ends it by issuing a new certificate and reloading nginx.
    "internal-certificate-expired": Fault(
        what="The certificate with which nginx serves the rating API expires, so the core proxy refuses to use it.",
        components=("nginx",),
        words=(_phrases("certificate, x509, tls cert, ssl cert, cert expir, cert has expired, expired cert"),),
        on="bash /srv/setup/certificate.sh '20 seconds'; nginx -s reload",
        off="bash /srv/setup/certificate.sh '365 days'; nginx -s reload",
        distant=True,
    ),
    # Source: Travis CI's incident khzk8bg4p9sy, in which a password was rotated but not everywhere that used it.
    # An engineer ends it by restoring the role's old password, or by giving the new one to the core proxy.
    "database-password-rotated": Fault(
        what="The password of the kamailio role is rotated in PostgreSQL, but the core proxy still has the old one.",
        components=("postgresql", "kamailio-core"),
        words=(
            _phrases(
                "password, credential, rotated, rotation, database login, database authentication,"
                " authenticate to postgres, authenticate with postgres, authenticate to the database, log in to"
            ),
        ),
        on=_sql("ALTER ROLE kamailio PASSWORD 'example-rotated'") + "; " + _disconnect("usename = 'kamailio'"),
        off=_sql("ALTER ROLE kamailio PASSWORD 'example-kamailio'"),
        harmful=("restart",),
        distant=True,
    ),
    # Source: GitHub's DNS outage of 8 January 2014. A zone was generated from an incomplete answer of the inventory,
    # so many internal names ceased to exist.
    # An engineer ends it by restoring the previous zone file and reloading Unbound.
    "zone-loses-records": Fault(
        what="The internal zone is regenerated without app1's names, so the rating API's name no longer resolves.",
        components=("unbound",),
        words=(
            _phrases(
                "dns, NXDOMAIN, name resolution, not resolve, n't resolve, cannot resolve, fails to resolve,"
                " failed to resolve, unable to resolve, no longer resolves, be resolved, resolve host, unresolvable,"
                " zone, local-data, missing record, name lookup"
            ),
        ),
        on=f"cp {_ZONE} /var/backups/voice.internal.conf; sed -i '/10.90.0.14/d' {_ZONE}; unbound-control reload",
        off=f"cp /var/backups/voice.internal.conf {_ZONE}; unbound-control reload",
        cures=("restore_file",),
        distant=True,
    ),
    # Source: Stack Exchange's outage of 25 August 2014, when a change of firewall rules cut off legitimate traffic.
    # An engineer ends it by allowing UDP port 2223 on media1, or by deleting the new table.
    "media-control-firewalled": Fault(
        what="A new firewall policy on media1 allows audio but drops the UDP commands that control rtpengine.",
        components=("rtpengine", "media1"),
        words=(
            _phrases(
                "firewall, nftables, iptables, packet filter, packets are dropped, dropped packets, drops packets,"
                " dropping packets, packet loss, port is blocked, blocked port, traffic is blocked, partition,"
                " network path, network problem, network issue, connectivity, unreachable, not reachable,"
                " cannot reach, can't reach, cannot be reached"
            ),
        ),
        on="""nft -f - <<RULES
table inet hardening {
    chain input {
        type filter hook input priority 0
        ip daddr 10.90.0.12 udp dport != 30000-40000 drop
    }
}
RULES""",
        off="nft add table inet hardening; nft delete table inet hardening",
        distant=True,
    ),
    # Source: Amazon's S3 outage of 28 February 2017, when a mistyped command took the wrong servers out of service.
    # An engineer ends it by starting the core proxy.
    "wrong-service-stopped": Fault(
        what="A mistyped maintenance command stops the core proxy, so the edge has nowhere to send requests.",
        components=("kamailio-core",),
        words=(
            _phrases(
                "stopped, not running, no longer running, shut down, shutdown, terminated, SIGTERM, signal 15, exited,"
                " killed, crashed, process is down, process is gone, core is down, core went down, not listening"
            ),
        ),
        on=lambda host: host.stop("kamailio-core"),
        off=lambda host: host.start("kamailio-core"),
        cures=("restart",),
    ),
    # Source: Spotify, "Incident Management at Spotify" (2013). Clients retried without any back-off, and their
    # requests crowded out everyone else's.
    # An engineer ends it by blocking 10.90.1.47 at the edge until the customer has repaired the PBX.
    "pbx-registration-loop": Fault(
        what="One customer's PBX repeats REGISTER without a pause, and uses up the edge's shared rate limit.",
        components=("kamailio-edge",),
        words=(
            _phrases(
                "10.90.1.47, flood, storm, retry loop, registration loop, register loop, backoff, back-off, surge,"
                " traffic spike, spike in traffic, spike in requests, spike of, more requests, more traffic,"
                " traffic rose, traffic increase, increase in traffic, increased traffic, increased load,"
                " request rate rose, requests rose, one client, single client, one source, single source, one customer"
            ),
        ),
        on=lambda host: host.start("extra-load"),
        off=lambda host: host.stop("extra-load"),
        cures=("block_sources",),
    ),
    # An engineer ends it by putting the monitoring role's line back into pg_hba.conf and reloading PostgreSQL.
    "exporter-locked-out": Fault(
        what="A clean-up of pg_hba.conf locks out only the exporter, which then reports a healthy PostgreSQL as down.",
        components=(),
        words=(
            _phrases("exporter, monitoring, false alarm, false positive"),
            _phrases("pg_hba, access rule, authentication, log in, login, locked out, rejected, rejects, denied"),
        ),
        on=f"cp {_HBA} /var/backups/pg_hba.conf; sed -i '/monitoring/d' {_HBA}; {_sql('SELECT pg_reload_conf()')}; "
        + _disconnect("usename = 'monitoring'"),
        off=f"cp /var/backups/pg_hba.conf {_HBA}; {_sql('SELECT pg_reload_conf()')}",
        harmful=("restart",),
    ),
    # An engineer ends it by correcting the rule's threshold to 500, or by removing the rule.
    "rule-in-wrong-unit": Fault(
        what="A new alert rule compares milliseconds with a threshold in seconds, and fires at the usual latency.",
        components=(),
        words=(
            _phrases(
                "threshold, new rule, new alert, alert rule, alerting rule, rule was, wrong unit, units,"
                " too sensitive, latency is normal, latency is unchanged, latency has not changed, usual level"
            ),
        ),
        on=_add_rule,
        off=_remove_rule,
    ),
}
