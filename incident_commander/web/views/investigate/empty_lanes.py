"""Says whether a lane is empty because the reader lacks access, nothing was collected, or nothing matches."""

from incident_commander.core.diagnosis.telemetry_summary import ServiceSummary, TelemetrySummary
from incident_commander.core.texts import wording as text

from ..pages.incident.telemetry_access import TelemetryAccess
from .overview import abbreviate_name_list
from .selection import InvestigateSelection

NOTHING_MATCHES = "Nothing that is stored matches this selection."
_KINDS = {"metrics": "metric", "logs": "log"}


def explain_hidden_lane(access: TelemetryAccess, selection: InvestigateSelection, signal: str) -> str:
    """Return a sentence if the reader may see none of the selected `metrics`, `logs` or `changes`."""
    if signal == "logs" and (access.is_guest or access.logs == ()):
        return "You do not have access to the logs of this incident."
    hides_logs = signal == "logs" and access.logs is not None and selection.service.lower() not in access.logs
    if selection.service and (hides_logs or not access.includes(selection.service)):
        return f"You do not have access to the {signal} of the selected service."
    return ""


def explain_hidden_services(access: TelemetryAccess, selection: InvestigateSelection, signal: str) -> str:
    """Return a sentence if the selection covers services that the reader may not see."""
    is_limited = access.is_limited or (signal == "logs" and access.logs is not None)
    is_partly_hidden = is_limited and not selection.service
    return f"You do not have access to the {signal} of other services." if is_partly_hidden else ""


def explain_no_matches(summary: TelemetrySummary, selection: InvestigateSelection, signal: str) -> str:
    """Say from which of the selected services the `metrics` or the `logs` were read, and from which they were not."""
    services = _list_selected_services(summary, selection)
    read = [each.name for each in services if _was_read(summary, each, signal)]
    unread = [each.name for each in services if each.name not in read and (selection.service or not each.is_machine)]
    sentences = []
    if read:
        sentences.append(
            f"The {signal} of {abbreviate_name_list(read)} were read, but nothing stored matches this selection."
        )
    if unread:
        sentences.append(f"No {signal} were collected from {abbreviate_name_list(unread)}.")
    return text.join_sentences(*sentences) or NOTHING_MATCHES


def explain_uncollected_signal(summary: TelemetrySummary, selection: InvestigateSelection, signal: str) -> str:
    """Return a sentence if a service is selected whose `metrics` or `logs` were never collected."""
    services = _list_selected_services(summary, selection) if selection.service else []
    is_missing = any(not _was_read(summary, each, signal) for each in services)
    return explain_no_matches(summary, selection, signal) if is_missing else ""


def _list_selected_services(summary: TelemetrySummary, selection: InvestigateSelection) -> list[ServiceSummary]:
    if summary.is_partial:  # it does not say what was read
        return []
    return [each for each in summary.services if not selection.service or selection.is_service(each.name)]


def _was_read(summary: TelemetrySummary, service: ServiceSummary, signal: str) -> bool:
    """Return whether the telemetry was collected for the diagnosis, or was loaded by a live query."""
    queried = (item for item in summary.items if item.id in summary.queried)
    return signal in service.read or any(
        (item.kind, item.service) == (_KINDS[signal], service.name) for item in queried
    )
