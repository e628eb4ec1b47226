"""The programs of the file hosting service, and the truth about how they depend on each other."""

import re
from pathlib import Path

from tests.lab.description import Program, Scenario, System

from .faults import ETCDCTL, FAULTS

_DISKS = {"/var/lib/etcd": 512, "/var/cache/downloads": 256, "/srv/data1": 400, "/srv/data2": 400}
_DISK_OF = dict(zip(("meta1", "edge1", "store1", "store2"), _DISKS, strict=True))
_COLLECTORS = ("cpu", "meminfo", "loadavg", "filesystem", "filefd", "vmstat", "uname", "time", "stat")


def _weed(machine: str, log: str, arguments: str) -> str:
    return f"exec weed -logtostderr -config_dir=/etc/seaweedfs/{machine} {arguments} >> /var/log/seaweedfs/{log} 2>&1"


def _volume_server(number: int) -> Program:
    machine = f"store{number}"
    arguments = (
        f"volume -ip={machine} -port=8080 -metricsPort=9325 -master=meta1:9333 -dir=/srv/data{number} -max=12"
        " -preStopSeconds=1"
    )
    return Program(f"volume{number}", _weed(machine, f"volume-{machine}.log", arguments), ready=f"{machine}:8080")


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
        "10.30.0.11": ("edge1",),
        "10.30.0.12": ("meta1",),
        "10.30.0.21": ("store1",),
        "10.30.0.22": ("store2",),
    },
    disks=_DISKS,
    debian=(
        "curl",
        "dnsmasq-base",
        "etcd-client",
        "etcd-server",
        "nginx",
        "openssl",
        "prometheus-blackbox-exporter",
        "prometheus-nginx-exporter",
        "prometheus-node-exporter",
    ),
    conda=("seaweedfs=4.18", "traefik=3.7.1"),
    programs=(
        Program(
            "dnsmasq",
            "exec dnsmasq --keep-in-foreground --conf-file=/etc/dnsmasq/dnsmasq.conf",
            ready="edge1:53",
            before="mkdir -p /var/log/{etcd,nginx,seaweedfs,traefik}",
        ),
        Program(
            "etcd",
            "exec etcd --config-file /etc/etcd.yml >> /var/log/etcd/etcd.log 2>&1",
            ready="meta1:2379",
            after=f"""
                {ETCDCTL} user add root:lab-root
                {ETCDCTL} user grant-role root root
                {ETCDCTL} role add filer
                {ETCDCTL} role grant-permission filer --prefix readwrite seaweedfs.
                {ETCDCTL} user add filer:lab-filer
                {ETCDCTL} user grant-role filer filer
                {ETCDCTL} auth enable
            """,
        ),
        Program(
            "master",
            _weed(
                "meta1",
                "master.log",
                "master -ip=meta1 -port=9333 -metricsPort=9324 -mdir=/srv/master -peers=none -telemetry=false"
                " -defaultReplication=001 -volumeSizeLimitMB=128",
            ),
            ready="meta1:9333",
            before="mkdir /srv/master",
        ),
        _volume_server(1),
        _volume_server(2),
        Program(
            "filer",
            _weed(
                "meta1",
                "filer.log",
                "filer -ip=meta1 -port=8888 -metricsPort=9326 -master=meta1:9333 -localSocket=/run/filer.sock",
            ),
            ready="meta1:8888",
        ),
        Program(
            "s3",
            _weed(
                "meta1",
                "s3.log",
                "s3 -ip.bind=meta1 -port=8333 -port.iceberg=0 -metricsPort=9327 -filer=meta1:8888"
                " -config=/etc/seaweedfs/meta1/s3.json -localSocket=/run/s3.sock",
            ),
            ready="meta1:8333",
        ),
        Program(
            "nginx",
            "exec nginx -g 'daemon off;'",
            ready="edge1:8443",
            before="""
                chown www-data /var/cache/downloads
                bash /srv/issue-certificate.sh edge '+1 year' s3.files.test dl.files.test
                bash /srv/issue-certificate.sh cache '+60 days' cache.svc.internal
            """,
        ),
        Program("traefik", "exec traefik --configFile=/etc/traefik/traefik.yml", ready="edge1:443"),
        *map(_node_exporter, _DISK_OF),
        Program(
            "nginx-exporter",
            "exec prometheus-nginx-exporter -web.listen-address=edge1:9113"
            " -nginx.scrape-uri=http://edge1:8081/stub_status",
            ready="edge1:9113",
        ),
        Program(
            "blackbox-exporter",
            "exec prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml"
            " --web.listen-address=127.0.0.1:9115",
            ready="127.0.0.1:9115",
        ),
        Program("load", "exec /usr/bin/python3 /srv/load.py users", before="/usr/bin/python3 /srv/load.py seed"),
        Program("crowd", "exec /usr/bin/python3 /srv/load.py crowd", autostart=False),
    ),
    logs={
        "traefik": ("/var/log/traefik/*.log",),
        "nginx": ("/var/log/nginx/*.log",),
        "dnsmasq": ("/var/log/dnsmasq.log",),
        "etcd": ("/var/log/etcd/etcd.log",),
        "seaweedfs-master": ("/var/log/seaweedfs/master.log",),
        "seaweedfs-volume": ("/var/log/seaweedfs/volume-*.log",),
        "seaweedfs-filer": ("/var/log/seaweedfs/filer.log",),
        "seaweedfs-s3": ("/var/log/seaweedfs/s3.log",),
    },
    components={
        "traefik": ("websecure", "s3.files.test", "dl.files.test"),
        "nginx": ("nginx-exporter", "nginx_exporter", "downloads", "downloads@file", "cache", "cache.svc.internal"),
        "dnsmasq": ("dns", "edge1:53"),
        "etcd": ("etcd.svc.internal",),
        "seaweedfs-master": ("master", "weed-master", "seaweedfs_master"),
        "seaweedfs-volume": (
            "volume",
            "volumeServer",
            "volume-server",
            "weed-volume",
            "seaweedfs_volume",
            "volume-store1",
            "volume-store2",
        ),
        "seaweedfs-filer": ("filer", "weed-filer", "seaweedfs_filer", "filer.svc.internal"),
        "seaweedfs-s3": ("s3", "s3@file", "s3-gateway", "weed-s3", "seaweedfs_s3", "s3.svc.internal"),
        "edge1": ("10.30.0.11",),
        "meta1": ("10.30.0.12",),
        "store1": ("10.30.0.21",),
        "store2": ("10.30.0.22",),
    },
    calls={
        "traefik": ("nginx", "seaweedfs-s3", "dnsmasq"),
        "nginx": ("seaweedfs-filer", "dnsmasq"),
        "seaweedfs-s3": ("seaweedfs-filer", "seaweedfs-master", "seaweedfs-volume"),
        "seaweedfs-filer": ("etcd", "seaweedfs-master", "seaweedfs-volume", "dnsmasq"),
        "seaweedfs-volume": ("seaweedfs-master",),
        "seaweedfs-master": ("seaweedfs-volume",),
    },
    faults=FAULTS,
    scenarios={
        "two-at-once": Scenario({"dns-record-missing": 0, "volume-disk-full": 0.4}),
        "soon-after": Scenario({"master-frozen": 0, "cache-certificate-expired": 6.5}, baseline_minutes=6),
        "busy-machine": Scenario({"signing-key-mismatch": 0}, busy=True),
        "healthy-hour": Scenario(baseline_minutes=60),
    },
)
