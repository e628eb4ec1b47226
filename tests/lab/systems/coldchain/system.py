"""The programs of the coldchain system, and the truth about its components."""

import re
from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import FAULTS

_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "uname", "time")
_PYTHON = "exec /usr/bin/python3"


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


def _process_exporter(machine: str) -> Program:
    return Program(
        f"process-exporter-{machine}",
        f"prometheus-process-exporter -web.listen-address={machine}:9256 -threads=false -gather-smaps=false"
        f" -children=false -recheck -config.path=/etc/prometheus/processes/{machine}.yml",
    )


SYSTEM = System(
    folder=Path(__file__).parent,
    machines={
        "10.40.0.11": ("edge1", "graphs.cold.example"),
        "10.40.0.12": ("ingest1",),
        "10.40.0.13": ("store1",),
        "10.40.0.14": ("db1",),
        "10.40.1.10": ("depot1",),
    },
    disks={"/srv/whisper": 48},
    debian=(
        "carbon-c-relay",
        "collectd-core",
        "graphite-carbon",
        "graphite-web",
        "gunicorn",
        "libmicrohttpd12",
        "libmosquitto1",
        "libprotobuf-c1",
        "memcached",
        "mosquitto",
        "mtail",
        "nftables",
        "nginx",
        "postgresql",
        "prometheus-blackbox-exporter",
        "prometheus-mqtt-exporter",
        "prometheus-nginx-exporter",
        "prometheus-node-exporter",
        "prometheus-postgres-exporter",
        "prometheus-process-exporter",
        "python3-psycopg2",
        "python3-pymemcache",
    ),
    programs=(
        Program(
            "postgres",
            "postgres -D /srv/postgresql/main -c config_file=/etc/postgresql/graphite.conf"
            " 2>>/var/log/postgresql/postgresql-15-main.log",
            user="postgres",
            ready="db1:5432",
            before="bash /srv/setup/machines.sh",
            after=lambda host: host.run(
                "until pg_isready -q; do sleep 0.3; done; psql -f /srv/setup/database.sql", user="postgres"
            ),
        ),
        Program(
            "memcached",
            "exec memcached -l db1 -m 64 -t 1 -v 2>>/var/log/memcached.log",
            user="memcache",
            ready="db1:11211",
        ),
        Program(
            "carbon-cache",
            "exec carbon-cache --config=/etc/carbon/carbon.conf --pidfile=/run/carbon/cache.pid --nodaemon start"
            " >>/var/log/carbon/console.log 2>&1",
            user="_graphite",
            ready="store1:2003",
        ),
        Program(
            "carbon-c-relay",
            "carbon-c-relay -f /etc/carbon-c-relay.conf -w 1 -H ingest1 -l /var/log/carbon-c-relay/carbon-c-relay.log",
            ready="ingest1:2003",
        ),
        Program("mosquitto", "mosquitto -c /etc/mosquitto/central.conf", user="mosquitto", ready="ingest1:1883"),
        Program(
            "mosquitto-depot",
            "ulimit -n 256; exec mosquitto -c /etc/mosquitto/depot.conf",
            user="mosquitto",
            ready="depot1:1883",
        ),
        Program("collectd", "collectd -f -C /etc/collectd/collectd.conf", ready="ingest1:9103"),
        Program(
            "graphite-web",
            "PYTHONPATH=/etc/graphite GRAPHITE_SETTINGS_MODULE=local_settings"
            " exec gunicorn graphite.wsgi --bind store1:8000 --workers 2 --preload"
            " --error-logfile /var/log/graphite/gunicorn.log --capture-output",
            user="_graphite",
            ready="store1:8000",
            before=lambda host: host.run("PYTHONPATH=/etc/graphite graphite-manage migrate", user="_graphite"),
        ),
        Program("nginx", "nginx -g 'daemon off;'", ready="edge1:80"),
        _node_exporter("edge1"),
        _node_exporter("ingest1"),
        _node_exporter("store1", "/srv/whisper"),
        _node_exporter("db1"),
        _node_exporter("depot1"),
        _process_exporter("ingest1"),
        _process_exporter("store1"),
        _process_exporter("depot1"),
        Program(
            "nginx-exporter",
            "prometheus-nginx-exporter -web.listen-address=edge1:9113 -nginx.scrape-uri=http://edge1:8080/stub_status",
            user="prometheus",
        ),
        Program(
            "mtail",
            "mtail -address edge1 -port 3903 -progs /etc/mtail/nginx.mtail -logs /var/log/nginx/access.log"
            " -emit_prog_label=false -poll_interval 1s -poll_log_interval 5s -logtostderr",
        ),
        Program(
            "mqtt-exporter",
            "prometheus-mqtt-exporter -listen-address ingest1 -config /etc/prometheus/mqtt-exporter.yaml",
            user="prometheus",
        ),
        Program(
            "postgres-exporter",
            "DATA_SOURCE_NAME='postgresql://monitor:example-monitor@db1/graphite?sslmode=disable'"
            " prometheus-postgres-exporter --web.listen-address=db1:9187 --disable-settings-metrics",
            user="prometheus",
        ),
        Program(
            "blackbox-exporter",
            "prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml --web.listen-address=edge1:9115",
            user="prometheus",
        ),
        Program("debug-subscriber", f"{_PYTHON} /srv/load.py subscriber", autostart=False),
        Program("door-controller", f"{_PYTHON} /srv/load.py doors", autostart=False),
        Program("wallboard", f"{_PYTHON} /srv/load.py wallboard", autostart=False),
        Program("sensors", f"{_PYTHON} /srv/load.py sensors"),
        Program("users", f"{_PYTHON} /srv/load.py users", before=f"{_PYTHON} /srv/load.py prepare"),
    ),
    logs={
        "nginx": ("/var/log/nginx/access.log", "/var/log/nginx/error.log"),
        "graphite-web": ("/var/log/graphite/*.log",),
        "carbon-cache": ("/var/log/carbon/*.log",),
        "carbon-c-relay": ("/var/log/carbon-c-relay/carbon-c-relay.log",),
        "collectd": ("/var/log/collectd.log",),
        "mosquitto": ("/var/log/mosquitto/mosquitto.log",),
        "mosquitto-depot": ("/var/log/mosquitto/depot.log",),
        "postgres": ("/var/log/postgresql/postgresql-*.log",),
        "memcached": ("/var/log/memcached.log",),
    },
    components={
        "nginx": ("nginx-log", "graphs.cold.example", "edge1:80", "edge1:9113", "edge1:3903"),
        "graphite-web": ("graphite", "graphite_web", "gunicorn", "store1:8000", "10.40.0.13:8000"),
        "carbon-cache": ("carbon", "store1:2003", "store1:7002", "10.40.0.13:2003"),
        "carbon-c-relay": ("relay", "carbon-relay", "ingest1:2003"),
        "collectd": ("ingest1:9103",),
        "mosquitto": ("mqtt", "broker", "central", "ingest1:1883", "ingest1:9641"),
        "mosquitto-depot": ("depot1.central", "depot1:1883"),
        "postgres": ("postgresql", "pg", "db1:5432", "db1:9187"),
        "memcached": ("memcache", "db1:11211"),
        "edge1": ("10.40.0.11", "edge1:9100"),
        "ingest1": ("10.40.0.12", "ingest1:9100", "ingest1:9256"),
        "store1": ("10.40.0.13", "store1:9100", "store1:9256"),
        "db1": ("10.40.0.14", "db1:9100"),
        "depot1": ("10.40.1.10", "depot1:9100", "depot1:9256"),
    },
    calls={
        "nginx": ("graphite-web",),
        "graphite-web": ("carbon-cache", "memcached", "postgres"),
        "mosquitto-depot": ("mosquitto",),
        "collectd": ("mosquitto", "carbon-c-relay"),
        "carbon-c-relay": ("carbon-cache",),
    },
    faults=FAULTS,
    scenarios={
        "two-at-once": Scenario({"descriptors-exhausted": 0, "cache-port-blocked": 0.5}),
        "soon-after": Scenario({"wallboard-flood": 0, "files-owned-by-root": 6.5}, baseline_minutes=6),
        "busy-machine": Scenario({"password-file-overwritten": 0}, busy=True),
        "healthy-hour": Scenario(baseline_minutes=60),
    },
)
