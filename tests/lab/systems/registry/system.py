"""The programs of the container registry, and the truth about its components."""

import re
from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import FAULTS

_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "filefd", "uname", "time")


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


def _registry(name: str, machine: str) -> Program:
    return Program(
        name,
        f"AWS_EC2_METADATA_DISABLED=true exec docker-registry serve /etc/docker/registry/{name}.yml"
        f" >>/var/log/docker-registry/{name}.log 2>&1",
        user="docker-registry",
        ready=f"{machine}:5000",
    )


SYSTEM = System(
    folder=Path(__file__).parent,
    machines={
        "10.80.0.11": ("edge1", "registry.corp.example"),
        "10.80.0.12": ("app1",),
        "10.80.0.13": ("app2",),
        "10.80.0.14": ("store1",),
        "10.80.0.15": ("infra1",),
    },
    disks={"/srv/spool": 128, "/srv/minio": 2048},
    debian=(
        "apache2-bin",
        "docker-registry",
        "haproxy",
        "nftables",
        "nginx",
        "openssl",
        "prometheus-blackbox-exporter",
        "prometheus-nginx-exporter",
        "prometheus-node-exporter",
        "prometheus-process-exporter",
        "prometheus-redis-exporter",
        "redis-server",
        "slapd",
        "webhook",
    ),
    conda=("minio-server=2025.01.20.14.49.07", "minio-client=2025.08.13.08.35.41"),
    programs=(
        Program(
            "slapd",
            "ulimit -n 1024; exec slapd -f /etc/ldap/slapd.conf -h ldap://infra1:389 -u openldap -g openldap -d stats"
            " 2>>/var/log/slapd.log",
            ready="infra1:389",
            before="bash /srv/setup/machines.sh; bash /srv/setup/directory.sh",
        ),
        Program("apache", "apache2 -f /etc/apache2/auth.conf -DFOREGROUND", ready="infra1:8090"),
        Program("redis", "redis-server /etc/redis/registry.conf", user="redis", ready="infra1:6379"),
        Program(
            "webhook",
            "webhook -ip infra1 -port 9000 -hooks /etc/webhook.conf -logfile /var/log/webhook/webhook.log",
            user="webhook",
            ready="infra1:9000",
        ),
        Program(
            "minio",
            "set -a; . /etc/default/minio; exec minio server --address store1:9000 /srv/minio/data"
            " >>/var/log/minio/minio.log 2>&1",
            user="minio",
            ready="store1:9000",
            after="bash /srv/setup/storage.sh",
        ),
        _registry("registry1", "app1"),
        _registry("registry2", "app2"),
        Program("nginx", "nginx -g 'daemon off;'", ready="edge1:8080"),
        Program(
            "haproxy",
            "exec haproxy -W -db -f /etc/haproxy/haproxy.cfg > >(sed -u 's/^<[0-9]*>//' >>/var/log/haproxy.log)",
            ready="edge1:8404",
        ),
        _node_exporter("edge1", "/srv/spool"),
        _node_exporter("app1"),
        _node_exporter("app2"),
        _node_exporter("store1", "/srv/minio"),
        _node_exporter("infra1", options="--collector.textfile --collector.textfile.directory=/srv/deployments"),
        Program(
            "process-exporter",
            "prometheus-process-exporter -web.listen-address=infra1:9256 -procnames=slapd,apache2,webhook,redis-server"
            " -threads=false -gather-smaps=false",
        ),
        Program(
            "nginx-exporter",
            "prometheus-nginx-exporter -web.listen-address=edge1:9113 -nginx.scrape-uri=http://edge1:8081/stub_status",
            user="prometheus",
        ),
        Program(
            "redis-exporter",
            "prometheus-redis-exporter -web.listen-address=infra1:9121 -redis.addr=redis://localhost:6379"
            " -redis.password=example-cache",
            user="prometheus",
        ),
        Program(
            "blackbox-exporter",
            "prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml --web.listen-address=infra1:9115",
            user="prometheus",
        ),
        Program("load", "/usr/bin/python3 /srv/load.py run", before="/usr/bin/python3 /srv/load.py prepare"),
        Program("extra-load", "/usr/bin/python3 /srv/load.py poll", autostart=False),
        Program("inventory", "/usr/bin/python3 /srv/inventory.py", autostart=False),
    ),
    logs={
        "haproxy": ("/var/log/haproxy.log",),
        "nginx": ("/var/log/nginx/access.log", "/var/log/nginx/error.log"),
        "apache": ("/var/log/apache2/error.log",),
        "slapd": ("/var/log/slapd.log",),
        "registry1": ("/var/log/docker-registry/registry1.log",),
        "registry2": ("/var/log/docker-registry/registry2.log",),
        "minio": ("/var/log/minio/minio.log",),
        "redis": ("/var/log/redis/redis-server.log",),
        "webhook": ("/var/log/webhook/webhook.log",),
    },
    components={
        "haproxy": ("https_in", "registry.corp.example", "edge1:443", "edge1:8404"),
        "nginx": ("gateway", "nginx1", "nginx-exporter", "edge1:8080", "edge1:8081", "edge1:9113", "10.80.0.11:8080"),
        "apache": ("apache2", "httpd", "auth", "infra1:8090", "10.80.0.15:8090"),
        "slapd": ("ldap", "openldap", "infra1:389", "10.80.0.15:389"),
        "registry1": ("registry", "docker-registry", "registries", "app1:5000", "app1:5001", "10.80.0.12:5000"),
        "registry2": ("registry", "docker-registry", "registries", "app2:5000", "app2:5001", "10.80.0.13:5000"),
        "minio": ("s3", "s3aws", "store1:9000", "10.80.0.14:9000"),
        "redis": ("redis-server", "redis-exporter", "infra1:6379", "infra1:9121", "10.80.0.15:6379"),
        "webhook": ("deploy-hook", "image-pushed", "infra1:9000", "10.80.0.15:9000"),
        "edge1": ("10.80.0.11", "edge1:9100"),
        "app1": ("10.80.0.12", "app1:9100"),
        "app2": ("10.80.0.13", "app2:9100"),
        "store1": ("10.80.0.14", "store1:9100"),
        "infra1": ("10.80.0.15", "infra1:9100", "infra1:9256"),
    },
    calls={
        "haproxy": ("nginx",),
        "nginx": ("apache", "registry1", "registry2"),
        "apache": ("slapd",),
        "registry1": ("minio", "redis", "webhook"),
        "registry2": ("minio", "redis", "webhook"),
    },
    faults=FAULTS,
    scenarios={
        "two-at-once": Scenario({"body-limit-lowered": 0, "instance-killed": 0.5}),
        "soon-after": Scenario({"cache-firewalled": 0, "bucket-quota-reached": 6.5}, baseline_minutes=6),
        "busy-machine": Scenario({"storage-key-disabled": 0}, busy=True),
        "healthy-hour": Scenario(baseline_minutes=60),
    },
)
