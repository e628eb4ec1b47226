"""The programs of the telephone company, and the truth about its components."""

import re
from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import FAULTS

_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "uname")
_POSTGRESQL = "/etc/postgresql/15/main"


def _node_exporter(machine: str, disk: str | None = None) -> Program:
    """Return a node exporter that reports no file system except the machine's own disk."""
    collectors = " ".join(f"--collector.{name}" for name in _COLLECTORS)
    return Program(
        f"node-exporter-{machine}",
        f"exec prometheus-node-exporter --web.listen-address={machine}:9100 --web.disable-exporter-metrics"
        f" --collector.disable-defaults {collectors}"
        f" --collector.filesystem.mount-points-exclude='{_anything_but(disk) if disk else '.*'}'",
        user="prometheus",
        machine=machine,
    )


def _anything_but(path: str) -> str:
    """Return a pattern for all other paths. Go's regular expressions have no negative lookahead."""
    others = [f"{re.escape(path[:index])}([^{letter}]|$)" for index, letter in enumerate(path)]
    return f"^({'|'.join(others)}|{re.escape(path)}.)"


def _as_syslog(machine: str, name: str, path: str) -> str:
    """Return a redirection that stores a program's messages as syslog would."""
    return f"2> >(exec bash /srv/setup/syslog.sh {machine} {name} $$ >>{path})"


def _kamailio(role: str, machine: str) -> Program:
    name, config = f"kamailio-{role}", f"/etc/kamailio/{role}.cfg"
    return Program(
        name,
        f"exec kamailio -DD -E -m 32 -M 8 -f {config} -Y /run/{name}"
        f" {_as_syslog(machine, name, f'/var/log/kamailio/{role}.log')}",
        user="kamailio",
        ready=f"{machine}:9494",
        machine=machine,
        config=(config, "/etc/kamailio/dispatcher.list") if role == "edge" else (config,),
        check=f"kamailio -c -E -f {config} -Y /run/{name}",
    )


