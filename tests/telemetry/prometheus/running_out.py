"""Series of resources that run out, each with the risks that a scan should report. They cover 40 minutes."""

import re
from datetime import timedelta

from incident_commander.core.telemetry import Window
from incident_commander.incidents.risks.assessing import assess_capacities, mark_duplicate_risks

from .past import source_at

DAY = 86400


def left(seconds):
    """Room that is gone 20 minutes after the end."""
    return 1000 * (3600 - seconds)


def write(past):
    for each in (write_mounts, write_claims, write_limits, write_certificates, write_mesh):
        each(past)


def write_mounts(past):
    def mount(host, device, path, size=lambda t: 5e6, fstype="ext4", **more):
        labels = {"job": "node", "instance": f"{host}:9100", "device": device, "mountpoint": path, "fstype": fstype}
        past.gauge("node_filesystem_avail_bytes", "mounts", left, **labels, **more)
        past.gauge("node_filesystem_size_bytes", "mounts", size, **labels, **more)

    for replica in "ab":
        mount("ci", "/dev/sda1", "/", prometheus_replica=replica)
        mount("ci", "/dev/sda1", "/srv", prometheus_replica=replica)
    mount("ci", "/dev/sdb1", "/cache")
    mount("web", "/dev/sda1", "/")
    mount("ci", "filer:/vol", "/mnt/vol", fstype="nfs4")
    mount("web", "filer:/vol", "/mnt/vol", fstype="nfs4")
    mount("store", "pool", "/pool", lambda t: 100 + left(t), "zfs")
    mount("store", "pool/vm", "/pool/vm", lambda t: 9e6 + left(t), "zfs")


def write_claims(past):
    sizes = {"scans": 5e6, "invoices": 5e6, "other": 6e6, "log-queue-0": 7e6, "log-queue-1": 7e6}
    for number, (claim, size) in enumerate(sizes.items()):
        labels = {"job": "kubelet", "instance": f"n{number}:10250", "namespace": "a", "persistentvolumeclaim": claim}
        past.gauge("kubelet_volume_stats_available_bytes", "claims", lambda t, lag=number: left(t - 5 * lag), **labels)
        past.gauge("kubelet_volume_stats_capacity_bytes", "claims", size, **labels)


def write_limits(past):
    def gauge(metric, job, value, **labels):
        past.gauge(metric, "limits", value, **{"job": job, "instance": f"{job}:9100", **labels})

    def age(t):
        return 2.14e9 - 300 * left(t)

    for pod in ("ledger-1", "ledger-2"):
        for database, younger in (("app", 0), ("postgres", 5e6)):
            gauge("cnpg_pg_database_xid_age", "pg", lambda t, by=younger: age(t) - by, pod=pod, datname=database)
    gauge("pg_database_wraparound_age_datminmxid_seconds", "crm", age, datname="crm")
    gauge("pg_database_wraparound_age_datfrozenxid_seconds", "tuned", age, datname="app")
    gauge("pg_settings_autovacuum_freeze_max_age", "tuned", 2e9)
    column = {"schema": "shop", "table": "carts", "column": "id"}
    gauge("mysql_info_schema_auto_increment_column", "carts", age, **column)
    gauge("mysql_info_schema_auto_increment_column_max", "carts", 2**31 - 1, **column)
    for job, used, limit in (
        ("gateway", "node_nf_conntrack_entries", "node_nf_conntrack_entries_limit"),
        ("batch", "node_processes_threads", "node_processes_max_processes"),
        ("etcd", "etcd_mvcc_db_total_size_in_bytes", "etcd_server_quota_backend_bytes"),
        ("metallb", "metallb_allocator_addresses_in_use_total", "metallb_allocator_addresses_total"),
    ):
        gauge(used, job, lambda t: 4e6 - left(t))
        gauge(limit, job, 4e6)
    gauge("node_processes_max_threads", "batch", 9e6)
    gauge("elasticsearch_cluster_health_active_shards", "search", lambda t: 200 + t / 2, cluster="logs")
    gauge("elasticsearch_cluster_health_number_of_data_nodes", "search", 4, cluster="logs")
    gauge("elasticsearch_clustersettings_stats_max_shards_per_node", "search", 500)


