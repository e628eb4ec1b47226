"""The time axis that all rows of the Investigate tab share."""

import math
from dataclasses import dataclass
from datetime import datetime
from typing import Self

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.telemetry_summary import Item, TelemetrySummary
from incident_commander.core.telemetry import MetricTrace, convert_epoch_to_utc
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_zone_name

from ..charts import Tick

MIN_SECONDS = 10
"""The shortest time range that can be selected."""
_MAX_TICKS = 8
_LAST_TICK_SHARE = 0.92
"""The part of the axis that has ticks. The label of a later one would not fit."""
_TICK_SECONDS = (5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400)
_MINUTE_SECONDS, _DAY_SECONDS = 60, 86400


class AxisView(Value):
    """The time axis.

    Attributes:
        start, end: Its ends, in seconds since the epoch.
        zone, zone_name: The IANA name and the short name of the time zone in which its times are written.
        onset, alert: Where the problem began and where the alert fired, in percent. Each is outside the range from 0
            to 100 if the moment is not on the axis.
    """

    start: float = 0
    end: float = 0
    zone: str = "UTC"
    zone_name: str = ""
    ticks: tuple[Tick, ...] = ()
    onset: float = -1
    alert: float = -1


@dataclass(frozen=True, slots=True)
class Axis:
    """The displayed time range, in seconds since the epoch. `is_selected` says whether the viewer chose it."""

    start: float
    end: float
    is_selected: bool = False

    @classmethod
    def of(cls, summary: TelemetrySummary, period: tuple[int, int] | None = None) -> Self:
        """Return the part of a selected period for which there is telemetry. If there is none, return all the time.

        What a live query has read from before the window is shown only if its time is selected.
        """
        start = summary.window.start.timestamp()
        queried = list(filter(None, (get_item_trace(item) for item in summary.items if item.id in summary.queried)))
        end = max(summary.window.end.timestamp(), start + MIN_SECONDS, *map(_end_of, queried))
        earliest = min((start, *(each.start.timestamp() for each in queried)))
        if period and min(end, period[1]) - max(earliest, period[0]) >= MIN_SECONDS:
            return cls(max(earliest, period[0]), min(end, period[1]), is_selected=True)
        return cls(start, end)

    def percent(self, seconds: float) -> float:
        """Return the position of a moment, as a percentage of the axis."""
        return round(100 * (seconds - self.start) / (self.end - self.start), 3)

    def contains(self, moment: datetime | None) -> bool:
        """Return whether a moment is known and lies on the axis."""
        return moment is not None and self.start <= moment.timestamp() <= self.end

    def clock(self, moment: datetime) -> str:
        """Write a time to the second. Add its date unless it is on the day on which the axis ends."""
        is_same_day = (
            convert_to_reader_zone(moment).date() == convert_to_reader_zone(convert_epoch_to_utc(self.end)).date()
        )
        return (
            f"{convert_to_reader_zone(moment):%H:%M:%S}"
            if is_same_day
            else f"{convert_to_reader_zone(moment):%d %b %H:%M:%S}"
        )

    @property
    def text(self) -> str:
        """The time range in words."""
        start, end = convert_epoch_to_utc(self.start), convert_epoch_to_utc(self.end)
        return f"{self.clock(start)} to {self.clock(end)} {format_zone_name(end)}"

    def view(self, onset: datetime, alerted_at: datetime) -> AxisView:
        """Return the axis with its ticks and its two marks."""
        return AxisView(
            start=self.start,
            end=self.end,
            zone=getattr(convert_to_reader_zone(onset).tzinfo, "key", "UTC"),
            zone_name=format_zone_name(onset),
            ticks=self._ticks(),
            onset=self.percent(onset.timestamp()),
            alert=self.percent(alerted_at.timestamp()),
        )

    def _ticks(self) -> tuple[Tick, ...]:
        shortest = (self.end - self.start) / _MAX_TICKS
        step = next(
            (each for each in _TICK_SECONDS if each >= shortest), math.ceil(shortest / _DAY_SECONDS) * _DAY_SECONDS
        )
        offset = convert_to_reader_zone(convert_epoch_to_utc(self.start)).utcoffset()
        shift = int(offset.total_seconds()) if offset else 0  # ticks are at round times of the reader's clock
        first = math.ceil((self.start + shift) / step) * step - shift
        layout = "%H:%M:%S" if step < _MINUTE_SECONDS else "%H:%M"
        if step >= _DAY_SECONDS:
            layout = "%d %b"
        times = range(first, math.ceil(self.start + _LAST_TICK_SHARE * (self.end - self.start)), step)
        return tuple(
            Tick(at=self.percent(each), text=convert_to_reader_zone(convert_epoch_to_utc(each)).strftime(layout))
            for each in times
        )


def get_item_trace(item: Item) -> MetricTrace | None:
    """Return the values of a metric, or the counts of a log pattern. Other items have neither."""
    if item.kind == "metric":
        return item.trace
    return item.counts if item.kind == "log" else None


def _end_of(trace: MetricTrace) -> float:
    return trace.start.timestamp() + trace.interval_seconds * (len(trace.values) - 1)
