"""The programs of the ticket shop, and the truth about how they depend on each other."""

import re
from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import FAULTS, PSQL

_DISKS = {"/srv/pretix": 256, "/var/spool/haraka": 128, "/srv/queue": 512, "/srv/postgres": 768}
_DISK_OF = dict(zip(("web1", "worker1", "queue1", "db1"), _DISKS, strict=True))
_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "filefd", "vmstat", "uname", "time", "stat")


def _node_exporter(machine: str) -> Program:
    collectors = " ".join(f"--collector.{name}" for name in _COLLECTORS)
    return Program(
        f"node-exporter-{machine}",
        f"exec unshare --uts sh -c 'hostname {machine}; exec \"$@\"' sh prometheus-node-exporter"
        f" --web.listen-address={machine}:9100 --web.disable-exporter-metrics --collector.disable-defaults {collectors}"
        f" --collector.filesystem.mount-points-exclude='{_all_paths_except(_DISK_OF[machine])}'",
        ready=f"{machine}:9100",
    )


def _all_paths_except(path: str) -> str:
    """Return a pattern for every other path. Go's regular expressions have no negative lookahead."""
    others = [f"{re.escape(path[:length])}([^{letter}]|$)" for length, letter in enumerate(path)]
    return f"^({'|'.join(others)}|{re.escape(path)}.)"


