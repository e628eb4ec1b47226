"""The programs of the magazine, and the truth about its components."""

import re
from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import FAULTS

_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "filefd", "vmstat", "uname", "time", "stat")


def _node_exporter(machine: str, disk: str | None = None, options: str = "") -> Program:
    """Return a node exporter that reports no file system except the machine's own disk."""
    collectors = " ".join(f"--collector.{name}" for name in _COLLECTORS)
    return Program(
        f"node-exporter-{machine}",
        f"prometheus-node-exporter --web.listen-address={machine}:9100 --web.disable-exporter-metrics"
        f" --collector.disable-defaults {collectors} {options}"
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
        "10.60.0.11": ("edge1", "www.magazine.example"),
        "10.60.0.12": ("web1",),
        "10.60.0.13": ("db1",),
        "198.51.100.40": ("api.weather.example",),
    },
    disks={"/srv/data": 96, "/srv/mysql": 512},
    debian=(
        "apache2-bin",
        "cron",
        "curl",
        "mariadb-server",
        "mtail",
        "nginx",
        "openssl",
        "php8.2-cli",
        "php8.2-curl",
        "php8.2-fpm",
        "php8.2-mbstring",
        "php8.2-redis",
        "php8.2-xml",
        "prometheus-apache-exporter",
        "prometheus-blackbox-exporter",
        "prometheus-mysqld-exporter",
        "prometheus-nginx-exporter",
        "prometheus-node-exporter",
        "prometheus-redis-exporter",
        "prometheus-varnish-exporter",
        "redis-server",
        "sphinxsearch",
        "varnish",
        "wordpress",
        "wordpress-theme-twentytwentyone",
    ),
    programs=(
        Program(
            "redis",
            "redis-server /etc/redis/cache.conf",
            user="redis",
            ready="db1:6379",
            before="bash /srv/setup/machines.sh",
        ),
        Program(
            "mariadb",
            "mariadbd --defaults-file=/etc/mysql/magazine.cnf",
            user="mysql",
            ready="db1:3306",
            before="mariadb-install-db --defaults-file=/etc/mysql/magazine.cnf --user=mysql --skip-test-db",
            after="mariadb </srv/setup/database.sql; runuser -u www-data -- php /srv/setup/site.php",
        ),
        Program(
            "sphinx",
            "searchd --nodetach --config /etc/sphinxsearch/sphinx.conf",
            user="sphinxsearch",
            ready="db1:9306",
            before="runuser -u sphinxsearch -- indexer --config /etc/sphinxsearch/sphinx.conf --all",
        ),
        Program(
            "weather-api",
            "/usr/bin/python3 -m http.server --bind 198.51.100.40 --directory /srv/weather 80",
            ready="api.weather.example:80",
        ),
        Program("wordpress", "php-fpm8.2 -F -y /etc/php/8.2/fpm/magazine.conf", ready="web1:9000"),
        Program("apache", "apache2 -DFOREGROUND -f /etc/apache2/magazine.conf", ready="web1:8080"),
        Program(
            "varnish",
            "varnishd -F -a edge1:6081 -T localhost:6082 -f /etc/varnish/default.vcl -s malloc,64m"
            " -p thread_pool_min=15 -p vsl_space=4M >>/var/log/varnish/varnishd.log 2>&1",
            ready="edge1:6081",
        ),
        Program("varnishncsa", "varnishncsa -t off -a -w /var/log/varnish/varnishncsa.log"),
        Program("nginx", "nginx -g 'daemon off;'", ready="edge1:443"),
        Program("cron", "cron -f"),
        _node_exporter("edge1"),
        _node_exporter("web1", "/srv/data", "--collector.textfile --collector.textfile.directory=/var/lib/jobs"),
        _node_exporter("db1", "/srv/mysql"),
        Program(
            "mtail",
            "mtail -progs /etc/mtail/nginx.mtail -logs /var/log/nginx/access.log -address edge1 -port 3903"
            " -logtostderr -emit_prog_label=false -poll_interval 1s -poll_log_interval 10s",
        ),
        Program(
            "nginx-exporter",
            "prometheus-nginx-exporter -web.listen-address=edge1:9113 -nginx.scrape-uri=http://edge1:8081/stub_status",
            user="prometheus",
        ),
        Program("varnish-exporter", "prometheus-varnish-exporter -web.listen-address=edge1:9131"),
        Program(
            "apache-exporter",
            "prometheus-apache-exporter --telemetry.address=web1:9117"
            " --scrape_uri='http://web1:8081/server-status?auto'",
            user="prometheus",
        ),
        Program(
            "mysqld-exporter",
            "DATA_SOURCE_NAME='exporter:example-monitor@(db1:3306)/' prometheus-mysqld-exporter"
            " --web.listen-address=db1:9104 --collect.info_schema.processlist --no-collect.slave_status"
            " --no-collect.info_schema.innodb_cmp --no-collect.info_schema.innodb_cmpmem",
            user="prometheus",
        ),
        Program(
            "redis-exporter",
            "prometheus-redis-exporter -web.listen-address=db1:9121 -redis.addr=redis://db1:6379",
            user="prometheus",
        ),
        Program(
            "blackbox-exporter",
            "prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml --web.listen-address=edge1:9115",
            user="prometheus",
        ),
        Program("reports", "php /srv/reports/dashboard.php", autostart=False),
        Program("load", "/usr/bin/python3 /srv/load.py"),
    ),
    logs={
        "nginx": ("/var/log/nginx/access.log", "/var/log/nginx/error.log"),
        "varnish": ("/var/log/varnish/*.log",),
        "apache": ("/var/log/apache2/access.log", "/var/log/apache2/error.log"),
        "wordpress": ("/var/log/php/*.log", "/var/log/deploy.log"),
        "mariadb": ("/var/log/mysql/*.log",),
        "redis": ("/var/log/redis/redis-server.log",),
        "sphinx": ("/var/log/sphinxsearch/*.log",),
        "cron": ("/var/log/jobs/*.log",),
    },
    components={
        "nginx": ("nginx-log", "mtail", "www.magazine.example", "edge1:443", "edge1:9113", "edge1:3903"),
        "varnish": ("varnishd", "edge1:6081", "edge1:9131"),
        "apache": ("apache2", "httpd", "web1:8080", "web1:9117"),
        "wordpress": ("php-fpm", "phpfpm", "php", "fpm", "web1:9000", "web1:8081"),
        "mariadb": ("mysql", "mysqld", "db1:3306", "db1:9104"),
        "redis": ("redis-server", "db1:6379", "db1:9121"),
        "sphinx": ("searchd", "sphinxsearch", "db1:9306"),
        "cron": ("jobs", "wp-cron", "search-index", "site-metrics"),
        "weather-api": ("api.weather.example", "api.weather.example:80", "weather", "198.51.100.40"),
        "edge1": ("10.60.0.11", "edge1:9100"),
        "web1": ("10.60.0.12", "web1:9100"),
        "db1": ("10.60.0.13", "db1:9100"),
    },
    calls={
        "nginx": ("varnish",),
        "varnish": ("apache",),
        "apache": ("wordpress",),
        "wordpress": ("mariadb", "redis", "sphinx", "weather-api"),
        "sphinx": ("mariadb",),
        "cron": ("apache", "mariadb", "sphinx"),
    },
    faults=FAULTS,
    scenarios={
        "two-at-once": Scenario({"table-crashed": 0, "search-killed": 0.4}),
        "soon-after": Scenario({"rate-limit-shared": 0, "snapshots-fail": 6.5}, baseline_minutes=6),
        "busy-machine": Scenario({"provider-hangs": 0}, busy=True),
        "healthy-hour": Scenario(baseline_minutes=60),
    },
)
