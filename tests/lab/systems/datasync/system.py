"""The programs of the sync service, and the truth about how they depend on each other."""

import re
from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import FAULTS, PSQL

_DISKS = {
    "web1": ("/var/lib/varnish", 128),
    "web2": ("/var/lib/glewlwyd", 32),
    "db1": ("/srv/db1", 400),
    "db2": ("/srv/db2", 400),
}
_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "filefd", "vmstat", "uname", "time", "stat")
_MIGRATION_URL = "postgresql://kinto:lab-kinto@db1:5432/kinto"


def _postgres(machine: str, before: str, after: str | None = None) -> Program:
    return Program(
        f"postgres-{machine}",
        f"exec postgres -D /srv/{machine}/data -c config_file=/etc/postgresql/notes/postgresql.conf"
        f" -c listen_addresses={machine} -c unix_socket_directories=/run/postgresql/{machine}"
        f" >> /var/log/postgresql/postgresql-{machine}.log 2>&1",
        user="postgres",
        ready=f"{machine}:5432",
        before=f"""
            install -d -o postgres /run/postgresql/{machine} /var/log/postgresql
            chown postgres /srv/{machine}
            runuser -u postgres -- {before} -D /srv/{machine}/data
        """,
        after=after,
    )


def _kinto(machine: str, first: str = "") -> Program:
    """Return an instance of Kinto, which is started again after it exits, as a service manager would do."""
    serve = f"setpriv --reuid=www-data --regid=www-data --clear-groups pserve /etc/kinto/{machine}.ini"
    return Program(
        f"kinto-{machine}",
        f"exec unshare --uts sh -c 'hostname {machine}; while true; do {serve}; sleep 20; done'"
        f" >> /var/log/kinto/kinto-{machine}.log 2>&1",
        ready=f"{machine}:8888",
        before=f"""
            mkdir -p /var/log/kinto
            sed s/MACHINE/{machine}/ /etc/kinto/template.ini > /etc/kinto/{machine}.ini
            {first}
        """,
    )


def _postgres_exporter(machine: str) -> Program:
    return Program(
        f"postgres-exporter-{machine}",
        f"DATA_SOURCE_NAME='postgresql://monitor:lab-monitor@{machine}:5432/postgres?sslmode=disable'"
        f" exec prometheus-postgres-exporter --web.listen-address={machine}:9187"
        " --extend.query-path=/etc/prometheus/postgres-queries.yml",
        ready=f"{machine}:9187",
    )


def _node_exporter(machine: str) -> Program:
    """Return an exporter that reports the name and the disk of its own machine only."""
    disk = _DISKS[machine][0]
    other_paths = [f"{re.escape(disk[:length])}([^{letter}]|$)" for length, letter in enumerate(disk)]
    collectors = " ".join(f"--collector.{name}" for name in _COLLECTORS)
    return Program(
        f"node-exporter-{machine}",
        f"exec unshare --uts sh -c 'hostname {machine}; exec \"$@\"' sh prometheus-node-exporter"
        f" --web.listen-address={machine}:9100 --web.disable-exporter-metrics --collector.disable-defaults {collectors}"
        f" --collector.filesystem.mount-points-exclude='^({'|'.join(other_paths)}|{re.escape(disk)}.)'",
        ready=f"{machine}:9100",
    )


