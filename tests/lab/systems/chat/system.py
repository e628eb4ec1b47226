"""The programs of the chat system, and the truth about its components."""

import re
from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import FAULTS

_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "filefd", "vmstat", "uname", "time", "stat")
_SYNAPSE_CONFIG = "-c /etc/matrix-synapse/homeserver.yaml"


def _node_exporter(machine: str, disk: str | None = None) -> Program:
    """Return a node exporter that reports no file system except the machine's own disk."""
    collectors = " ".join(f"--collector.{name}" for name in _COLLECTORS)
    return Program(
        f"node-exporter-{machine}",
        f"prometheus-node-exporter --web.listen-address={machine}:9100 --web.disable-exporter-metrics"
        f" --collector.disable-defaults {collectors}"
        f" --collector.filesystem.mount-points-exclude='{_anything_but(disk) if disk else '.*'}'",
        user="prometheus",
    )


def _anything_but(path: str) -> str:
    """Return a pattern for all other paths. Go's regular expressions have no negative lookahead."""
    others = [f"{re.escape(path[:index])}([^{letter}]|$)" for index, letter in enumerate(path)]
    return f"^({'|'.join(others)}|{re.escape(path)}.)"


SYSTEM = System(
    folder=Path(__file__).parent,
    machines={
        "10.30.0.11": ("edge1",),
        "10.30.0.12": ("app1",),
        "10.30.0.13": ("db1",),
        "10.30.0.14": ("infra1",),
    },
    disks={"/srv/media": 128, "/srv/postgresql": 512},
    debian=(
        "dnsmasq-base",
        "faketime",
        "haproxy",
        "ldap-utils",
        "openssl",
        "pgbouncer",
        "postgresql",
        "prometheus-blackbox-exporter",
        "prometheus-node-exporter",
        "prometheus-postgres-exporter",
        "prometheus-redis-exporter",
        "redis-server",
        "slapd",
        "squid",
    ),
    pypi=(
        "matrix-synapse[redis,url-preview]==1.120.2",
        "psycopg2-binary",
        "matrix-synapse-ldap3",
        "Twisted==24.7.0",
        "prometheus-client==0.21.0",
        "pyOpenSSL==24.2.1",
        "setuptools<80",
        "txredisapi==1.4.10",
    ),
    programs=(
        Program(
            "dnsmasq",
            "dnsmasq --keep-in-foreground --conf-file=/etc/dnsmasq.conf",
            ready="infra1:53",
            before="bash /srv/setup/machines.sh",
        ),
        Program(
            "slapd",
            "slapd -f /etc/ldap/slapd.conf -h ldap://infra1:389 -u openldap -g openldap -d stats 2>>/var/log/slapd.log",
            ready="infra1:389",
            before="bash /srv/setup/directory.sh",
        ),
        Program(
            "postgres",
            "postgres -D /srv/postgresql/main -c config_file=/etc/postgresql/chat.conf"
            " 2>>/var/log/postgresql/postgresql-15-main.log",
            user="postgres",
            ready="db1:5432",
            before="runuser -u postgres -- initdb --no-sync --locale=C -E UTF8 -D /srv/postgresql/main",
            after=lambda host: host.run(
                "until pg_isready -q; do sleep 0.3; done; psql -f /srv/setup/database.sql", user="postgres"
            ),
        ),
        Program("pgbouncer", "pgbouncer -q /etc/pgbouncer/pgbouncer.ini", user="postgres", ready="db1:6432"),
        Program("redis", "redis-server /etc/redis/chat.conf", user="redis", ready="db1:6379"),
        Program(
            "websites",
            "/usr/bin/python3 -m http.server --bind 198.51.100.20 --directory /srv/websites 80",
            ready="198.51.100.20:80",
            before="ip address add 198.51.100.20/32 dev lo",
        ),
        Program("squid", "squid -N -f /etc/squid/squid.conf", ready="edge1:3128"),
        Program(
            "synapse",
            f"http_proxy=http://edge1:3128 no_proxy=app1 python -m synapse.app.homeserver {_SYNAPSE_CONFIG}",
            user="synapse",
            ready="app1:8008",
        ),
        Program(
            "synapse-sync",
            f"python -m synapse.app.generic_worker {_SYNAPSE_CONFIG} -c /etc/matrix-synapse/sync.yaml",
            user="synapse",
            ready="app1:8083",
        ),
        Program(
            "haproxy",
            # Like a syslog daemon, sed removes the priority from the start of each line.
            "exec haproxy -W -db -p /run/haproxy.pid -f /etc/haproxy/haproxy.cfg"
            " > >(sed -u 's/^<[0-9]*>//' >>/var/log/haproxy.log)",
            ready="edge1:8404",
            before="bash /srv/setup/certificates.sh",
        ),
        _node_exporter("edge1"),
        _node_exporter("app1", "/srv/media"),
        _node_exporter("db1", "/srv/postgresql"),
        _node_exporter("infra1"),
        Program(
            "postgres-exporter",
            "DATA_SOURCE_NAME=$(cat /etc/prometheus/postgres.url)"
            " prometheus-postgres-exporter --web.listen-address=db1:9187",
            user="prometheus",
        ),
        Program(
            "redis-exporter",
            "prometheus-redis-exporter -web.listen-address=db1:9121 -redis.addr=redis://db1:6379"
            " -redis.password=example-admin",
            user="prometheus",
        ),
        Program(
            "blackbox-exporter",
            "prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml --web.listen-address=infra1:9115",
            user="prometheus",
        ),
        Program(
            "load",
            "/usr/bin/python3 /srv/load.py run",
            # The logs of the first start are mostly schema migrations, which log rotation would have removed long ago.
            before="/usr/bin/python3 /srv/load.py prepare; truncate -s 0 /var/log/matrix-synapse/*.log",
        ),
    ),
    logs={
        "haproxy": ("/var/log/haproxy.log",),
        "synapse": ("/var/log/matrix-synapse/homeserver.log",),
        "synapse-sync": ("/var/log/matrix-synapse/sync.log",),
        "pgbouncer": ("/var/log/postgresql/pgbouncer.log",),
        "postgres": ("/var/log/postgresql/postgresql-*.log",),
        "redis": ("/var/log/redis/redis-server.log",),
        "slapd": ("/var/log/slapd.log",),
        "squid": ("/var/log/squid/access.log", "/var/log/squid/cache.log"),
        "dnsmasq": ("/var/log/dnsmasq.log",),
    },
    components={
        "haproxy": ("matrix_https", "chat.corp.example", "edge1:443", "edge1:8404"),
        "synapse": ("synapse_main", "synapse-main", "matrix-synapse", "homeserver", "master", "main", "app1:9000"),
        "synapse-sync": ("synapse_sync", "sync1", "generic_worker", "synapse-worker", "app1:9001"),
        "pgbouncer": ("db1:6432",),
        "postgres": ("postgresql", "postgres-exporter", "pg", "db1:5432", "db1:9187"),
        "redis": ("redis-server", "redis_exporter", "db1:6379", "db1:9121"),
        "slapd": ("ldap", "openldap", "ldap.corp.example", "infra1:389"),
        "squid": ("edge1:3128",),
        "dnsmasq": ("dns", "infra1:53"),
        "edge1": ("10.30.0.11", "edge1:9100"),
        "app1": ("10.30.0.12", "app1:9100"),
        "db1": ("10.30.0.13", "db1:9100"),
        "infra1": ("10.30.0.14", "infra1:9100"),
    },
    calls={
        "haproxy": ("synapse", "synapse-sync"),
        "synapse": ("pgbouncer", "redis", "slapd", "squid", "dnsmasq"),
        "synapse-sync": ("pgbouncer", "redis", "synapse"),
        "pgbouncer": ("postgres",),
        "squid": ("dnsmasq",),
    },
    faults=FAULTS,
    scenarios={
        "two-at-once": Scenario({"bind-password-rotated": 0, "worker-killed": 0.4}),
        "soon-after": Scenario({"proxy-hung": 0, "database-read-only": 6.5}, baseline_minutes=6),
        "busy-machine": Scenario({"table-locked": 0}, busy=True),
        "healthy-hour": Scenario(baseline_minutes=60),
    },
)
