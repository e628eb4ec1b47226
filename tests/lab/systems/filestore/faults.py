"""The faults and false alarms of the file hosting service."""

import signal
from pathlib import Path

from tests.lab.description import Fault, Step
from tests.lab.host import Host

ETCDCTL = "ETCDCTL_API=3 etcdctl --endpoints=meta1:2379 --command-timeout=30s"
_ETCD_ADMIN = f"{ETCDCTL} --user=root:lab-root"
_FILER_RECORD = "10.30.0.12 filer.svc.internal\n"
_RECORDS_HEADING = "# Services\n"
_NEW_RULES = Path("/etc/prometheus/rules/capacity.yml")
_CAPACITY_RULE = """
groups:
  - name: capacity
    rules:
      - alert: SeaweedFSVolumeDiskAlmostFull
        expr: >
          100 * SeaweedFS_volumeServer_resource{type="used"}
          / ignoring (type) SeaweedFS_volumeServer_resource{type="all"} > 0.9
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The data disk of {{ $labels.instance }} is more than 90% full"
"""


def _edit(path: str, old: str, new: str, then: Step) -> dict[str, Step]:
    """Return the `on` and `off` steps of a change to a configuration file, which `then` applies."""

    def change(before: str, after: str) -> Step:
        def step(host: Host) -> None:
            host.edit(path, before, after)
            host.do(then)

        return step

    return {"on": change(old, new), "off": change(new, old)}


def _add_rule(host: Host) -> None:
    _NEW_RULES.write_text(_CAPACITY_RULE)
    host.reload_rules()


def _remove_rule(host: Host) -> None:
    _NEW_RULES.unlink()
    host.reload_rules()


def _restore_password(host: Host) -> None:
    """The filer keeps sending its revoked token until it restarts."""
    host.run(f"echo lab-filer | {_ETCD_ADMIN} user passwd filer --interactive=false")
    host.restart("filer")


def _free_data_disk(host: Host) -> None:
    """A volume that failed to write stays read-only until its server restarts."""
    host.run("rm /srv/data2/backup.tar")
    host.restart("volume2")