SYSTEM = System(
    folder=Path(__file__).parent,
    machines={
        "10.50.0.11": ("web1", "api.notes.test", "login.notes.test"),
        "10.50.0.12": ("web2",),
        "10.50.0.21": ("db1",),
        "10.50.0.22": ("db2",),
    },
    disks=dict(_DISKS.values()),
    debian=(
        "caddy",
        "glewlwyd",
        "memcached",
        "openssl",
        "pgpool2",
        "postgresql",
        "prometheus-blackbox-exporter",
        "prometheus-node-exporter",
        "prometheus-postgres-exporter",
        "prometheus-varnish-exporter",
        "sqlite3",
        "varnish",
    ),
    pypi=("kinto[postgresql,memcached,monitoring]==26.5.0",),
    programs=(
        _postgres(
            "db1",
            before="initdb --no-sync --encoding=UTF8",
            after=f"until pg_isready -qh db1; do sleep 0.3; done; {PSQL} -h /run/postgresql/db1 -f /srv/accounts.sql",
        ),
        _postgres(
            "db2",
            before="pg_basebackup --no-sync --checkpoint=fast --write-recovery-conf"
            " -d 'host=db1 user=replicator password=lab-replicator application_name=db2'",
            after="until pg_isready -qh db2; do sleep 0.3; done",
        ),
        Program(
            "pgpool",
            "exec pgpool -n -D -f /etc/pgpool2/pgpool.conf >> /var/log/pgpool/pgpool.log 2>&1",
            user="postgres",
            ready="db1:9999",
            before="""
                install -d -o postgres /var/log/pgpool
                for name in kinto reports; do
                    echo "$name:md5$(printf lab-$name$name | md5sum | cut -c-32)"
                done > /etc/pgpool2/pool_passwd
                chown -R postgres /etc/pgpool2
            """,
        ),
        Program(
            "memcached",
            "exec memcached -u memcache -m 64 -l web2 -p 11211 >> /var/log/memcached.log 2>&1",
            ready="web2:11211",
        ),
        Program(
            "glewlwyd",
            "exec glewlwyd --config-file=/etc/glewlwyd/glewlwyd.conf",
            user="glewlwyd",
            ready="web2:4593",
            before="""
                sqlite3 -cmd 'PRAGMA synchronous = OFF' /var/lib/glewlwyd/glewlwyd.db \\
                    < /usr/share/dbconfig-common/data/glewlwyd/install/sqlite3
                sqlite3 /var/lib/glewlwyd/glewlwyd.db "UPDATE g_user_module_instance
                    SET gumi_parameters = json_set(gumi_parameters, '$.pbkdf2-iterations', 5000)"
                chown -R glewlwyd /var/lib/glewlwyd /etc/glewlwyd
            """,
            after="/usr/bin/python3 /srv/load.py register",
        ),
        _kinto(
            "web1",
            first=f"KINTO_STORAGE_URL={_MIGRATION_URL} KINTO_PERMISSION_URL={_MIGRATION_URL}"
            " kinto migrate --ini /etc/kinto/web1.ini",
        ),
        _kinto("web2"),
        Program(
            "varnish",
            "exec varnishd -F -j unix,user=vcache -a web1:6081 -T 127.0.0.1:6082 -f /etc/varnish/default.vcl"
            " -s malloc,32m -p vsl_space=8M -p thread_pool_min=10 >> /var/log/varnish/varnishd.log 2>&1",
            ready="web1:6081",
            before="mkdir /var/log/varnish",
        ),
        Program("varnishncsa", "exec varnishncsa -t off -a -w /var/log/varnish/varnishncsa.log"),
        Program(
            "caddy",
            "exec caddy run --config /etc/caddy/Caddyfile >> /var/log/caddy/caddy.log 2>&1",
            ready="web1:443",
            before="""
                mkdir /var/log/caddy
                openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 \\
                    -subj /CN=api.notes.test -addext subjectAltName=DNS:api.notes.test,DNS:login.notes.test \\
                    -keyout /etc/caddy/notes.key -out /etc/caddy/notes.crt
            """,
        ),
        *map(_node_exporter, _DISKS),
        _postgres_exporter("db1"),
        _postgres_exporter("db2"),
        Program(
            "varnish-exporter", "exec prometheus-varnish-exporter -web.listen-address=web1:9131", ready="web1:9131"
        ),
        Program(
            "blackbox-exporter",
            "exec prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml"
            " --web.listen-address=127.0.0.1:9115",
            ready="127.0.0.1:9115",
        ),
        Program("load", "exec /usr/bin/python3 /srv/load.py users", before="/usr/bin/python3 /srv/load.py seed"),
        Program(
            "migration",
            f"exec psql '{_MIGRATION_URL}?application_name=migration' -f /srv/migration.sql",
            autostart=False,
        ),
        Program("report", "exec python /srv/report.py", autostart=False),
    ),
    logs={
        "caddy": ("/var/log/caddy/*.log",),
        "varnish": ("/var/log/varnish/*.log",),
        "kinto": ("/var/log/kinto/*.log",),
        "glewlwyd": ("/var/log/glewlwyd.log",),
        "memcached": ("/var/log/memcached.log",),
        "pgpool": ("/var/log/pgpool/pgpool.log",),
        "postgres": ("/var/log/postgresql/*.log",),
    },
    components={
        "caddy": ("srv0", "api.notes.test", "login.notes.test", "web1:443", "web1:2019", "10.50.0.11:443"),
        "varnish": ("varnishd", "varnishncsa", "varnish-exporter", "web1:6081", "web1:9131", "10.50.0.11:6081"),
        "kinto": (
            "kinto-web1",
            "kinto-web2",
            "kinto_web1",
            "kinto_web2",
            "waitress",
            "web1:8888",
            "web2:8888",
            "10.50.0.11:8888",
            "10.50.0.12:8888",
        ),
        "glewlwyd": ("oidc", "web2:4593", "web2:4594", "10.50.0.12:4593"),
        "memcached": ("memcache", "web2:11211", "10.50.0.12:11211"),
        "pgpool": ("pgpool2", "pgpool-ii", "db1:9999", "10.50.0.21:9999"),
        "postgres": (
            "postgresql",
            "postgresql-db1",
            "postgresql-db2",
            "postgres-exporter",
            "db1:5432",
            "db2:5432",
            "db1:9187",
            "db2:9187",
            "10.50.0.21:5432",
            "10.50.0.22:5432",
        ),
        "web1": ("10.50.0.11", "web1:9100"),
        "web2": ("10.50.0.12", "web2:9100"),
        "db1": ("10.50.0.21", "db1:9100"),
        "db2": ("10.50.0.22", "db2:9100"),
    },
    calls={
        "caddy": ("varnish", "glewlwyd"),
        "varnish": ("kinto",),
        "kinto": ("glewlwyd", "memcached", "pgpool"),
        "pgpool": ("postgres",),
    },
    faults=FAULTS,
    scenarios={
        "two-at-once": Scenario({"column-renamed": 0, "login-disk-out-of-inodes": 0.4}),
        "soon-after": Scenario({"primary-killed": 0, "pool-slots-leaked": 6.5}, baseline_minutes=6),
        "busy-machine": Scenario({"migration-holds-lock": 0}, busy=True),
        "healthy-hour": Scenario(baseline_minutes=60),
    },
)
