"""Checks with the streaming detector whether a deviation would also have raised an alarm live.

The batch detector knows the whole window; the streaming one knows only the rows before each row. If both detect the
same moment, the onset is not an artefact of hindsight.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from ...domain.telemetry import MetricSeries, from_epoch
from ...domain.texts.wording import metric_of
from ..clues import Clue
from .deviations import Deviation, clean
from .streaming import score_series

ALARM = 0.5
"""A score that hardly any row of an ordinary series reaches."""
_LOOKED_AT = 3
"""Most deviations that are checked: the streaming detector takes some hundredths of a second for a day of data."""
_EARLY_SECONDS = 180.0
"""How long before the onset an alarm may come and still belong to the same problem."""


@dataclass(frozen=True, slots=True)
class Alarm:
    """The first row of a deviation at which the streaming detector raises an alarm.

    Attributes:
        at: Seconds since the epoch.
        score: The highest score while the deviation lasts, in [0, 1].
    """

    series: MetricSeries
    at: float
    score: float


def alarms_of(deviations: Iterable[Deviation]) -> tuple[Alarm, ...]:
    """Return the alarms that the streaming detector raises while the deviations last, the first alarm first."""
    found = []
    for deviation in deviations:
        times, values = clean(deviation.series.timestamps, deviation.series.values)
        scores = score_series(times, values)
        end = times[-1] if deviation.ended is None else deviation.ended
        loud = (scores >= ALARM) & (times >= deviation.onset - _EARLY_SECONDS) & (times <= end)
        if loud.any():
            found.append(Alarm(deviation.series, float(times[loud][0]), float(scores[loud].max())))
    return tuple(sorted(found, key=lambda alarm: (alarm.at, alarm.series.service, alarm.series.metric)))


def agreement(found: Sequence[Deviation]) -> Clue | None:
    """Return a clue that the streaming detector confirms the most important deviations; None if it does not.

    The clue has no weight, since the same samples were counted already. No alarm is no evidence either: in a short
    window the detector has hardly learned the normal range.
    """
    looked_at = found[:_LOOKED_AT]
    alarms = alarms_of(looked_at)
    if not alarms:
        return None
    first = alarms[0]
    what = (
        f"A second detector confirms {len(alarms)} of {len(looked_at)} anomalies. "
        f"{metric_of(first.series.metric, first.series.service)} triggered it first, at "
        f"{from_epoch(first.at):%H:%M:%S} UTC."
    )
    return Clue("metrics", what, 0.0, first.at)