SYSTEM = System(
    folder=Path(__file__).parent,
    machines={
        "10.40.0.11": ("web1", "tickets.example.test"),
        "10.40.0.12": ("worker1",),
        "10.40.0.13": ("queue1",),
        "10.40.0.14": ("db1",),
    },
    disks=_DISKS,
    debian=(
        "nginx",
        "postgresql",
        "prometheus-blackbox-exporter",
        "prometheus-nginx-exporter",
        "prometheus-node-exporter",
        "prometheus-postgres-exporter",
        "prometheus-redis-exporter",
        "rabbitmq-server",
        "redis-server",
    ),
    pypi=("pretix==2025.1.0", "gunicorn==23.0.0", "setuptools<81"),
    npm=("Haraka@3.1.1",),
    programs=(
        Program(
            "postgres",
            "exec postgres --config-file=/etc/postgresql/shop/postgresql.conf"
            " >> /var/log/postgresql/postgresql-15-main.log 2>&1",
            user="postgres",
            ready="db1:5432",
            before="""
                install -d -o postgres -m 755 /var/log/postgresql /srv/postgres /run/postgresql
                install -d -o rabbitmq /var/log/rabbitmq /srv/queue/rabbitmq
                install -d -o redis /var/log/redis /srv/queue/redis
                install -d -o www-data /var/log/{nginx,pretix} /srv/pretix
                install -d -o mail /var/log/haraka /var/spool/haraka
                runuser -u postgres -- initdb --no-sync -E UTF8 --locale=C.UTF-8 /srv/postgres/main
            """,
            after=f"""
                until pg_isready -q -h db1; do sleep 0.3; done
                {PSQL} -d postgres -c "create user pretix password 'lab-pretix'" \\
                    -c "create user reports password 'lab-reports' in role pg_read_all_data" \\
                    -c "create user prometheus password 'lab-prometheus' in role pg_monitor" \\
                    -c "create database pretix owner pretix"
            """,
        ),
        Program(
            "redis",
            "exec redis-server /etc/redis/redis.conf",
            user="redis",
            ready="queue1:6379",
            before="chmod 755 /etc/redis",
        ),
        Program(
            "rabbitmq",
            "ulimit -n 4096; exec /usr/lib/rabbitmq/bin/rabbitmq-server",
            user="rabbitmq",
            ready="queue1:5672",
        ),
        Program(
            "haraka",
            "YES_REALLY_DO_DISCARD=1 exec haraka -c /etc/haraka >> /var/log/haraka/haraka.log 2>&1",
            user="mail",
            ready="worker1:2525",
            before="chown -R mail /etc/haraka",
        ),
        Program(
            "pretix-web",
            "exec gunicorn pretix.wsgi --config /etc/pretix/gunicorn.py >> /var/log/pretix/web.log 2>&1",
            user="www-data",
            ready="web1:8345",
            before="bash /srv/fill-database.sh",
        ),
        Program(
            "pretix-worker",
            "exec celery -A pretix.celery_app worker -l info -c 2 -n celery@worker1 --without-gossip --without-mingle"
            " --without-heartbeat >> /var/log/pretix/worker.log 2>&1",
            user="www-data",
            after="timeout 240 sh -c 'until grep -qs \"worker1 ready\" /var/log/pretix/worker.log; do sleep 1; done'",
        ),
        Program("nginx", "exec nginx -g 'daemon off;'", ready="web1:80"),
        *map(_node_exporter, _DISK_OF),
        Program(
            "nginx-exporter",
            "exec prometheus-nginx-exporter -web.listen-address=web1:9113"
            " -nginx.scrape-uri=http://web1:8080/stub_status",
            ready="web1:9113",
        ),
        Program(
            "postgres-exporter",
            "DATA_SOURCE_NAME='postgresql://prometheus:lab-prometheus@db1/postgres?sslmode=disable'"
            " exec prometheus-postgres-exporter --web.listen-address=db1:9187",
            ready="db1:9187",
        ),
        Program(
            "redis-exporter",
            "exec prometheus-redis-exporter -web.listen-address=queue1:9121 -redis.addr=redis://queue1:6379",
            ready="queue1:9121",
        ),
        Program(
            "blackbox-exporter",
            "exec prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml"
            " --web.listen-address=127.0.0.1:9115",
            ready="127.0.0.1:9115",
        ),
        Program("load", "exec /usr/bin/python3 /srv/load.py"),
        *(Program(job, f"exec bash /srv/jobs.sh {job}", autostart=False) for job in ("backfill", "reports", "clicks")),
    ),
    logs={
        "nginx": ("/var/log/nginx/*.log",),
        "pretix": ("/var/log/pretix/web.log",),
        "pretix-worker": ("/var/log/pretix/worker.log",),
        "rabbitmq": ("/var/log/rabbitmq/*.log",),
        "redis": ("/var/log/redis/redis-server.log",),
        "postgres": ("/var/log/postgresql/*.log",),
        "haraka": ("/var/log/haraka/haraka.log",),
    },
    components={
        "nginx": ("nginx-exporter", "tickets.example.test", "web1:80", "web1:9113"),
        "pretix": ("pretix-web", "gunicorn", "web1:8080", "web1:8345", "10.40.0.11:8345"),
        "pretix-worker": ("worker", "celery", "celery@worker1"),
        "rabbitmq": ("rabbit", "rabbit@queue1", "amqp", "queue1:5672", "10.40.0.13:5672", "queue1:15692"),
        "redis": ("redis-server", "redis-exporter", "queue1:6379", "10.40.0.13:6379", "queue1:9121"),
        "postgres": ("postgresql", "postgres-exporter", "db1:5432", "10.40.0.14:5432", "db1:9187"),
        "haraka": ("smtp", "worker1:2525", "10.40.0.12:2525"),
        "web1": ("10.40.0.11",),
        "worker1": ("10.40.0.12",),
        "queue1": ("10.40.0.13",),
        "db1": ("10.40.0.14",),
    },
    calls={
        "nginx": ("pretix",),
        "pretix": ("postgres", "redis", "rabbitmq"),
        "pretix-worker": ("postgres", "redis", "rabbitmq", "haraka"),
    },
    faults=FAULTS,
    scenarios={
        "two-at-once": Scenario({"smtp-password-rotated": 0, "database-connections-leaked": 0.4}),
        "soon-after": Scenario({"redis-memory-full": 0, "worker-killed": 6.5}, baseline_minutes=6),
        "busy-machine": Scenario({"column-renamed": 0}, busy=True),
        "healthy-hour": Scenario(baseline_minutes=60),
    },
)
