"""Finds problems that a service's average metrics hide, such as a single bad instance or one failing dependency."""

from collections.abc import Iterator
from statistics import median

from ....domain.base import ServiceName
from ....domain.texts.wording import counted
from ...anomalies.shifts import CLEAR, SLACK_SECONDS, Shift, shift_of
from ...clues import DECISIVE, Clue, Lead
from ...words import amount
from ..reading import IncidentReading
from ..registry import shared_lead_rule

_APART = 4.0
"""The minimum ratio of an instance's degradation to its peers' median for the instance to count as an outlier."""
_WORSE = 2.0
"""The minimum factor by which latency or errors must have grown."""


@shared_lead_rule
def odd_instance(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest an instance whose latency or errors rose far more than those of its peers."""
    peers: dict[tuple[ServiceName, str], list[Shift]] = {}
    for series in reading.telemetry.instances:
        shift = shift_of(series, reading.since + SLACK_SECONDS)
        if shift is not None and shift.meaning.kind in ("latency", "errors") and not reading.graph.callee_in(series):
            peers.setdefault((series.service, series.metric), []).append(shift)
    found: dict[ServiceName, Lead] = {}
    for (service, _), shifts in sorted(peers.items()):
        worst, *others = sorted(shifts, key=lambda shift: shift.before - shift.after)
        if not others or worst.score < CLEAR or worst.factor < _WORSE or service not in reading.symptomatic:
            continue
        if worst.after - worst.before >= _APART * median(max(0.0, each.after - each.before) for each in others):
            usual = amount(median(each.after for each in others), worst.series.unit)
            what = f"{worst.sentence} The value is {usual} on its {counted(len(others), 'other instance')}."
            found.setdefault(
                service, Lead(service, "slow_instance", reading.onset, (Clue("metrics", what, DECISIVE),), 0.0)
            )
    yield from found.values()
