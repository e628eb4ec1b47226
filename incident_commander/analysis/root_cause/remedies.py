"""Chooses the remediation for a root cause.

A faulty change is reverted according to its type: a flag is disabled, a setting is restored or a release is rolled
back. Data that a migration deleted cannot be restored that way, so the remediation is to roll forward. If no change is
to blame, the remediation depends on the kind of fault.
"""

import re

from ...domain.findings import FaultKind, Hypothesis, Remediation
from ...domain.telemetry import Change, ServiceKind

_BY_FAULT: dict[FaultKind, Remediation] = {
    "overload": "scale",
    "attack_traffic": "scale",
    "connection_pool_exhaustion": "scale",
    "disk_full": "scale",
    "memory_leak": "reschedule",
    "noisy_neighbour": "reschedule",
    "node_failure": "reschedule",
    "service_down": "reschedule",
    "dependency_failure": "failover",
    "quota_exhaustion": "escalate-upstream",
    "certificate_expiry": "rotate-cert",
    "credential_compromise": "rotate-cert",
    "bad_data": "purge-bad-data",
    "network_fault": "reschedule",
    "bad_config": "config-revert",
    "bad_deploy": "rollback",
    "queue_backlog": "reschedule",
    "slow_instance": "reschedule",
    "resource_leak": "reschedule",
    "cache_failure": "failover",
    "authentication_failure": "rotate-cert",
    "clock_skew": "reschedule",
    "unschedulable": "config-revert",
    "image_pull_failure": "config-revert",
    "probe_failure": "config-revert",
    "out_of_memory": "scale",
    "routing_misconfiguration": "config-revert",
    "volume_failure": "config-revert",
    "control_plane_failure": "escalate-upstream",
}
"""The remediation for each kind of fault.

Locks and slow queries are not listed, because no kind of remediation covers ending a transaction or adding an index.
"""
_STANDBY: frozenset[ServiceKind] = frozenset(("database", "cache", "queue", "storage"))
"""The kinds of service that recover by promoting a standby rather than by rescheduling instances."""
_STORE_NAME = re.compile(r"(db|database|postgres|mysql|mongo|redis|memcached|cache|kafka|rabbitmq|queue|cassandra)\b")
_ZONE = re.compile(r"availability.?zone|\b(zone|region|datacent(er|re))\b", re.IGNORECASE)
_SETTINGS = re.compile(
    r"\.(ya?ml|toml|ini|cfg|conf|properties|env|tf|tfvars|json|hcl|cnf|xml)$|(^|/)\.env[^/]*$|(^|/)(Corefile|Caddyfile)$|(^|/)(config|configs|conf)/"
)
_CODE = re.compile(r"\.(go|py|java|kt|scala|js|ts|jsx|tsx|rb|rs|c|cc|cpp|h|cs|php|ex|erl|swift|sql|proto|lua|sh)$")
_LOST = re.compile(r"^\+.*\b(drop\s+(column|table)|truncate|delete\s+from)\b", re.IGNORECASE | re.MULTILINE)


def remedy_for(
    cause: Hypothesis, change: Change | None = None, kind: ServiceKind = "unknown", *, behind_flag: bool = False
) -> Remediation | None:
    """Return the remediation for a cause, or None if the cause is unknown or no remediation class applies.

    Args:
        change: The change that caused the problem, if any.
        kind: The kind of the service at fault.
        behind_flag: Whether the change is controlled by a feature flag that was switched on.
    """
    if cause.defect is not None:
        if cause.defect.rollout:
            return "rollback"
        if any(each.action == "restore_setting" for each in cause.defect.cures[:1]):
            return "config-revert"
        if cause.fault == "quota_exhaustion":
            return "scale"  # the team's own quota or capacity
        if cause.fault == "service_down":
            return None  # Kubernetes already restarts what crashes
        return _BY_FAULT.get(cause.fault)
    if change is not None:
        if change.kind == "flag" or behind_flag:
            return "feature-flag-disable"
        if _LOST.search(change.detail):
            return "roll-forward"
        return "config-revert" if settings_only(change) else "rollback"
    stores = kind in _STANDBY or (kind == "unknown" and _STORE_NAME.search(cause.service.lower()) is not None)
    if (cause.fault == "node_failure" and stores) or (cause.fault == "disk_full" and stores and kind != "queue"):
        return "failover"
    if cause.fault == "node_failure" and any(e.signal == "logs" and _ZONE.search(e.what) for e in cause.evidence):
        # Nothing can be rescheduled if the whole zone is down.
        return "failover"
    return _BY_FAULT.get(cause.fault)


def settings_only(change: Change) -> bool:
    """Return whether a change affects only configuration and no code."""
    if not change.files:
        return change.kind == "config"
    return all(_SETTINGS.search(path) and not _CODE.search(path) for path in change.files)
