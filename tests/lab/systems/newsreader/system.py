"""The programs of the feed reader, and the truth about its components."""

from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import FAULTS

_POSTGRES_CONFIG = "/etc/postgresql/15/main"
_TT_RSS_CONFIG = ("/etc/tt-rss/config.php", "/etc/tt-rss/database.php")
_CHECK_TT_RSS = " && ".join(f"php -l {file}" for file in _TT_RSS_CONFIG)


def _node_exporter(machine: str, *more: str) -> Program:
    collectors = " ".join(f"--collector.{name}" for name in ("cpu", "meminfo", "loadavg", "uname", *more))
    return Program(
        f"prometheus-node-exporter@{machine}",
        f"exec prometheus-node-exporter --web.listen-address={machine}:9100 --web.disable-exporter-metrics"
        f" --collector.disable-defaults {collectors}",
        user="prometheus",
        machine=machine,
    )


def _machine(name: str, address: str, *more: str) -> tuple[str, ...]:
    """Return the other names of a machine."""
    return (address, f"{name}:9100", f"prometheus-node-exporter@{name}", *more)


SYSTEM = System(
    folder=Path(__file__).parent,
    machines={
        "10.64.0.11": ("edge1", "reader.example.com"),
        "10.64.0.12": ("app1",),
        "10.64.0.13": ("worker1",),
        "10.64.0.14": ("db1",),
        "10.64.0.15": ("gw1",),
    },
    disks={"/var/lib/postgresql": 128},
    debian=(
        "dbconfig-no-thanks",
        "haproxy",
        "nftables",
        "nginx",
        "openssl",
        "pgbouncer",
        "php",
        "php8.2-curl",
        "php8.2-fpm",
        "php8.2-pgsql",
        "postgresql-15",
        "prometheus-blackbox-exporter",
        "prometheus-nginx-exporter",
        "prometheus-node-exporter",
        "prometheus-postgres-exporter",
        "prometheus-squid-exporter",
        "squid",
        "tt-rss",
        "unbound",
    ),
    programs=(
        Program("internet", "exec /usr/bin/python3 /srv/internet.py", before="bash /srv/setup/machines.sh"),
        Program(
            "nftables",
            "nft -f /etc/nftables.conf && exec sleep infinity",
            machine="db1",
            config=("/etc/nftables.conf",),
            check="nft -c -f /etc/nftables.conf",
            reload="nft -f /etc/nftables.conf",
        ),
        Program(
            "unbound",
            "exec unbound -d -c /etc/unbound/unbound.conf",
            ready="gw1:53",
            machine="gw1",
            config=("/etc/unbound/unbound.conf",),
            check="unbound-checkconf /etc/unbound/unbound.conf",
            reload="kill -HUP $(cat /run/unbound.pid)",
        ),
        Program(
            "squid",
            "exec squid -N -f /etc/squid/squid.conf",
            ready="gw1:3128",
            machine="gw1",
            config=("/etc/squid/squid.conf", "/etc/squid/*.acl"),
            check="squid -k parse",
            reload="squid -k reconfigure",
        ),
        Program(
            "postgresql",
            f"exec postgres -D /var/lib/postgresql/15/main -c config_file={_POSTGRES_CONFIG}/postgresql.conf"
            " >>/var/log/postgresql/postgresql-15-main.log 2>&1",
            user="postgres",
            ready="db1:5432",
            before="runuser -u postgres -- initdb --no-sync --wal-segsize=1 -E UTF8 /var/lib/postgresql/15/main",
            after="bash /srv/setup/database.sh",
            machine="db1",
            config=(f"{_POSTGRES_CONFIG}/postgresql.conf", f"{_POSTGRES_CONFIG}/pg_hba.conf"),
            reload="runuser -u postgres -- pg_ctl reload -D /var/lib/postgresql/15/main",
        ),
        Program(
            "pgbouncer",
            "exec pgbouncer -q /etc/pgbouncer/pgbouncer.ini",
            user="postgres",
            ready="db1:6432",
            machine="db1",
            config=("/etc/pgbouncer/pgbouncer.ini", "/etc/pgbouncer/userlist.txt"),
            reload="kill -HUP $(cat /run/postgresql/pgbouncer.pid)",
        ),
        Program(
            "php8.2-fpm",
            "exec php-fpm8.2 --nodaemonize --fpm-config /etc/php/8.2/fpm/php-fpm.conf",
            ready="app1:9000",
            machine="app1",
            config=(
                "/etc/php/8.2/fpm/php-fpm.conf",
                "/etc/php/8.2/fpm/pool.d/tt-rss.conf",
                "/etc/php/8.2/fpm/conf.d/*.ini",
                *_TT_RSS_CONFIG,
            ),
            check=f"php-fpm8.2 -t && {_CHECK_TT_RSS}",
            reload="kill -USR2 $(cat /run/php/php8.2-fpm.pid)",
        ),
        Program(
            "nginx",
            "exec nginx -g 'daemon off;'",
            ready="app1:80",
            machine="app1",
            config=("/etc/nginx/nginx.conf",),
            check="nginx -t",
            reload="nginx -s reload",
        ),
        Program(
            "haproxy",
            "exec haproxy -W -db -f /etc/haproxy/haproxy.cfg -p /run/haproxy.pid"
            " > >(sed -u 's/^<[0-9]*>//' >>/var/log/haproxy.log)",
            ready="edge1:8404",
            machine="edge1",
            config=("/etc/haproxy/haproxy.cfg",),
            check="haproxy -c -f /etc/haproxy/haproxy.cfg",
            reload="kill -USR2 $(cat /run/haproxy.pid)",
        ),
        Program(
            "tt-rss",
            "cd /usr/share/tt-rss/www && exec php update.php --daemon >>/var/log/tt-rss/update.log 2>&1",
            user="www-data",
            machine="worker1",
            config=_TT_RSS_CONFIG,
            check=_CHECK_TT_RSS,
        ),
        Program(
            "archive-articles",
            "exec /usr/bin/python3 /srv/jobs/archive_articles.py",
            user="postgres",
            autostart=False,
            machine="db1",
        ),
        _node_exporter("edge1"),
        _node_exporter("app1"),
        _node_exporter("worker1"),
        _node_exporter("db1", "filesystem"),
        _node_exporter("gw1"),
        Program(
            "prometheus-nginx-exporter",
            "exec prometheus-nginx-exporter -web.listen-address=app1:9113"
            " -nginx.scrape-uri=http://app1:8081/stub_status",
            user="prometheus",
            machine="app1",
        ),
        Program(
            "prometheus-postgres-exporter",
            "set -a; . /etc/default/prometheus-postgres-exporter; exec prometheus-postgres-exporter $ARGS",
            user="prometheus",
            machine="db1",
            config=("/etc/default/prometheus-postgres-exporter", "/etc/prometheus/postgres-queries.yml"),
        ),
        Program(
            "prometheus-squid-exporter",
            "exec prometheus-squid-exporter -listen gw1:9301 -squid-hostname gw1 -extractservicetimes=false",
            user="prometheus",
            machine="gw1",
        ),
        Program(
            "prometheus-blackbox-exporter",
            "exec prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml"
            " --web.listen-address=gw1:9115",
            user="prometheus",
            machine="gw1",
            config=("/etc/prometheus/blackbox.yml",),
            check="prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml --config.check",
        ),
        Program("load", "exec /usr/bin/python3 /srv/load.py readers"),
        Program("load-2", "exec /usr/bin/python3 /srv/load.py sync", autostart=False),
        Program("load-3", "exec /usr/bin/python3 /srv/load.py crawl", autostart=False),
    ),
    logs={
        "haproxy": ("/var/log/haproxy.log",),
        "nginx": ("/var/log/nginx/access.log", "/var/log/nginx/error.log"),
        "php-fpm": ("/var/log/php8.2-fpm.log", "/var/log/php/tt-rss-*.log"),
        "tt-rss-updater": ("/var/log/tt-rss/update.log",),
        "pgbouncer": ("/var/log/postgresql/pgbouncer.log",),
        "postgresql": ("/var/log/postgresql/postgresql-15-main.log",),
        "squid": ("/var/log/squid/access.log", "/var/log/squid/cache.log"),
        "unbound": ("/var/log/unbound/unbound.log",),
    },
    components={
        "haproxy": ("https_in", "reader.example.com", "edge1:443", "edge1:8404", "10.64.0.11:443"),
        "nginx": ("web", "prometheus-nginx-exporter", "app1:80", "app1:8081", "app1:9113", "10.64.0.12:80"),
        "php-fpm": ("php8.2-fpm", "php", "fpm", "app1:9000", "10.64.0.12:9000"),
        "tt-rss-updater": ("tt-rss", "updater", "update.php", "update daemon"),
        "pgbouncer": ("db1:6432", "10.64.0.14:6432"),
        "postgresql": ("postgres", "prometheus-postgres-exporter", "db1:5432", "db1:9187", "10.64.0.14:5432"),
        "squid": ("prometheus-squid-exporter", "gw1:3128", "gw1:9301", "10.64.0.15:3128"),
        "unbound": ("dns", "resolver", "gw1:53", "10.64.0.15:53"),
        "edge1": _machine("edge1", "10.64.0.11"),
        "app1": _machine("app1", "10.64.0.12"),
        "worker1": _machine("worker1", "10.64.0.13"),
        "db1": _machine("db1", "10.64.0.14", "nftables", "archive-articles"),
        "gw1": _machine("gw1", "10.64.0.15", "prometheus-blackbox-exporter", "gw1:9115"),
    },
    calls={
        "haproxy": ("nginx",),
        "nginx": ("php-fpm",),
        "php-fpm": ("pgbouncer", "squid", "unbound"),
        "tt-rss-updater": ("pgbouncer", "squid", "unbound"),
        "pgbouncer": ("postgresql",),
        "squid": ("unbound",),
    },
    faults=FAULTS,
    scenarios={name: Scenario({name: 0}, baseline_minutes=6) for name in FAULTS},
)
