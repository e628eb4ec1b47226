"""Reads from a series' labels which resource it reports: a name for people, and what sets it apart from others.

The labels are expected in their classic spelling, without dots.
"""

import re
from urllib.parse import urlsplit

from ..families import Labels, get_series_instance
from ..naming import POD_WORKLOAD
from .resources import CapacityResource

Identity = dict[str, str]
"""Facts about a resource. See `Capacity.identity`."""

_CLAIM = "persistentvolumeclaim"
_MOUNT = ("mountpoint", "system_filesystem_mountpoint", "mount", "path", "volume")
_DEVICE = ("device", "system_device")
_FILE_SYSTEM = ("fstype", "type", "system_filesystem_type")
_HOST = ("node", "nodename", "k8s_node_name", "host_name", "hostname", "host")
_SCOPE = ("cluster", "k8s_cluster_name", "environment", "env", "region", "account", "datacenter", "site")
_CERTIFICATE_NAME = ("name", "secret_name", "subject_CN", "cn", "host", "domain", "filepath", "file", "path")
_CERTIFICATE_ID = ("fingerprint_sha256", "serial_number", "serial_no", "serial")
_OF_COLLECTOR = frozenset(("replica", "prometheus_replica", "__replica__", "prometheus", "receive_replica", "monitor"))
"""The labels that the replicas of Prometheus add."""
_OF_TARGET = frozenset(("job", "service", "endpoint", "metrics_path", "container"))
"""The labels that differ if one target is scraped twice."""
_OF_MEMBER = frozenset(("instance", "exported_instance", "pod", "exported_pod", "server", "role", *_HOST))
"""The labels that differ between the members of a cluster."""
_IMAGES = ("squashfs", "erofs", "iso9660", "overlay", "ramfs")
_LOCAL_HOSTS = ("localhost", "127.0.0.1", "::1")
_ROUND_SECONDS = 3600
"""Many authorities let certificates expire on the hour or a second before it, so such a time identifies none."""


def is_image(labels: Labels) -> bool:
    """Return whether a file system is always full, or is only a view of another one."""
    return _first(labels, _FILE_SYSTEM) in _IMAGES


def find_resource_name(resource: CapacityResource, labels: Labels) -> str:
    """Return what people call a resource, such as a mount point or a certificate's name, or an empty string."""
    if resource.name_labels:
        own = (each for each in resource.name_labels if f"exported_{each}" not in labels)
        return ".".join(filter(None, map(labels.get, own)))
    if resource.kind == "expiry":
        return _first(labels, _CERTIFICATE_NAME) or _probed_host(resource, labels)
    return _first(labels, (_CLAIM, *_MOUNT, *_DEVICE)) if resource.kind in ("disk", "inodes") else ""


def find_shared_claim_name(labels: Labels) -> str:
    """Return the name that the claims of a StatefulSet's pods share, or an empty string for any other series."""
    stem, _, ordinal = labels.get(_CLAIM, "").rpartition("-")
    return stem if ordinal.isdecimal() else ""


def build_resource_identity(resource: CapacityResource, labels: Labels, size: float | None) -> Identity:
    """Return the facts about a resource with a limit. `size` is None if the limit differs between its reports."""
    is_storage = resource.kind in ("disk", "inodes") and not resource.outcome
    if is_storage and (_CLAIM in labels or _first(labels, _DEVICE)):
        sized = {} if size is None else {"size": f"{size:.6g}"}
        return {"type": "file system", **sized, **_file_system(labels)}
    if resource.is_shared:
        others = _format_labels(labels, _OF_COLLECTOR | _OF_MEMBER)
        return {"type": resource.outcome, "series": others, "workload": _workload(labels)}
    return _series(resource, labels)


def build_expiry_identity(resource: CapacityResource, labels: Labels, expires_at: float) -> Identity:
    """Return the facts about something that expires. Only series with the same time of expiry are compared."""
    if known := {name: labels[name] for name in _CERTIFICATE_ID if labels.get(name)}:
        return {"type": "certificate", **known}
    is_round = (round(expires_at) + 1) % _ROUND_SECONDS <= 1
    is_distinctive = resource.is_certificate and resource.unit != "days" and not is_round
    if host := _probed_host(resource, labels) or labels.get("host", ""):
        return {"type": "certificate", "domain": ".".join(host.split(".")[-2:]) if is_distinctive else host}
    if not is_distinctive:
        return _series(resource, labels)
    own = _format_labels(labels, _OF_COLLECTOR | _OF_TARGET | _OF_MEMBER)
    is_of_pod = not find_resource_name(resource, labels)
    return {"type": "certificate", resource.metric: f"{own} {_workload(labels) if is_of_pod else ''}"}


def _file_system(labels: Labels) -> Identity:
    """Return where a file system is. A claim does not say that, and a network share is the same on every host."""
    scope = {name: labels[name] for name in _SCOPE if name in labels}
    if _CLAIM in labels:
        return scope
    device = _first(labels, _DEVICE)
    if ":/" in device or device.startswith("//"):
        return {"device": re.split("[:/]", device.lstrip("/"))[0]}
    if _first(labels, _FILE_SYSTEM) == "zfs":
        device = device.partition("/")[0]
    elif not device.startswith("/"):  # such as tmpfs, whose mounts all have this name
        device = _first(labels, _MOUNT) or device
    return {**scope, "device": device, "host": _first(labels, _HOST) or _target_host(labels)}


def _target_host(labels: Labels) -> str:
    """Return the scraped host. If an agent scrapes its own host, only the other labels can tell the hosts apart."""
    host = _host_of(labels.get("instance", ""))
    is_known = host not in ("", *_LOCAL_HOSTS)
    return host if is_known else _format_labels(labels, _OF_COLLECTOR.union(_MOUNT, _DEVICE))


def _series(resource: CapacityResource, labels: Labels) -> Identity:
    """Return an identity that only the copies of one series share."""
    has_address = _host_of(get_series_instance(labels)) not in ("", *_LOCAL_HOSTS)
    ignored = _OF_COLLECTOR | (_OF_TARGET - {"container"}) if has_address else _OF_COLLECTOR
    return {"type": resource.outcome or resource.metric, "series": _format_labels(labels, ignored)}


def _probed_host(resource: CapacityResource, labels: Labels) -> str:
    if not resource.metric.startswith(("probe_", "ssl_")):
        return ""
    return _host_of(_first(labels, ("target", "instance")))


def _host_of(address: str) -> str:
    try:
        return urlsplit(address if "://" in address else f"//{address}").hostname or ""
    except ValueError:  # a label can hold any text
        return address


def _workload(labels: Labels) -> str:
    pod = _first(labels, ("exported_pod", "pod"))
    return found[1] if (found := re.fullmatch(POD_WORKLOAD, pod)) else pod


def _first(labels: Labels, names: tuple[str, ...]) -> str:
    return next(filter(None, map(labels.get, names)), "")


def _format_labels(labels: Labels, ignored: frozenset[str]) -> str:
    return repr(sorted(item for item in labels.items() if item[0] not in ignored))
