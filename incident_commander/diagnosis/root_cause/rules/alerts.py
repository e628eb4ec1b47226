"""Rules that test whether a cause can reach the alerting service."""

from collections.abc import Iterator

from incident_commander.core.telemetry import convert_epoch_to_utc
from incident_commander.core.texts.wording import format_utc_date_time, format_utc_time, join_with_and
from incident_commander.diagnosis.clues import SUPPORTING, Clue

from ..context import Candidate, CauseContext
from ..links import find_services_in_blast_radius
from ..registry import rule
from .topology import MAX_LISTED_SERVICES, estimate_no_path_certainty


@rule
def alert_without_metric(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Suspect an alerting service a little, even if none of its metrics is abnormal."""
    service, reading = candidate.service, context.reading
    if any(map(context.list_observed_candidates, (service, *reading.consumers(service)))):
        return
    if service in reading.symptom_alerts:
        yield Clue("alerts", reading.symptom_alerts[service].sentence)
    elif service in reading.alerting:
        onset = convert_epoch_to_utc(candidate.onset)
        since = (
            format_utc_time(onset)
            if onset.date() == reading.telemetry.window.end.date()
            else format_utc_date_time(onset)
        )
        if reading.is_declared:
            yield Clue("alerts", f"A problem in {service} was declared at {since} UTC, but no metric shows why.")
        else:
            yield Clue("alerts", f"An alert for {service} has been firing since {since} UTC, but no metric shows why.")


@rule
def only_alerting_service(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Suspect a service a little more if no other service has an alert."""
    if context.reading.alerting.keys() == {candidate.service}:
        yield Clue(
            "alerts",
            f"Only {candidate.service} has {'a declared problem' if context.reading.is_declared else 'an alert'}.",
        )


@rule
def no_path_to_alert(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause that no alerting service is known to depend on."""
    reading, graph = context.reading, context.reading.graph
    if not find_services_in_blast_radius(candidate, context).isdisjoint(reading.alerting):
        return
    # If no service is slow or failing, a busy resource in one service cannot explain an alert for another.
    is_harmless = not (reading.symptomatic or candidate.lead_strength or candidate.service in context.walk.states)
    alerting = sorted(
        name for name in reading.alerting if is_harmless or name in graph.callers or name in graph.callees
    )
    if not alerting:
        return
    strength = 1.0 if is_harmless and candidate.deviation else estimate_no_path_certainty(alerting, reading)
    if context.defect_lead(candidate):
        strength *= SUPPORTING  # the lead to a defect has already been discounted for this
    names = join_with_and(alerting[:MAX_LISTED_SERVICES])
    what = f"The alert is for {names}, and no alerting service is known to depend on {candidate.service}."
    if reading.is_declared:
        what = f"The problem was declared for {names}, and no dependency on {candidate.service} is known."
    yield Clue("topology", what, strength)