def write_certificates(past):
    soon = past.end + 9 * DAY
    for name, expiry, renewal in (("planned", soon + 7, past.end + DAY), ("missed", soon + 11, past.end - DAY)):
        labels = {"job": "cert-manager", "instance": "c:9402", "exported_namespace": "a", "name": name}
        past.gauge("certmanager_certificate_expiration_timestamp_seconds", "certificates", expiry, **labels)
        past.gauge("certmanager_certificate_renewal_timestamp_seconds", "certificates", renewal, **labels)
    probes = {"planned": (7, "aa"), "a": (13, "bb"), "b": (13, "bb"), "own": (13, "cc")}
    for host, (seconds, fingerprint) in probes.items():
        labels = {"job": "blackbox", "instance": f"https://{host}.example.com/health", "service": f"site-{host}"}
        past.gauge("probe_ssl_earliest_cert_expiry", "certificates", soon + seconds, **labels)
        past.gauge("probe_ssl_last_chain_info", "certificates", 1, fingerprint_sha256=fingerprint, **labels)


def write_mesh(past):
    """Certificates last 15 minutes and are renewed after 10. The new pod of `stuck` has missed its renewal."""

    def pod(name, born, gone=DAY, renewal=600):
        def expiry(t):
            return past.start + t - (t - born) % renewal + 900 if born <= t < gone else ""

        past.gauge("proxy_cert_expiration_timestamp_seconds", "mesh", expiry, job="proxy", pod=name, instance=name)

    pod("fine-5c7b9d6f44-q8w2z", 0, 1500)
    pod("fine-7d8f6b5c99-m2n4p", 2100)
    pod("stuck-5c7b9d6f44-q8w2z", 0, 1500)
    pod("stuck-7d8f6b5c99-m2n4p", 1600, renewal=DAY)


EXPECTED = {
    "mounts": [
        "ci's disk / will be full. It is mounted at / and /srv.",
        "ci's disk /cache will be full.",
        "ci's disk /mnt/vol will be full. It affects ci and web.",
        "store's disk /pool will be full. It is mounted at /pool and /pool/vm.",
        "web's disk / will be full.",
    ],
    "claims": [
        "log-queue's volume log-queue-0 will be full.",
        "log-queue's volume log-queue-1 will be full.",
        "other's volume will be full.",
        "scans's volume will be full. The claims invoices and scans share this storage.",
    ],
    "limits": [
        "batch will run out of process IDs and fail to start processes.",
        "carts's column shop.carts.id will run out of auto-increment values, and inserts will fail.",
        "crm will run out of multixact IDs and stop accepting writes.",
        "etcd will reach its storage quota and stop accepting writes.",
        "gateway will fill its connection tracking table and drop new connections.",
        "ledger will run out of transaction IDs and stop accepting writes.",
        "metallb's pool will run out of IP addresses for new load balancers.",
        "search will reach its limit of shards and fail to create indices.",
    ],
    "certificates": [
        "cert-manager's certificate missed will expire.",
        "site-a's certificate a.example.com will expire. It is reported for a.example.com and b.example.com.",
        "site-own's certificate own.example.com will expire.",
    ],
    "mesh": ["stuck's certificate will expire."],
}


async def reported(url, world, end):
    """Return the text of each resource's risk, without the sentences' measurements."""
    async with source_at(url, world) as source:
        read = await source.capacities(Window(start=end - timedelta(days=14), end=end), 100)
    assert (read.gaps, read.cursor) == ((), "")
    results = assess_capacities(read.found, {}, end, ())
    results |= mark_duplicate_risks([(each, results[each.id]) for each in read.found if each.id in results])
    texts = {}
    for risk in sorted((each.risk for each in results.values()), key=lambda risk: risk.service, reverse=True):
        if risk.name == results[risk.resource].risk.name:
            shared = re.findall(r" (?:The claim|It is mounted|It is reported|It affects).*", risk.evidence)
            texts[risk.resource] = re.sub(r" (in|within) (about )?\d.*", ".", risk.what) + "".join(shared)
    return sorted(texts.values())
