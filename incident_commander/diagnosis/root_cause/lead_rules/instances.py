"""Finds a single bad instance, which a service's average metrics hide."""

from collections import defaultdict
from collections.abc import Iterator
from statistics import median

from incident_commander.core.base import ServiceName
from incident_commander.core.texts.wording import format_count
from incident_commander.diagnosis.anomalies.shifts import CLEAR, SLACK_SECONDS, MedianShift, measure_shift
from incident_commander.diagnosis.clues import DECISIVE, Clue, Lead
from incident_commander.diagnosis.words import format_rounded_amount

from ..incident_reading import IncidentReading
from ..registry import shared_lead_rule

_MIN_FACTOR_OVER_PEERS = 4.0
"""How many times larger than its peers' median an instance's degradation must be. Uneven load explains a small gap."""
_MIN_GROWTH_FACTOR = 2.0
"""How much an instance's latency or errors must have grown, so that a small rise beside steady peers does not count."""


@shared_lead_rule
def odd_instance(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest an instance whose latency or errors rose far more than those of its peers."""
    suggested: set[ServiceName] = set()
    for (service, _), shifts in sorted(_shifts_by_metric(reading).items()):
        if service in suggested or service not in reading.symptomatic:
            continue
        if clue := _outlier_clue(shifts):
            suggested.add(service)
            yield Lead(service, "slow_instance", reading.onset, (clue,), concern=0.0)


def _shifts_by_metric(reading: IncidentReading) -> dict[tuple[ServiceName, str], list[MedianShift]]:
    """Return how the latency and errors of each instance changed, grouped by service and metric."""
    shifts: defaultdict[tuple[ServiceName, str], list[MedianShift]] = defaultdict(list)
    for series in reading.telemetry.instances:
        shift = measure_shift(series, reading.since + SLACK_SECONDS)
        if shift is None or shift.meaning.kind not in ("latency", "errors"):
            continue
        measures_dependency = reading.graph.callee_in(series)
        if not measures_dependency:
            shifts[series.service, series.metric].append(shift)
    return shifts


def _outlier_clue(shifts: list[MedianShift]) -> Clue | None:
    """Return a clue about the instance whose metric rose most, or None if it does not stand out from its peers."""
    worst, *peers = sorted(shifts, key=_increase, reverse=True)
    if not peers or worst.score < CLEAR or worst.factor < _MIN_GROWTH_FACTOR:
        return None
    peer_increase = median(max(0.0, _increase(peer)) for peer in peers)
    if _increase(worst) < _MIN_FACTOR_OVER_PEERS * peer_increase:
        return None
    peer_value = format_rounded_amount(median(peer.after for peer in peers), worst.series.unit)
    what = f"{worst.sentence} The value is {peer_value} on its {format_count(len(peers), 'other instance')}."
    return Clue("metrics", what, DECISIVE)


def _increase(shift: MedianShift) -> float:
    return shift.after - shift.before