# fmt: off
FAULTS = {
    "etcd-quota-exceeded": Fault(
        what="A job rewrites a large key until etcd exceeds its space quota and refuses all writes of file metadata.",
        components=("etcd",),
        words=(("quota", "space exceeded", "nospace", "no space", "out of space", "database is full", "database size",
                "db size", "db_total_size", "compact", "defrag"),),
        on=f"""
            for _ in $(seq 100); do
                head -c 750000 /dev/urandom | base64 | {_ETCD_ADMIN} put reports/inventory || break
            done
            {_ETCD_ADMIN} alarm list | grep NOSPACE
        """,
        off=f"""
            revision=$({_ETCD_ADMIN} del reports/inventory -w fields | awk '/"Revision"/ {{print $3}}')
            {_ETCD_ADMIN} compact --physical "$revision"
            {_ETCD_ADMIN} defrag
            {_ETCD_ADMIN} alarm disarm
        """,
        cures=("free_storage", "grow_storage"),
    ),
    "etcd-password-rotated": Fault(
        what="The password of the filer's etcd account is changed, and the filer still uses the old one.",
        components=("etcd", "seaweedfs-filer"),
        words=(("password", "authenticat", "credential", "auth token", "invalid auth", "log in", "login"),),
        on=f"echo lab-rotated | {_ETCD_ADMIN} user passwd filer --interactive=false",
        off=_restore_password,
        cures=("rollback",),
        harmful=("revoke_credentials",),
        distant=True,
    ),
    "dns-record-missing": Fault(
        what="The filer's record is removed from the internal DNS zone, so the download cache cannot reach the filer.",
        components=("dnsmasq",),
        words=(("could not be resolved", "not resolve", "cannot resolve", "name resolution", "host not found",
                "nxdomain", "no such host", "dns record", "missing record", "dns entry", "dns lookup", "dns name"),),
        **_edit(
            "/etc/dnsmasq/hosts", _RECORDS_HEADING + _FILER_RECORD, _RECORDS_HEADING,
            then=lambda host: host.signal("dnsmasq", signal.SIGHUP),
        ),
        cures=("rollback", "restore_file"),
        distant=True,
    ),
    "volume-disk-full": Fault(
        what="A backup fills the data disk of store2, so no upload can be stored with its second copy.",
        components=("seaweedfs-volume", "store2"),
        words=(("no space", "disk full", "disk is full", "full disk", "disk space", "out of space", "free space",
                "low on space", "enospc", "filesystem is full", "file system is full", "avail_bytes", "filled"),),
        on="head -c 1G /dev/zero 2>&1 > /srv/data2/backup.tar | grep 'No space left'",
        off=_free_data_disk,
        cures=("free_storage", "grow_storage"),
    ),
    "master-frozen": Fault(
        what="The master process hangs, so uploads get no file id and time out while downloads still work.",
        components=("seaweedfs-master",),
        words=(("hung", "hang", "frozen", "freeze", "stopped", "unresponsive", "not respond", "not answer",
                "no longer answer", "is down", "unreachable", "stuck", "suspended"),),
        on=lambda host: host.signal("master", signal.SIGSTOP),
        off=lambda host: host.signal("master", signal.SIGCONT),
        cures=("restart",),
    ),
    "storage-link-slow": Fault(
        what="The network link to the volume server on store1 drops to a fraction of its bandwidth.",
        components=("seaweedfs-volume", "store1"),
        words=(("network", "bandwidth", "link", "throughput", "throttl", "packet", "slow transfer"),),
        on="""
            tc qdisc add dev lo root handle 1: htb
            tc class add dev lo parent 1: classid 1:1 htb rate 160kbit
            for end in src:sport dst:dport; do
                tc filter add dev lo parent 1: protocol ip u32 \\
                    match ip ${end%:*} 10.30.0.21/32 match ip ${end#*:} 8080 0xffff flowid 1:1
            done
        """,
        off="tc qdisc del dev lo root",
        cures=("failover", "cordon"),
        distant=True,
    ),
    "signing-key-mismatch": Fault(
        what="The volume server on store2 restarts with a new JWT signing key, and rejects every write.",
        components=("seaweedfs-volume",),
        words=(("jwt", "signing key", "signature", "unauthorized", "401", "token", "authenticat", "credential"),),
        **_edit(
            "/etc/seaweedfs/store2/security.toml", "lab-signing-key", "lab-next-key",
            then=lambda host: host.restart("volume2"),
        ),
        cures=("rollback", "restore_file"),
        harmful=("revoke_credentials",),
        distant=True,
    ),
    "cache-certificate-expired": Fault(
        what="The internal TLS certificate of the download cache expires, so Traefik refuses to connect to it.",
        components=("nginx",),
        words=(("certificate", "x509", "cert "), ("expire", "expiry", "not valid", "no longer valid", "invalid")),
        on="bash /srv/issue-certificate.sh cache '-1 second' cache.svc.internal; nginx -s reload",
        off="bash /srv/issue-certificate.sh cache '+60 days' cache.svc.internal; nginx -s reload",
    ),
    "filer-file-limit": Fault(
        what="The filer's limit of open files is lowered below what it uses, so it cannot accept or open connections.",
        components=("seaweedfs-filer",),
        words=(("open files", "file descriptor", "nofile", "ulimit", "emfile", "max_fds", "open_fds", "fd limit"),),
        on="prlimit --pid $(cat /run/lab/filer) --nofile=8:",
        off="prlimit --pid $(cat /run/lab/filer) --nofile=$(ulimit -Hn):",
        cures=("restart", "rollback", "raise_pool"),
        distant=True,
    ),
    "download-surge": Fault(
        what="A link to a large file becomes popular, and its downloads use up all worker connections of nginx.",
        components=("nginx", "traefik"),
        words=(("surge", "spike", "more requests", "more traffic", "traffic rose", "traffic increase", "request rate",
                "overload", "worker_connections", "worker connections", "connection limit", "too many connections",
                "popular", "flood"),),
        on=lambda host: host.start("crowd"),
        off=lambda host: host.stop("crowd"),
        cures=("rate_limit", "raise_pool", "scale_out"),
    ),
    "status-page-forbidden": Fault(
        what="A new access rule locks the exporter out of the status page of nginx, while downloads work as before.",
        components=(),
        words=(("exporter", "stub_status", "status page", "monitoring", "false alarm", "users are not affected",
                "no user impact"),),
        **_edit("/etc/nginx/nginx.conf", "allow 10.30.0.0/24;", "allow 10.30.1.0/24;", then="nginx -s reload"),
    ),
    "wrong-disk-threshold": Fault(
        what="A new rule compares a percentage with 0.9 instead of 90, and fires for disks that are almost empty.",
        components=(),
        words=(("threshold", "new rule", "alert rule", "alerting rule", "false alarm", "nothing changed",
                "did not change", "unchanged", "no user impact"),),
        on=_add_rule,
        off=_remove_rule,
    ),
}
# fmt: on
