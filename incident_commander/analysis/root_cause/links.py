"""Decides what links a candidate cause to the alerts. A fault that is merely simultaneous does not explain an alert."""

from typing import Literal

from ..call_graph import mentioned
from .candidates import Candidate
from .rules.topology import reached_by
from .weighing import CauseContext

Link = Literal["known", "weak", "none"]
"""How a cause is linked to the alerts.

The link is `known` if the cause is in an alerting service, or can reach one through calls or a defect. It is
`weak` if no such path is known but the telemetry suggests one, for example because the alerting service is affected.
"""

_MACHINE_LABELS = ("node", "host", "instance")


def link_of(candidate: Candidate, context: CauseContext) -> Link:
    """Return how a candidate cause is linked to the alerts."""
    reading, service, logs = context.reading, candidate.service, context.reading.telemetry.logs
    alerts = [each.alert for each in reading.alerts]
    machines = {value for alert in alerts for name, value in alert.labels if name in _MACHINE_LABELS}
    shown = context.defect_of(candidate)
    defect = next((each for each in reading.defects if shown and each.defect is shown.defect), None)
    reaches = defect.explains_alert if defect else not reached_by(candidate, context).isdisjoint(reading.alerted)
    if reaches or service in machines:
        return "known"
    is_felt = reading.signal_onset is not None or any(each.service in reading.alerted for each in reading.symptoms)
    is_suggested = (
        not alerts
        or defect is not None
        or any(mentioned(alert.text, (service,)) for alert in alerts)
        or not reading.alerted.isdisjoint(reading.graph.dependencies(service))
        or (service in context.requests.diverted and any(log.service in reading.alerted for log in logs))
        or (is_felt and not candidate.is_older)
    )
    return "weak" if is_suggested else "none"
