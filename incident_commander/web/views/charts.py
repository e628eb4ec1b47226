"""Draws line charts as SVG paths, so that the browser needs no chart library."""

import math
from collections.abc import Sequence
from itertools import count, groupby
from typing import Literal

import numpy as np

from incident_commander.core.base import Value
from incident_commander.core.telemetry import FloatArray
from incident_commander.core.texts import wording as text

Tone = Literal["ours", "human", "nobody", "plain", "limit", "usual"]
"""The style of a curve. The stylesheet defines the colour and dash pattern of each style."""

WIDTH, HEIGHT = 1000.0, 400.0
TOLERANCE = 0.6
"""The maximum distance between a simplified path and its samples, in drawing units."""
_MINUTES = (1, 2, 5, 10, 15, 20, 30, 60, 120, 240, 480, 1440)
_NO_SPAN = 1e-300
"""Ranges smaller than this are treated as a single value, since no tick step can be computed for them."""
_MAX_TICKS = 7
_LETTER_WIDTH_PERCENT = 3.0
"""The width of a letter in a mark's label, as a percentage of the narrowest plot that shows labels: 7 of 230 pixels."""


class ChartSeries(Value):
    """The data of one curve.

    `values[i]` is the value at `i * interval_seconds` after the start, or None if that value is missing.
    """

    name: str
    tone: Tone
    values: tuple[float | None, ...]


class Tick(Value):
    """A tick on an axis. `at` is its position from the left or bottom, as a percentage of the axis length."""

    at: float
    text: str


class Mark(Value):
    """A labelled moment on the time axis, `at` percent from the left.

    Labels that would overlap are placed in different rows.
    """

    at: float
    text: str
    tone: Tone = "plain"
    row: int = 0


class SvgCurve(Value):
    """A curve as SVG paths; `area` is the region between the curve and the axis."""

    name: str
    tone: Tone
    path: str
    area: str


class ChartRow(Value):
    """The values of all curves at one time, as text."""

    time: str
    cells: tuple[str, ...]


class ChartView(Value):
    """A chart, ready to be shown.

    Attributes:
        name: The prefix of the chart's element IDs.
        summary: A description of the chart for screen readers.
        axis: The name of the horizontal axis, used as the heading of the table's first column.
        lowest, highest: The extreme values of the first curve, as text. They are empty if it has no values.
    """

    name: str = "chart"
    title: str = ""
    summary: str = ""
    axis: str = "After"
    lowest: str = ""
    highest: str = ""
    curves: tuple[SvgCurve, ...] = ()
    bands: tuple[SvgCurve, ...] = ()
    time_ticks: tuple[Tick, ...] = ()
    value_ticks: tuple[Tick, ...] = ()
    marks: tuple[Mark, ...] = ()
    rows: tuple[ChartRow, ...] = ()


def draw_line_chart(
    name: str,
    title: str,
    summary: str,
    series: Sequence[ChartSeries],
    *,
    interval_seconds: float,
    unit: str,
    marks: Sequence[tuple[float, str, Tone]] = (),
    from_zero: bool = True,
    min_top: float = 0.0,
    usual: tuple[float, float] | None = None,
) -> ChartView:
    """Draw curves over one time axis that begins at 0.

    Args:
        unit: The unit of the values, such as `USD`, `ratio` or `ms`.
        marks: The moments to label, each as a tuple of the seconds after the start, the text and the tone.
        from_zero: Whether the value axis begins at 0. If false, the axis begins at the lowest value.
        min_top: The minimum upper bound of the value axis. It prevents tiny values from looking large.
        usual: A range of values to shade.
    """
    most = max((len(each.values) for each in series), default=0)
    seconds = max(interval_seconds, (most - 1) * interval_seconds)
    known = [value for each in series for value in each.values if value is not None] + [*(usual or ())]
    low = min([0.0, *known]) if from_zero or not known else min(known)
    ticks = compute_value_ticks(low, max([*known, min_top] if from_zero else known, default=min_top))
    bottom, top = ticks[0], ticks[-1]
    band = (_band(usual, unit, bottom, top),) if usual else ()
    plotted = [value for each in series[:1] for value in each.values if value is not None]
    return ChartView(
        lowest=text.format_quantity(min(plotted), unit) if plotted else "",
        highest=text.format_quantity(max(plotted), unit) if plotted else "",
        bands=band,
        name=name,
        title=title,
        summary=summary,
        curves=tuple(_curve(each, interval_seconds, seconds, bottom, top) for each in series),
        time_ticks=tuple(Tick(at=_percent(at, seconds), text=_after(at)) for at in compute_time_ticks(seconds)),
        value_ticks=tuple(
            Tick(at=_percent(value - bottom, top - bottom), text=text.format_quantity(value, unit).removesuffix(".00"))
            for value in ticks
        ),
        marks=_marks(marks, seconds),
        rows=tuple(_row(series, at, interval_seconds, unit) for at in compute_time_ticks(seconds)),
    )


