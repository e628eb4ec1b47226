"""The programs of the mail service, and the truth about its components."""

from pathlib import Path

from tests.lab.description import Program, System

from .faults import FAULTS, SCENARIOS

_WEB, _MX, _STORE, _DB = "10.20.0.11", "10.20.0.12", "10.20.0.13", "10.20.0.14"
_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "filefd", "vmstat", "uname", "time", "stat")


def _on(machine: str, command: str) -> str:
    """Return a command that runs under the host name of a machine."""
    return f"exec unshare --uts sh -c 'hostname {machine}; exec \"$@\"' - {command}"


def _node_exporter(machine: str, disk: str) -> Program:
    """Return a node exporter that reports one disk. Its filter has no negation, so it lists every other path."""
    others = "|".join([*(f"{disk[:length]}([^{letter}].*)?" for length, letter in enumerate(disk)), f"{disk}.+"])
    collectors = " ".join(f"--collector.{name}" for name in _COLLECTORS)
    command = (
        f"prometheus-node-exporter --web.listen-address={machine}:9100 --collector.disable-defaults {collectors}"
        f" '--collector.filesystem.mount-points-exclude=^({others})$'"
    )
    return Program(f"node-exporter-{machine}", _on(machine, command))


_SERVICES = (
    Program("rsyslog", _on("mx01", "rsyslogd -n"), before="bash /srv/prepare.sh"),
    Program("named", _on("db01", "named -f -4 -n 1 -u bind -L /var/log/named/named.log"), ready=f"{_DB}:53"),
    Program(
        "mariadb",
        _on("db01", "mariadbd"),
        ready=f"{_DB}:3306",
        before="mariadb-install-db --skip-test-db --skip-name-resolve",
        after="mariadb < /srv/accounts.sql; mariadb roundcube < /usr/share/roundcube/SQL/mysql.initial.sql",
    ),
    Program(
        "memcached",
        f"exec memcached -l {_WEB} -m 64 -t 2 -u memcache >> /var/log/memcached.log 2>&1",
        ready=f"{_WEB}:11211",
    ),
    Program("dovecot", _on("store01", "dovecot -F"), ready=f"{_STORE}:24"),
    Program("opendkim", _on("mx01", "opendkim -f -x /etc/opendkim.conf"), ready=f"{_MX}:8891"),
    Program("postfix", _on("mx01", "postfix start-fg"), ready=f"{_MX}:25"),
    Program("php-fpm", _on("web01", "php-fpm8.2 --nodaemonize"), ready=f"{_WEB}:9000"),
    Program("apache", _on("web01", "apache2 -DFOREGROUND"), ready=f"{_WEB}:443"),
)
_EXPORTERS = (
    _node_exporter("web01", "/var/lib/roundcube/temp"),
    _node_exporter("mx01", "/var/spool/postfix"),
    _node_exporter("store01", "/srv/vmail"),
    _node_exporter("db01", "/var/lib/mysql"),
    Program(
        "apache-exporter",
        "exec prometheus-apache-exporter --telemetry.address=web01:9117"
        " '--scrape_uri=http://web01:8080/server-status?auto'",
    ),
    Program("postfix-exporter", "exec prometheus-postfix-exporter --web.listen-address=mx01:9154"),
    Program(
        "mysqld-exporter",
        "DATA_SOURCE_NAME='exporter:lab-exporter@unix(/run/mysqld/mysqld.sock)/' exec prometheus-mysqld-exporter"
        " --web.listen-address=db01:9104 --collect.info_schema.processlist",
    ),
    Program(
        "bind-exporter",
        "exec prometheus-bind-exporter --web.listen-address=db01:9119 --bind.stats-url=http://127.0.0.1:8053/"
        " --bind.stats-groups=server,view",
    ),
    Program(
        "blackbox-exporter",
        "exec prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml"
        " --web.listen-address=127.0.0.1:9115",
        ready="127.0.0.1:9115",
    ),
)
_CLIENTS = (
    Program("load", "exec /usr/bin/python3 /srv/load.py"),
    Program("desktop-clients", "exec /usr/bin/python3 /srv/desktop_clients.py", autostart=False),
    Program(
        "report",
        "(echo 'BEGIN; SELECT COUNT(*) FROM users;'; sleep 3600) | mariadb -u reports -plab-reports -h db01 roundcube",
        autostart=False,
    ),
    Program(
        "migration",
        "exec mariadb roundcube -e 'ALTER TABLE users ADD COLUMN IF NOT EXISTS department VARCHAR(64)'",
        autostart=False,
    ),
)


def _names(*names: str, hosts: tuple[str, ...] = ()) -> tuple[str, ...]:
    """Return the names, followed by the short and the full form of each name in the zone."""
    return (*names, *hosts, *(f"{host}.corp.example" for host in hosts))


SYSTEM = System(
    folder=Path(__file__).parent,
    machines={_WEB: ("web01",), _MX: ("mx01",), _STORE: ("store01",), _DB: ("db01",)},
    disks={"/var/lib/roundcube/temp": 64, "/var/spool/postfix": 128, "/srv/vmail": 128, "/var/lib/mysql": 256},
    programs=(*_SERVICES, *_EXPORTERS, *_CLIENTS),
    logs={
        "apache": ("/var/log/apache2/*.log",),
        "roundcube": ("/var/log/roundcube/*.log",),
        "php-fpm": ("/var/log/php8.2-fpm.log",),
        "memcached": ("/var/log/memcached.log",),
        "postfix": ("/var/log/mail.log",),
        "opendkim": ("/var/log/opendkim.log",),
        "dovecot": ("/var/log/dovecot.log",),
        "mariadb": ("/var/log/mysql/error.log",),
        "bind": ("/var/log/named/named.log",),
    },
    components={
        "apache": ("apache2", "httpd", "apache-exporter", "apache_exporter"),
        "roundcube": _names("php-fpm", "phpfpm", "php_fpm", "php-fpm8.2", "php", "fpm", hosts=("webmail",)),
        "memcached": _names("memcache", hosts=("cache",)),
        "postfix": _names("postfix-exporter", "postfix_exporter", "smtpd", hosts=("smtp",)),
        "opendkim": _names("milter", hosts=("dkim",)),
        "dovecot": _names("lmtp", hosts=("imap",)),
        "mariadb": _names("mysql", "mysqld", "mariadbd", "mysqld-exporter", "mysqld_exporter", hosts=("sql",)),
        "bind": _names("bind9", "named", "dns", "bind-exporter", "bind_exporter", hosts=("ns1",)),
        "web01": (_WEB, "web01.corp.example"),
        "mx01": (_MX, "mx01.corp.example"),
        "store01": (_STORE, "store01.corp.example"),
        "db01": (_DB, "db01.corp.example"),
    },
    calls={
        "apache": ("roundcube",),
        "roundcube": ("memcached", "mariadb", "dovecot", "postfix", "bind"),
        "postfix": ("opendkim", "mariadb", "dovecot", "bind"),
        "dovecot": ("mariadb", "bind"),
    },
    faults=FAULTS,
    scenarios=SCENARIOS,
    debian=(
        *("apache2", "php-fpm", "php-mysql", "php-memcached", "roundcube-core", "roundcube-mysql", "memcached"),
        *("postfix", "postfix-mysql", "opendkim", "dovecot-imapd", "dovecot-lmtpd", "dovecot-mysql"),
        *("mariadb-server", "bind9", "rsyslog", "openssl", "python3"),
        *(f"prometheus-{name}-exporter" for name in ("apache", "bind", "blackbox", "mysqld", "node", "postfix")),
    ),
)
