"""Chooses the remediation for a root cause.

A faulty change is reverted according to its type: a flag is disabled, a setting is restored or a release is rolled
back. Data that a migration deleted cannot be restored that way, so the remediation is to roll forward. If no change is
to blame, the remediation depends on the kind of fault.
"""

import re

from incident_commander.core.diagnosis.findings import Defect, FaultKind, Hypothesis, Remediation
from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.telemetry import Change, ServiceKind

_REMEDY_BY_FAULT: dict[FaultKind, Remediation] = {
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
_KINDS_WITH_STANDBY: frozenset[ServiceKind] = frozenset(("database", "cache", "queue", "storage"))
"""The kinds of service that recover by promoting a standby rather than by rescheduling instances."""
_STORE_NAME = re.compile(r"(db|database|postgres|mysql|mongo|redis|memcached|cache|kafka|rabbitmq|queue|cassandra)\b")
_ZONE = re.compile(r"availability.?zone|\b(zone|region|datacent(er|re))\b", re.IGNORECASE)
_SETTINGS_FILE = re.compile(
    r"\.(ya?ml|toml|ini|cfg|conf|properties|env|tf|tfvars|json|hcl|cnf|xml)$|(^|/)\.env[^/]*$|(^|/)(Corefile|Caddyfile)$|(^|/)(config|configs|conf)/"
)
_CODE_FILE = re.compile(r"\.(go|py|java|kt|scala|js|ts|jsx|tsx|rb|rs|c|cc|cpp|h|cs|php|ex|erl|swift|sql|proto|lua|sh)$")
_DATA_DELETION = re.compile(
    r"""
    ^\+.*\b(DROP\s+(COLUMN|TABLE)|TRUNCATE|DELETE\s+FROM)[ \t]+[\w"`\[{$%]  # keywords in upper case, and a name
    | ^\+(.*["'`;(])?[ \t]*(?i:  # in any case, a statement that begins a line or a string
        (alter\s+table\s.*)?drop\s+(column|table)\s
        | truncate\s+table\s
        | truncate\s+[\w."]+(,\s*[\w."]+)*(;|\s+cascade\b|\s+restart\s+identity\b)
        | delete\s+from\s+[\w."`]+(;|(\s+as)?(\s+\w+)?[\s+]+(where|using)\b)
    )
    """,
    re.MULTILINE | re.VERBOSE,
)
"""Matches an added line of SQL that deletes data. The same words also occur in comments, labels and style sheets."""


def choose_remediation(
    cause: Hypothesis, change: Change | None = None, kind: ServiceKind = "unknown", *, behind_flag: bool = False
) -> Remediation | None:
    """Return the remediation for a cause, or None if the cause is unknown or no remediation class applies.

    Args:
        change: The change that caused the problem, if any.
        kind: The kind of the service at fault.
        behind_flag: Whether the change is controlled by a feature flag that was switched on.
    """
    if cause.defect is not None:
        return _remedy_for_defect(cause.defect, cause.fault)
    if change is not None:
        return _remedy_for_change(change, behind_flag=behind_flag)
    if _needs_failover(cause, kind):
        return "failover"
    return _REMEDY_BY_FAULT.get(cause.fault)


def changes_only_settings(change: Change) -> bool:
    """Return whether a change affects only configuration and no code."""
    if not change.files:
        return change.kind == "config"
    return all(_SETTINGS_FILE.search(path) and not _CODE_FILE.search(path) for path in change.files)


def _remedy_for_defect(defect: Defect, fault: FaultKind) -> Remediation | None:
    if defect.rollout:
        return "rollback"
    if defect.cures and find_action_class(defect.cures[0].action).reverts_setting:
        return "config-revert"
    if fault == "quota_exhaustion":
        return "scale"  # the team's own quota or capacity
    if fault == "service_down":
        return None  # Kubernetes already restarts what crashes
    return _REMEDY_BY_FAULT.get(fault)


def _remedy_for_change(change: Change, *, behind_flag: bool) -> Remediation:
    if change.kind == "flag" or behind_flag:
        return "feature-flag-disable"
    if _DATA_DELETION.search(change.detail):
        return "roll-forward"
    return "config-revert" if changes_only_settings(change) else "rollback"


def _needs_failover(cause: Hypothesis, kind: ServiceKind) -> bool:
    if cause.fault == "disk_full":
        return _has_standby(cause.service, kind) and kind != "queue"
    if cause.fault == "node_failure":
        # Nothing can be rescheduled if the whole zone is down.
        return _has_standby(cause.service, kind) or _logs_mention_zone(cause)
    return False


def _has_standby(service: str, kind: ServiceKind) -> bool:
    if kind == "unknown":
        return _STORE_NAME.search(service.lower()) is not None
    return kind in _KINDS_WITH_STANDBY


def _logs_mention_zone(cause: Hypothesis) -> bool:
    return any(evidence.signal == "logs" and _ZONE.search(evidence.what) for evidence in cause.evidence)