SYSTEM = System(
    folder=Path(__file__).parent,
    machines={
        "10.90.0.11": ("edge1", "sip.voice.example"),
        "10.90.0.12": ("media1",),
        "10.90.0.13": ("core1",),
        "10.90.0.14": ("app1",),
        "10.90.0.15": ("db1",),
    },
    disks={"/srv/data": 128, "/srv/postgresql": 512},
    debian=(
        "gunicorn",
        "kamailio",
        "kamailio-postgres-modules",
        "kamailio-utils-modules",
        "nftables",
        "nginx",
        "openssl",
        "postgresql",
        "prometheus-blackbox-exporter",
        "prometheus-nginx-exporter",
        "prometheus-node-exporter",
        "prometheus-postgres-exporter",
        "prometheus-redis-exporter",
        "python3-prometheus-client",
        "python3-psycopg2",
        "python3-redis",
        "redis-server",
        "rtpengine-daemon",
        "unbound",
    ),
    programs=(
        Program(
            "unbound",
            "exec unbound -d -p -c /etc/unbound/unbound.conf",
            ready="core1:53",
            before="bash /srv/setup/machines.sh",
            machine="core1",
            config=("/etc/unbound/unbound.conf", "/etc/unbound/zones/*.conf"),
            check="unbound-checkconf /etc/unbound/unbound.conf",
            reload="unbound-control reload",
        ),
        Program(
            "postgresql",
            f"exec postgres -c config_file={_POSTGRESQL}/postgresql.conf"
            " >>/var/log/postgresql/postgresql-15-main.log 2>&1",
            user="postgres",
            ready="db1:5432",
            before="runuser -u postgres -- initdb --no-sync -D /srv/postgresql/main",
            after="bash /srv/setup/databases.sh",
            machine="db1",
            config=(f"{_POSTGRESQL}/postgresql.conf", f"{_POSTGRESQL}/pg_hba.conf"),
            check=f"setpriv --reuid postgres postgres -C port -c config_file={_POSTGRESQL}/postgresql.conf",
            reload="psql -U postgres -c 'SELECT pg_reload_conf()'",
        ),
        Program(
            "redis-server",
            "exec redis-server /etc/redis/redis.conf",
            user="redis",
            ready="app1:6379",
            machine="app1",
            config=("/etc/redis/redis.conf",),
        ),
        Program(
            "rating",
            "exec gunicorn -c /etc/rating/gunicorn.conf.py rating:application >>/var/log/rating/rating.log 2>&1",
            user="rating",
            ready="app1:9200",
            machine="app1",
            config=("/etc/rating/rating.ini", "/etc/rating/blocked-prefixes.txt", "/etc/rating/gunicorn.conf.py"),
        ),
        Program(
            "nginx",
            "exec nginx -g 'daemon off;'",
            ready="app1:443",
            machine="app1",
            config=("/etc/nginx/nginx.conf",),
            check="nginx -t",
            reload="nginx -s reload",
        ),
        Program(
            "rtpengine-daemon",
            "exec rtpengine -f -E --no-log-timestamps --config-file /etc/rtpengine/rtpengine.conf"
            f" {_as_syslog('media1', 'rtpengine', '/var/log/rtpengine/rtpengine.log')}",
            user="rtpengine",
            ready="media1:2225",
            machine="media1",
            config=("/etc/rtpengine/rtpengine.conf",),
        ),
        _kamailio("core", "core1"),
        _kamailio("edge", "edge1"),
        Program(
            "cdr-export",
            "exec /usr/bin/python3 /srv/rating/cdr_export.py >>/srv/data/export/cdr-export.log",
            user="rating",
            autostart=False,
            machine="app1",
        ),
        _node_exporter("edge1"),
        _node_exporter("media1"),
        _node_exporter("core1"),
        _node_exporter("app1", "/srv/data"),
        _node_exporter("db1", "/srv/postgresql"),
        Program(
            "prometheus-nginx-exporter",
            "exec prometheus-nginx-exporter -web.listen-address=app1:9113"
            " -nginx.scrape-uri=http://app1:8081/stub_status",
            user="prometheus",
            machine="app1",
        ),
        Program(
            "prometheus-redis-exporter",
            "exec prometheus-redis-exporter -web.listen-address=app1:9121 -redis.addr=redis://app1:6379"
            " -redis.password=example-counters -redis-only-metrics",
            user="prometheus",
            machine="app1",
        ),
        Program(
            "prometheus-postgres-exporter",
            "DATA_SOURCE_NAME='postgresql://monitoring:example-monitoring@db1:5432/postgres?sslmode=disable'"
            " exec prometheus-postgres-exporter --web.listen-address=db1:9187 --disable-settings-metrics",
            user="prometheus",
            machine="db1",
        ),
        Program(
            "prometheus-blackbox-exporter",
            "exec prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml"
            " --web.listen-address=edge1:9115",
            user="prometheus",
            machine="edge1",
            config=("/etc/prometheus/blackbox.yml",),
            check="prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml --config.check",
        ),
        Program("load", "exec /usr/bin/python3 /srv/load.py calls"),
        Program("extra-load", "exec /usr/bin/python3 /srv/load.py loop", autostart=False),
        Program("report", "exec bash /srv/rating/report.sh", autostart=False, machine="db1"),
        Program(
            "migration",
            "PGAPPNAME=migrate exec psql -U postgres billing"
            " -c 'ALTER TABLE rates ADD COLUMN IF NOT EXISTS valid_until timestamptz'",
            autostart=False,
            machine="db1",
        ),
    ),
    logs={
        "kamailio-edge": ("/var/log/kamailio/edge.log",),
        "kamailio-core": ("/var/log/kamailio/core.log",),
        "rtpengine": ("/var/log/rtpengine/rtpengine.log",),
        "unbound": ("/var/log/unbound/unbound.log",),
        "nginx": ("/var/log/nginx/access.log", "/var/log/nginx/error.log"),
        "rating": ("/var/log/rating/rating.log",),
        "redis": ("/var/log/redis/redis-server.log",),
        "postgresql": ("/var/log/postgresql/postgresql-15-main.log",),
    },
    components={
        "kamailio-edge": ("sip.voice.example", "edge1:5060", "edge1:9494", "10.90.0.11:5060"),
        "kamailio-core": ("core1:5060", "core1:9494", "10.90.0.13:5060"),
        "rtpengine": ("rtpengine-daemon", "media1:2223", "media1:2225", "10.90.0.12:2223"),
        "unbound": ("dns", "ns.voice.internal", "core1:53", "10.90.0.13:53"),
        "nginx": (
            "prometheus-nginx-exporter",
            "rating.voice.internal",
            "rating.voice.internal:443",
            "app1:443",
            "app1:8081",
            "app1:9113",
            "10.90.0.14:443",
        ),
        "rating": ("gunicorn", "app1:8000", "app1:9200", "10.90.0.14:8000"),
        "redis": (
            "redis-server",
            "prometheus-redis-exporter",
            "counters.voice.internal",
            "counters.voice.internal:6379",
            "app1:6379",
            "app1:9121",
            "10.90.0.14:6379",
        ),
        "postgresql": (
            "postgres",
            "prometheus-postgres-exporter",
            "db.voice.internal",
            "db.voice.internal:5432",
            "db1:5432",
            "db1:9187",
            "10.90.0.15:5432",
        ),
        "carrier": ("gw.carrier.example", "10.90.2.10", "10.90.2.10:5060"),
        "edge1": ("10.90.0.11", "edge1:9100", "node-exporter-edge1"),
        "media1": ("10.90.0.12", "media1:9100", "node-exporter-media1"),
        "core1": ("10.90.0.13", "core1:9100", "node-exporter-core1"),
        "app1": ("10.90.0.14", "app1:9100", "node-exporter-app1", "cdr-export"),
        "db1": ("10.90.0.15", "db1:9100", "node-exporter-db1", "report", "migration"),
    },
    calls={
        "kamailio-edge": ("kamailio-core",),
        "kamailio-core": ("postgresql", "nginx", "rtpengine", "unbound", "carrier"),
        "nginx": ("rating",),
        "rating": ("postgresql", "redis", "unbound"),
    },
    faults=FAULTS,
    scenarios={name: Scenario({name: 0}, baseline_minutes=6) for name in FAULTS},
)
