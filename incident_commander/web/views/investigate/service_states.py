"""Decides the one state that the Investigate tab shows for each service."""

from typing import Literal

from incident_commander.core.diagnosis.telemetry_summary import ServiceSummary, TelemetrySummary
from incident_commander.core.texts.missing_data import partition_gaps
from incident_commander.incidents.summaries.content.weights import ROUTINE_WEIGHT

ShownState = Literal["alerting", "abnormal", "suspected", "unread", "partly_read", "normal"]
"""A service is `partly_read` if nothing stands out in it, but a source failed. Only `normal` gets a green tick."""
_SERVICE_SOURCES = ("metrics", "logs", "traces", "cluster", "account")
"""The kinds of telemetry in which a problem of a service would show."""
_MACHINE_SOURCES = (*_SERVICE_SOURCES, "host")


def decide_service_states(summary: TelemetrySummary, suspect: str | None) -> dict[str, ShownState]:
    """Return the state of each service. `suspect` is the service of the story's cause.

    The stored state is not enough: a summary may lack the logs so far, and the cause may have been found since.
    """
    clear = [item for item in summary.items if item.kind != "event" and item.weight >= ROUTINE_WEIGHT]
    abnormal = {item.service for item in clear} | {item.about for item in clear}
    failed = {gap.signal for gap in partition_gaps(summary.gaps)[0]}

    def decide_state(service: ServiceSummary) -> ShownState:
        if service.is_alerting:
            return "alerting"
        if service.state == "abnormal" or service.name in abnormal:
            return "abnormal"
        if service.name.lower() == (suspect or "").lower():
            return "suspected"
        sources = _MACHINE_SOURCES if service.is_machine else _SERVICE_SOURCES
        return "partly_read" if service.state == "normal" and not failed.isdisjoint(sources) else service.state

    return {service.name: decide_state(service) for service in summary.services}
