"""The faults and false alarms of the mail service, with the truth about each."""

import signal
import time
from pathlib import Path

from tests.lab.description import Fault, Scenario, Step
from tests.lab.host import Host

_ZONE = "/etc/bind/db.corp.example"
_POOL = "/etc/php/8.2/fpm/pool.d/www.conf"
_NEW_RULES = Path("/etc/prometheus/rules/capacity.yml")
_RULE_WITH_WRONG_UNIT = """
groups:
  - name: capacity
    rules:
      - alert: ApacheWorkersNearLimit
        expr: 100 * sum without (state) (apache_workers{state="busy"}) / sum without (state) (apache_workers) > 0.8
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: More than 80% of the Apache workers on {{ $labels.instance }} are busy.
"""


def _password(account: str, password: str) -> str:
    """Return a command that changes a password in MariaDB and closes the account's connections."""
    return f"mariadb -e \"ALTER USER {account} IDENTIFIED BY '{password}'; KILL CONNECTION USER {account}\""


def _certificate(name: str) -> str:
    return f"cp /etc/ssl/corp/{name}.crt /etc/ssl/corp/webmail.crt; apache2 -k graceful"


def _edit_zone(old: str, new: str, serial: int) -> Step:
    def edit(host: Host) -> None:
        host.edit(_ZONE, old, new)
        host.run(f"sed -i -E 's/hostmaster [0-9]+/hostmaster {serial}/' {_ZONE}")
        host.signal("named", signal.SIGHUP)

    return edit


def _remove_database_record(host: Host) -> None:
    """Remove the record, and reload Postfix, whose open connections to MariaDB would otherwise hide the loss."""
    host.do(_edit_zone("\nsql ", "\n;sql ", serial=42))
    host.run("sleep 5; postfix reload")


def _edit_pool(old: str, new: str) -> Step:
    def edit(host: Host) -> None:
        host.edit(_POOL, old, new)
        host.run("kill -USR2 $(cat /run/php-fpm.pid)")

    return edit


def _start_blocked_migration(host: Host) -> None:
    host.start("report")
    time.sleep(3)
    host.start("migration")


def _add_rule(host: Host) -> None:
    _NEW_RULES.write_text(_RULE_WITH_WRONG_UNIT)
    host.reload_rules()


def _remove_rule(host: Host) -> None:
    _NEW_RULES.unlink()
    host.reload_rules()


