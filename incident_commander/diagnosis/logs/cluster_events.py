"""Recognises log lines that duplicate Kubernetes events."""

import re
from collections.abc import Sequence

from incident_commander.core.kubernetes import KINDS, ClusterState, KubernetesEvent
from incident_commander.core.telemetry import LogRecord

_OBJECT = re.compile(rf"({'|'.join(KINDS)}|Endpoints)[/ ]")
_REASON = re.compile(r"[A-Z][A-Za-z]+: ")


def remove_kubernetes_events(logs: Sequence[LogRecord], clusters: Sequence[ClusterState]) -> tuple[LogRecord, ...]:
    """Return the log lines that are not Kubernetes events.

    Events are left to the cluster checks, because a log line does not show whether the reported problem has been
    resolved.
    """
    messages = {event.message for cluster in clusters for event in cluster.of(KubernetesEvent)}

    def is_event(record: LogRecord) -> bool:
        reason = _REASON.match(record.message)
        if record.message[reason.end() if reason else 0 :] in messages:
            return True
        return bool(reason) and any(name == "object" and _OBJECT.match(value) for name, value in record.attributes)

    return tuple(record for record in logs if not is_event(record))
