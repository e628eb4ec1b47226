"""Detects stolen credentials by finding calls that use a service's identity but were not made by that service.

The signs are calls from external addresses, more calls than the service's traffic needs, denied calls, and unknown
processes on its machine (MITRE ATT&CK T1078 valid accounts, T1530 data from cloud storage, T1496 resource hijacking).
"""

from collections.abc import Iterator, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change
from incident_commander.core.texts.wording import format_count
from incident_commander.diagnosis.anomalies.deviations import Deviation
from incident_commander.diagnosis.changes.planned_work import ANNOUNCED, find_work_announcement
from incident_commander.diagnosis.clues import DECISIVE, SLIGHT, STRONG, SUPPORTING, Clue, Lead, Transient
from incident_commander.diagnosis.logs.audit_trail import AuditLine, find_unusual_audit_calls, split_identity_names
from incident_commander.diagnosis.meaning.errors import infer_error_kind
from incident_commander.diagnosis.meaning.observation_kinds import ACCESS_DENIED
from incident_commander.diagnosis.weights import has_topic_phrase
from incident_commander.diagnosis.words import describe_deviation, format_growth_factor, quote_log_message

from ..incident_reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import GROWN, compute_growth_factor, compute_traffic_factor

_MIN_SUPPORT = 0.5
"""The total strength of clues that a lead needs. One strong clue reaches it, but one supporting clue does not."""
_FULL_CONCERN_SUPPORT = DECISIVE + _MIN_SUPPORT
"""The total strength of clues at which the severity is highest. It takes more than one decisive clue."""
_FULL_UNEXPLAINED_SHARE = 0.5
"""Activity counts fully as a sign if it exceeds what the service's requests explain by this share."""
_MAX_LISTED_OPERATIONS = 3


@shared_lead_rule
def stolen_credentials(reading: IncidentReading) -> Iterator[Lead | Transient]:
    """Suggest a service whose credentials are being used by someone else.

    The signs are discounted if announced work, such as a credential rotation or a data export, explains them.
    """
    external_calls = find_unusual_audit_calls(reading.telemetry)
    for service in _services_to_check(external_calls, reading):
        calls_as_service = [call for call in external_calls if service in split_identity_names(call.identity)]
        if result := _check_credentials(service, calls_as_service, reading):
            yield result
    yield from _planned_exports(external_calls, reading)


def _services_to_check(external_calls: Sequence[AuditLine], reading: IncidentReading) -> list[ServiceName]:
    """Return the services that have abnormal metrics or logs, or whose identity was used from an external address."""
    names: set[str] = {d.series.service for d in reading.harmful}
    names.update(pattern.service for pattern in reading.patterns)
    for call in external_calls:
        names.update(split_identity_names(call.identity))
    return sorted(reading.names & names)


def _check_credentials(
    service: ServiceName, external_calls: Sequence[AuditLine], reading: IncidentReading
) -> Lead | Transient | None:
    """Return a lead if a service's credentials seem stolen, or a `Transient` if a rotation explains the signs."""
    clues = list(_signs_of_misuse(service, external_calls, reading))
    onset = min((clue.at for clue in clues if clue.at is not None), default=None)
    if onset is None or not _is_more_than_extra_calls(service, clues, reading):
        return None

    # Announced work cannot explain calls from an external address.
    if not external_calls:
        changes = reading.telemetry.changes
        all_internal = f"no call by {service} came from an external address."
        if rotation := find_work_announcement(changes, "rotation", service, onset):
            what = (
                f"Credentials were rotated shortly before ({quote_log_message(rotation.summary)}), and {all_internal}"
            )
            return Transient(service, Clue("changes", what, ANNOUNCED))
        if work := _planned_scan_or_export(changes, onset):
            clues.append(
                Clue("changes", f"Work was planned ({quote_log_message(work.summary)}), and {all_internal}", -DECISIVE)
            )

    support = sum(clue.strength for clue in clues)
    if support < _MIN_SUPPORT:
        return None
    concern = min(1.0, support / _FULL_CONCERN_SUPPORT)
    return Lead(service, "credential_compromise", onset, tuple(clues), concern=concern)