def compute_value_ticks(low: float, high: float) -> tuple[float, ...]:
    """Return three to six evenly spaced round values that cover the range from `low` to `high`."""
    span = high - low
    if span < _NO_SPAN or math.isclose(low, high, rel_tol=1e-12):  # They may differ only by a rounding error.
        return (low, low + max(1.0, abs(low) * 1e-6))
    rough = span / 4
    step = 10.0 ** math.floor(math.log10(rough))
    step *= next(factor for factor in (1, 2, 2.5, 5, 10) if factor * step >= rough * 0.999)
    first = math.floor(low / step + 1e-9)
    last = math.ceil(high / step - 1e-9)
    return tuple(place * step for place in range(first, last + 1))


def compute_time_ticks(seconds: float) -> tuple[float, ...]:
    """Return the ticks of a time axis, in seconds. They start at 0 and advance in at most seven round steps."""
    step = next((60.0 * each for each in _MINUTES if seconds / (60 * each) <= _MAX_TICKS), seconds / _MAX_TICKS)
    return tuple(place * step for place in range(math.floor(seconds / step + 1e-9) + 1))


def _curve(series: ChartSeries, interval: float, seconds: float, bottom: float, top: float) -> SvgCurve:
    lines, areas = [], []
    for start, values in _stretches(series.values):
        times = (start + np.arange(len(values), dtype=np.float64)) * interval
        x = times / seconds * WIDTH
        y = HEIGHT - (np.asarray(values, dtype=np.float64) - bottom) / (top - bottom) * HEIGHT
        points = [f"{x[i]:.1f} {y[i]:.1f}" for i in _kept(x, y)]
        lines.append("M" + "L".join(points))
        areas.append(f"M{x[0]:.1f} {HEIGHT:g}L{'L'.join(points)}L{x[-1]:.1f} {HEIGHT:g}Z")
    return SvgCurve(name=series.name, tone=series.tone, path="".join(lines), area="".join(areas))


def _band(usual: tuple[float, float], unit: str, bottom: float, top: float) -> SvgCurve:
    low, high = (HEIGHT - (value - bottom) / (top - bottom) * HEIGHT for value in usual)
    name = "usual " + " to ".join(dict.fromkeys(text.format_quantity(value, unit) for value in usual))
    return SvgCurve(name=name, tone="usual", path="", area=f"M0 {low + 5:.0f}H{WIDTH:g}V{high - 5:.0f}H0Z")


def _stretches(values: Sequence[float | None]) -> list[tuple[int, list[float]]]:
    """Return each run of consecutive values that has no gaps, with the index at which the run begins."""
    stretches = []
    for is_known, run in groupby(enumerate(values), key=lambda sample: sample[1] is not None):
        if is_known:
            places, known = zip(*run, strict=True)
            stretches.append((places[0], list(known)))
    return stretches


def _kept(x: FloatArray, y: FloatArray) -> list[int]:
    """Simplify a curve, and return the indices of the points to keep.

    The simplified curve stays within `TOLERANCE` of every original point (Ramer 1972; Douglas and Peucker 1973).
    """
    kept = {0, len(x) - 1}
    spans = [(0, len(x) - 1)]
    while spans:
        first, last = spans.pop()
        if last - first < 2:
            continue
        inner = slice(first + 1, last)
        away = np.abs(y[inner] - np.interp(x[inner], [x[first], x[last]], [y[first], y[last]]))
        worst = first + 1 + int(np.argmax(away))
        if away[worst - first - 1] > TOLERANCE:
            kept.add(worst)
            spans += [(first, worst), (worst, last)]
    return sorted(kept)


def _marks(marks: Sequence[tuple[float, str, Tone]], seconds: float) -> tuple[Mark, ...]:
    placed: list[Mark] = []
    for at, words, tone in sorted((mark for mark in marks if 0 <= mark[0] <= seconds), key=lambda mark: mark[0]):
        mark = Mark(at=_percent(at, seconds), text=words, tone=tone)
        taken = {each.row for each in placed if _may_overlap(each, mark)}
        placed.append(mark.updated({"row": next(row for row in count() if row not in taken)}))
    return tuple(placed)


def _may_overlap(first: Mark, second: Mark) -> bool:
    """Return whether two labels could touch in one row. A stylesheet may put the labels on either side of the marks."""
    letters = max(len(first.text), len(second.text)) + 1
    return abs(first.at - second.at) < letters * _LETTER_WIDTH_PERCENT


def _row(series: Sequence[ChartSeries], at: float, interval: float, unit: str) -> ChartRow:
    place = round(at / interval)
    values = (each.values[place] if place < len(each.values) else None for each in series)
    return ChartRow(
        time=_after(at),
        cells=tuple("no value" if value is None else text.format_quantity(value, unit) for value in values),
    )


def _percent(part: float, whole: float) -> float:
    return round(100 * part / whole, 3)


def _after(seconds: float) -> str:
    """Format a time as an axis label, such as `0`, `15 min` or `1 h 30 min`."""
    return text.format_duration(seconds) if seconds else "0"
