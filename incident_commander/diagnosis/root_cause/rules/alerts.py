"""Rules that test whether a cause can reach the alerting service."""

from collections.abc import Iterator

from incident_commander.core.telemetry import from_epoch
from incident_commander.core.texts.wording import clock_time, date_time, listed
from incident_commander.diagnosis.clues import SUPPORTING, Clue

from ..context import Candidate, CauseContext
from ..links import affected_by
from ..registry import rule
from .topology import MAX_LISTED_SERVICES, certainty_of_no_path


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