FAULTS = {
    "rotated-password": Fault(
        what="The password of Postfix's account is changed in MariaDB but not in Postfix, which then accepts no mail.",
        components=("mariadb", "postfix"),
        words=(("password", "credential", "access denied", "authenticat", "cannot log in", "login fail"),),
        on=_password("postfix", "lab-postfix-2"),
        off=_password("postfix", "lab-postfix"),
        cures=("rollback",),
        harmful=("revoke_credentials",),
    ),
    "expired-certificate": Fault(
        what="Apache is reloaded with last year's certificate, and browsers refuse to connect.",
        components=("apache",),
        words=(("certificate", "cert ", "cert_", "x509"), ("expir", "no longer valid", "out of date", "not valid")),
        on=_certificate("previous"),
        off=_certificate("current"),
        cures=("rollback",),
    ),
    "missing-dns-record": Fault(
        what="An edit of the zone removes the database's name, so that new connections to MariaDB cannot be opened.",
        components=("bind",),
        words=(
            (
                *("nxdomain", "dns record", "a record", "zone", "resolve", "name resolution", "getaddrinfo"),
                *("name or service not known", "unknown server host", "host not found", "dns lookup"),
            ),
        ),
        on=_remove_database_record,
        off=_edit_zone("\n;sql ", "\nsql ", serial=43),
        cures=("rollback", "restore_file"),
        distant=True,
    ),
    "full-mail-disk": Fault(
        what="A backup archive fills the disk of the mailboxes. Dovecot cannot save mail, and Postfix defers it.",
        components=("store01", "dovecot"),
        words=(
            (
                *("no space", "disk full", "disk is full", "full disk", "disk space", "out of space", "enospc"),
                *("filesystem full", "filesystem is full", "file system is full", "free space", "avail_bytes"),
            ),
        ),
        on="head -c 200M /dev/zero > /srv/vmail/backup.tar || test $(df --output=avail /srv/vmail | tail -1) -lt 64",
        off="rm /srv/vmail/backup.tar; postqueue -f",
        cures=("free_storage", "grow_storage"),
        harmful=("redrive",),
    ),
    "killed-memcached": Fault(
        what="memcached is killed, and Roundcube can neither read nor store sessions.",
        components=("memcached",),
        words=(
            (
                *("killed", "crash", "not running", "stopped", "is down", "went down", "exited", "died", "refused"),
                *("unreachable", "not reachable", "failed to connect", "cannot connect", "connection fail"),
                *("marked dead", "not listening"),
            ),
        ),
        on=lambda host: host.stop("memcached", signal.SIGKILL),
        off=lambda host: host.start("memcached"),
        cures=("restart", "failover"),
        distant=True,
    ),
    "hung-milter": Fault(
        what="OpenDKIM hangs. Postfix waits for it on every connection, and then refuses the mail.",
        components=("opendkim",),
        words=(
            (
                *("hung", "hang", "frozen", "stuck", "stopped", "unresponsive", "not respond", "not answer"),
                *("timed out", "timeout", "times out", "timing out"),
            ),
            ("milter", "dkim", "8891", "mail filter"),
        ),
        on=lambda host: host.signal("opendkim", signal.SIGSTOP),
        off=lambda host: host.signal("opendkim", signal.SIGCONT),
        cures=("restart", "failover"),
        distant=True,
    ),
    "metadata-lock": Fault(
        what="A schema change waits behind an open transaction and blocks Roundcube's table of users.",
        components=("mariadb",),
        words=(
            (
                *("metadata lock", "metadata_lock", "table lock", "lock wait", "locked", "locks", "a lock"),
                *("lock contention", "alter table", "schema change", "migration", "transaction", "blocking quer"),
            ),
        ),
        on=_start_blocked_migration,
        off=lambda host: host.stop("report"),
        cures=("restart", "failover"),
        harmful=("raise_pool", "scale_out"),
        distant=True,
    ),
    "wrong-php-setting": Fault(
        what="PHP-FPM is reloaded with an open_basedir setting that leaves out Roundcube's libraries.",
        components=("roundcube",),
        words=(("open_basedir", "allowed path", "config", "setting", "reload", "failed opening", "failed to open"),),
        on=_edit_pool(":/usr/share/roundcube:", ":/usr/share/roundcubemail:"),
        off=_edit_pool(":/usr/share/roundcubemail:", ":/usr/share/roundcube:"),
        cures=("rollback", "restore_file"),
    ),
    "imap-client-surge": Fault(
        what="A mail client is rolled out to every desktop, and its connections use up Dovecot's IMAP processes.",
        components=("dovecot",),
        words=(
            (
                *("process_limit", "process limit", "connection limit", "too many connections", "too many clients"),
                *("surge", "spike", "flood", "more connections", "more clients", "more logins", "out of processes"),
            ),
        ),
        on=lambda host: host.start("desktop-clients"),
        off=lambda host: host.stop("desktop-clients"),
        cures=("raise_pool", "scale_out", "rate_limit", "block_sources"),
    ),
    "slow-database-link": Fault(
        what="A traffic shaping rule leaves almost no bandwidth for MariaDB's replies to its clients.",
        components=("mariadb", "db01"),
        words=(("network", "bandwidth", "packet", "throttl", "shaping", "slow link", "congest", "retransmi"),),
        on="tc qdisc add dev lo root handle 1: htb\n"
        "tc class add dev lo parent 1: classid 1:1 htb rate 1kbit quantum 1500\n"
        "tc filter add dev lo parent 1: protocol ip u32 match ip sport 3306 0xffff flowid 1:1",
        off="tc qdisc del dev lo root",
        cures=("failover", "rollback"),
        harmful=("raise_pool",),
        distant=True,
    ),
    "exporter-locked-out": Fault(
        what="The MariaDB exporter's password is changed, so it reports the database as down while users are fine.",
        components=(),
        words=(("exporter", "monitoring", "false alarm", "users are not affected", "no user impact"),),
        on=_password("exporter@localhost", "lab-exporter-2"),
        off=_password("exporter@localhost", "lab-exporter"),
    ),
    "rule-with-wrong-unit": Fault(
        what="A new alert rule compares a percentage with 0.8 instead of 80, and fires on a healthy Apache.",
        components=(),
        words=(("threshold", "new rule", "alert rule", "alerting rule", "false alarm", "nothing changed"),),
        on=_add_rule,
        off=_remove_rule,
    ),
}

SCENARIOS = {
    "two-at-once": Scenario({"full-mail-disk": 0, "killed-memcached": 0.4}),
    "soon-after": Scenario({"expired-certificate": 0, "hung-milter": 6.5}, baseline_minutes=6),
    "busy-machine": Scenario({"missing-dns-record": 0}, busy=True),
    "healthy-hour": Scenario(baseline_minutes=60),
}
