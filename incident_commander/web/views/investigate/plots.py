"""Draws the small plots of the Investigate tab, as SVG paths in a box that is 1000 wide and 100 high."""

import math
from collections.abc import Sequence
from itertools import groupby

from incident_commander.core.base import Value
from incident_commander.core.telemetry import MetricTrace
from incident_commander.core.texts import wording as text

from .axis import Axis

WIDTH, HEIGHT = 1000, 100
_MIN_VISIBLE_CHANGE = 0.2
"""The share of a plot's height that a change must fill. A smaller change is drawn on a scale that omits zero."""
_MIN_WITH_EXPONENT = 1e15
_MIN_BAR_HEIGHT = 6
_BAR_WIDTH = 0.85
"""The share of its bucket that a bar fills."""


class Plot(Value):
    """A line or bars on the shared time axis.

    Attributes:
        line, area, limit: The paths of the line, of the area below it or of the bars, and of a threshold.
        scale: The range of the value axis, in words.
        label: A description for screen readers. It is empty if there is nothing to draw.
        readings: The text of each value for the cursor, separated by `|`.
        first, step: The position of the first reading and the distance between readings, in percent of the axis.
    """

    line: str = ""
    area: str = ""
    limit: str = ""
    scale: str = ""
    label: str = ""
    readings: str = ""
    first: float = 0
    step: float = 1


def draw_line_plot(
    trace: MetricTrace, axis: Axis, threshold: float | None = None, *, is_abnormal: bool = False
) -> Plot:
    """Draw the part of a metric that is on the axis. The line is broken where values are missing."""
    places = _places(trace, axis.start - trace.interval_seconds, axis.end + trace.interval_seconds)
    values = [trace.values[place] for place in places]
    known = [value for value in values if value is not None]
    if not known:
        return Plot()
    bottom, top = _value_range(known if threshold is None else [*known, threshold], is_abnormal)

    def height(value: float) -> int:
        return round(HEIGHT * (top - value) / (top - bottom)) if top > bottom else HEIGHT

    line, area = "", ""
    for is_missing, run in groupby(zip(places, values, strict=True), key=lambda sample: sample[1] is None):
        if not is_missing:
            points = [(_across(trace, place, axis), height(value or 0)) for place, value in run]
            path = "L".join(f"{x} {y}" for x, y in _corners(points))
            line += f"M{path}h0"  # with h0, a single value is drawn as a dot
            area += f"M{points[0][0]} {HEIGHT}L{path}V{HEIGHT}Z"
    lowest, highest, last = (format_plot_value(each, trace.unit) for each in (min(known), max(known), known[-1]))
    return Plot(
        line=line,
        area=area,
        limit="" if threshold is None else f"M0 {height(threshold)}H{WIDTH}",
        scale=" to ".join(format_plot_value(each, trace.unit) for each in dict.fromkeys((bottom or top, top))),
        label=f"The lowest value is {lowest}, the highest is {highest}, and the last is {last}.",
        readings="|".join("" if value is None else format_plot_value(value, trace.unit) for value in values),
        first=axis.percent(_time(trace, places[0])),
        step=_step(trace, axis),
    )


def draw_bar_plot(counts: MetricTrace, axis: Axis, *, is_sampled: bool) -> Plot:
    """Draw the buckets of a log pattern that overlap the axis."""
    places = find_overlapping_buckets(counts, axis)
    values = [counts.values[place] for place in places]
    if all(value is None for value in values):
        return Plot()
    most, step = max(value or 0 for value in values), _step(counts, axis)
    width = max(1, round(step * _BAR_WIDTH * WIDTH / 100))
    counted = ((place, value) for place, value in zip(places, values, strict=True) if value)
    heights = {place: max(_MIN_BAR_HEIGHT, round(HEIGHT * value / most)) for place, value in counted}
    bars = (f"M{_across(counts, place, axis)} {HEIGHT}v-{high}h{width}V{HEIGHT}Z" for place, high in heights.items())
    highest = format_line_count(most, is_sampled)
    return Plot(
        area="".join(bars),
        label=f"Each bar covers {text.format_duration(counts.interval_seconds)}. The highest has {highest}.",
        readings="|".join("" if value is None else format_line_count(value, is_sampled) for value in values),
        first=axis.percent(_time(counts, places[0] + 0.5)),
        step=step,
    )


def format_line_count(count: float, is_sampled: bool) -> str:
    """Format a number of log lines. The number in a sample is only a lower bound."""
    lines = text.format_count(round(count), "line")
    if not is_sampled:
        return lines
    return f"at least {lines}" if round(count) else "no sampled lines"


def format_plot_value(value: float, unit: str) -> str:
    """Format a value with its unit. A number that would not fit beside a plot gets an exponent."""
    return f"{value:.3g}" if abs(value) >= _MIN_WITH_EXPONENT else text.format_quantity(value, unit)


def find_overlapping_buckets(counts: MetricTrace, axis: Axis) -> range:
    """Return the indices of the buckets that overlap the axis. A bucket begins at the time of its value."""
    first = math.floor((axis.start - counts.start.timestamp()) / counts.interval_seconds)
    end = math.ceil((axis.end - counts.start.timestamp()) / counts.interval_seconds)
    return range(max(0, first), min(len(counts.values), end))


def list_values_between(trace: MetricTrace, start: float, end: float) -> list[float]:
    """Return the known values from one moment up to another, both in seconds since the epoch."""
    places = _places(trace, start, end)
    return [value for value in trace.values[places.start : max(0, places.stop)] if value is not None]


def _places(trace: MetricTrace, start: float, end: float) -> range:
    first, last = (math.ceil((each - trace.start.timestamp()) / trace.interval_seconds) for each in (start, end))
    return range(max(0, first), min(len(trace.values), last))


def _value_range(values: Sequence[float], is_abnormal: bool) -> tuple[float, float]:
    lowest, highest = min(values), max(values)
    is_small_change = 0 < highest - lowest < _MIN_VISIBLE_CHANGE * highest
    return (lowest if is_abnormal and is_small_change else min(0, lowest)), highest


def _corners(points: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    """Leave out the points inside horizontal stretches."""
    last = len(points) - 1
    return [
        point
        for place, point in enumerate(points)
        if place in (0, last) or not points[place - 1][1] == point[1] == points[place + 1][1]
    ]


def _time(trace: MetricTrace, place: float) -> float:
    return trace.start.timestamp() + place * trace.interval_seconds


def _across(trace: MetricTrace, place: int, axis: Axis) -> int:
    return round(axis.percent(_time(trace, place)) * WIDTH / 100)


def _step(trace: MetricTrace, axis: Axis) -> float:
    return round(100 * trace.interval_seconds / (axis.end - axis.start), 5)
