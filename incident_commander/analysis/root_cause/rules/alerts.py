"""Rules that test whether a cause can reach the alerting service and is large enough to explain its alert."""

from collections.abc import Iterator

from ....domain.base import ServiceName
from ....domain.telemetry import from_epoch
from ....domain.texts.wording import clock_time, date_time, listed
from ...clues import SUPPORTING, Clue
from ...meaning.metric_kinds import milliseconds
from ...words import amount
from ..context import Candidate, CauseContext
from ..links import affected_by
from ..reading import IncidentReading
from ..registry import rule
from .topology import MAX_LISTED_SERVICES, certainty_of_no_path

_MIN_LATENCY_SHARE = 0.05
"""The share of an alerting service's added latency that a dependency must add. It is low, since calls can repeat."""


@rule
def alert_without_metric(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Suspect an alerting service a little, even if none of its metrics is abnormal."""
    service, reading = candidate.service, context.reading
    if any(map(context.observed_at, (service, *reading.consumers(service)))):
        return
    if service in reading.symptom_alerts:
        yield Clue("alerts", reading.symptom_alerts[service].sentence)
    elif service in reading.alerting:
        onset = from_epoch(candidate.onset)
        since = clock_time(onset) if onset.date() == reading.telemetry.window.end.date() else date_time(onset)
        yield Clue("alerts", f"An alert for {service} has been firing since {since} UTC, but no metric shows why.")


@rule
def only_alerting_service(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Suspect a service a little more if no other service has an alert."""
    if context.reading.alerting.keys() == {candidate.service}:
        yield Clue("alerts", f"Only {candidate.service} has an alert.")


@rule
def signal_did_not_move(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt every cause if the values that the alerts watch have not changed."""
    alerts = context.reading.alerts
    if alerts and all(each.is_steady and each.fault == "unknown" for each in alerts):
        yield Clue("alerts", f"{alerts[0].sentence} The value has not changed, so the threshold may be wrong.")


@rule
def no_path_to_alert(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause that no alerting service is known to depend on."""
    reading, graph = context.reading, context.reading.graph
    if not affected_by(candidate, context).isdisjoint(reading.alerting):
        return
    # If no service is slow or failing, a busy resource in one service cannot explain an alert for another.
    is_harmless = not (reading.symptomatic or candidate.lead_strength or candidate.service in context.walk.states)
    alerting = sorted(
        name for name in reading.alerting if is_harmless or name in graph.callers or name in graph.callees
    )
    if not alerting:
        return
    strength = 1.0 if is_harmless and candidate.deviation else certainty_of_no_path(alerting, reading)
    if context.defect_lead(candidate):
        strength *= SUPPORTING  # the lead to a defect has already been discounted for this
    names = listed(alerting[:MAX_LISTED_SERVICES])
    what = f"The alert is for {names}, and no alerting service is known to depend on {candidate.service}."
    yield Clue("topology", what, strength)


@rule
def too_small(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a dependency whose only problem is a rise in latency that is far smaller than the alerting service's."""
    reading, service = context.reading, candidate.service
    kinds = {each.meaning.kind for each in reading.abnormal if each.series.service == service}
    if kinds & {"errors", "availability"} or candidate.lead_strength or service in reading.alerting:
        return
    added_here_ms = _added_latency_ms(service, reading)
    added_there_ms, slowest = max(
        ((_added_latency_ms(name, reading), name) for name in reading.alerting), default=(0, "")
    )
    needed_ms = _MIN_LATENCY_SHARE * added_there_ms
    if added_here_ms and added_here_ms < needed_ms:
        what = (
            f"The latency of {service} rose by {amount(added_here_ms, 'ms')}, too little to explain the "
            f"{amount(added_there_ms, 'ms')} added in {slowest}."
        )
        yield Clue("metrics", what, 1.0 - added_here_ms / needed_ms)


def _added_latency_ms(service: ServiceName, reading: IncidentReading) -> float:
    slow = [each for each in reading.abnormal if each.series.service == service and each.meaning.kind == "latency"]
    rises = (milliseconds(each.excursion.extreme - each.excursion.baseline, each.series.unit) for each in slow)
    return max((rise or 0.0 for rise in rises), default=0.0)