def _is_more_than_extra_calls(service: ServiceName, clues: list[Clue], reading: IncidentReading) -> bool:
    """Return whether logs or denied calls are among the signs. More calls alone may be retries or cache misses."""
    has_denials = any(d.series.service == service and d.meaning.kind == "denials" for d in reading.harmful)
    return has_denials or any(clue.signal == "logs" for clue in clues)


def _planned_scan_or_export(changes: tuple[Change, ...], onset: float) -> Change | None:
    return find_work_announcement(changes, "probing", None, onset) or find_work_announcement(
        changes, "bulk_read", None, onset
    )


def _planned_exports(external_calls: Sequence[AuditLine], reading: IncidentReading) -> Iterator[Transient]:
    """Predict that a store's outgoing traffic will return to normal if an announced export explains it."""
    egress_by_store = {d.series.service: d for d in reading.harmful if d.meaning.kind == "egress"}
    read_externally = {call.where for call in external_calls}
    for store, egress in sorted(egress_by_store.items()):
        export = find_work_announcement(reading.telemetry.changes, "bulk_read", store, egress.onset)
        if export and store not in read_externally:
            summary = quote_log_message(export.summary)
            what = f"Work on {store} was planned ({summary}), and no external address is reading from it."
            yield Transient(store, Clue("changes", what, ANNOUNCED))


def _signs_of_misuse(
    service: ServiceName, external_calls: Sequence[AuditLine], reading: IncidentReading
) -> Iterator[Clue]:
    """Yield the signs that a service's credentials are misused.

    Only the clues that have a time (`at`) are used to determine when the misuse began.
    """
    if external_calls:
        yield _external_calls_clue(external_calls)
    credential_use = [
        d for d in reading.harmful if d.series.service == service and d.meaning.kind in ("identity", "denials")
    ]
    for deviation in credential_use:
        if deviation.meaning.kind == "denials":
            yield Clue("metrics", describe_deviation(deviation), SUPPORTING * deviation.score, deviation.onset)
        else:
            yield from _unexplained_activity(deviation, STRONG, reading)
    if credential_use or external_calls:
        yield from _signs_of_data_theft(service, reading)
    yield from _signs_in_logs(service, reading)


def _external_calls_clue(calls: Sequence[AuditLine]) -> Clue:
    first = calls[0]
    operations = ", ".join(sorted({line.call for line in calls})[:_MAX_LISTED_OPERATIONS])
    what = (
        f"{first.where} logged {format_count(len(calls), 'call')} by {first.identity} from external addresses "
        f"({operations}). The first came from {first.source}."
    )
    return Clue("logs", what, DECISIVE if len(calls) > 1 else STRONG, first.at)


def _signs_of_data_theft(service: ServiceName, reading: IncidentReading) -> Iterator[Clue]:
    """Yield a clue for each dependency of a service that sends out more data than its requests explain."""
    for deviation in reading.harmful:
        if deviation.meaning.kind == "egress" and deviation.series.service in reading.graph.dependencies(service):
            yield from _unexplained_activity(deviation, SUPPORTING, reading)


def _signs_in_logs(service: ServiceName, reading: IncidentReading) -> Iterator[Clue]:
    denials = []
    for pattern in reading.patterns:
        if pattern.service != service:
            continue
        if has_topic_phrase("intruder", pattern.example):
            yield Clue("logs", pattern.sentence, DECISIVE, pattern.first_seen.timestamp())
        elif not pattern.before and infer_error_kind(pattern.example) in ACCESS_DENIED:
            denials.append(pattern)
    if denials:
        # An expired password is also denied in many wordings, so several of them are no stronger than one.
        yield Clue("logs", denials[0].sentence, SLIGHT)


def _unexplained_activity(deviation: Deviation, strength: float, reading: IncidentReading) -> Iterator[Clue]:
    """Yield a clue if a metric grew clearly more than the requests to its service did."""
    traffic_growth = max(1.0, compute_traffic_factor(deviation.series.service, reading.deviations))
    unexplained_factor = compute_growth_factor(deviation) / traffic_growth
    if unexplained_factor > GROWN:
        weight = min(1.0, (unexplained_factor - 1.0) / _FULL_UNEXPLAINED_SHARE)
        what = (
            f"{describe_deviation(deviation)} That is {format_growth_factor(unexplained_factor)} times "
            "as much as its requests explain."
        )
        yield Clue("metrics", what, strength * deviation.score * weight, deviation.onset)
