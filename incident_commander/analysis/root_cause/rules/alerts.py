"""Rules that test whether a cause can reach the alerting service and is large enough to explain its alert."""

from collections.abc import Iterator

from ....domain.base import ServiceName
from ....domain.telemetry import from_epoch
from ....domain.texts.wording import clock_time, date_time, listed
from ...clues import SUPPORTING, Clue
from ...meaning.metric_kinds import milliseconds
from ...words import amount
from ..candidates import Candidate
from ..reading import IncidentReading
from ..weighing import CauseContext, rule
from .topology import graph_certainty, reached_by

_MATTERS = 0.05
"""A dependency explains an alerting service's added latency only if it contributes at least this share."""


@rule
def alert_without_metric(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    service, reading = candidate.service, context.reading
    shown = any(c.service == service or c.service in reading.consumers(service) for c in context.observed)
    if service in reading.symptom_alerts and not shown:
        yield Clue("alerts", reading.symptom_alerts[service].sentence)
    elif service in reading.alerting and not shown:
        onset = from_epoch(candidate.onset)
        since = clock_time(onset) if onset.date() == reading.telemetry.window.end.date() else date_time(onset)
        yield Clue("alerts", f"An alert for {service} has been firing since {since} UTC, but no metric shows why.")


@rule
def only_alerting_service(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if context.reading.alerting.keys() == {candidate.service}:
        yield Clue("alerts", f"Only {candidate.service} has an alert.")


@rule
def signal_did_not_move(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if all(each.is_steady and each.fault == "unknown" for each in context.reading.alerts):
        for each in context.reading.alerts[:1]:
            yield Clue("alerts", f"{each.sentence} The value has not changed, so the threshold may be wrong.")


@rule
def no_path_to_alert(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    reading = context.reading
    # If no service is slow or failing, a busy resource in one service cannot explain an alert for another.
    is_unfelt = not reading.symptomatic and not candidate.lead_strength and candidate.service not in context.walk.states
    placed = sorted(
        s for s in reading.alerting if is_unfelt or s in reading.graph.callers or s in reading.graph.callees
    )
    if placed and reached_by(candidate, context).isdisjoint(reading.alerting):
        what = (
            f"The alert is for {listed(placed[:4])}, and no alerting service is known to depend on {candidate.service}."
        )
        certainty = 1.0 if is_unfelt and candidate.deviation else graph_certainty(reading)
        # The lead to a defect has already been discounted for this.
        yield Clue("topology", what, certainty * (SUPPORTING if context.defect_of(candidate) else 1.0))


@rule
def too_small(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    reading, service = context.reading, candidate.service
    fails = any(d.series.service == service and d.meaning.kind in ("errors", "availability") for d in reading.abnormal)
    own = _added_ms(service, reading)
    if own and not fails and not candidate.lead_strength and service not in reading.alerting:
        added, alerting = max(((_added_ms(each, reading), each) for each in reading.alerting), default=(0.0, service))
        if own < _MATTERS * added:
            what = f"The latency of {service} rose by {amount(own, 'ms')}, too little to explain"
            yield Clue(
                "metrics", f"{what} the {amount(added, 'ms')} added in {alerting}.", 1.0 - own / (_MATTERS * added)
            )


def _added_ms(service: ServiceName, reading: IncidentReading) -> float:
    slow = (d for d in reading.abnormal if d.series.service == service and d.meaning.kind == "latency")
    return max(
        (milliseconds(d.excursion.extreme - d.excursion.baseline, d.series.unit) or 0.0 for d in slow), default=0.0
    )
