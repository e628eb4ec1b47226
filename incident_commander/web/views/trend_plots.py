"""Draws the steps of a period as bar plots.

A report contains the steps as a Markdown table, and the plots are drawn from that table. The plots of an edited report
therefore always match its text.
"""

import re
from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import convert_to_reader_zone
from incident_commander.incidents.impact.trends import Step

from .charts import Tick, compute_value_ticks

TREND_HEADING = "## Trend"
_COLUMNS = ("Outages", "Other incidents", "MTTR (min)")
_SECTION = re.compile(
    rf"^{TREND_HEADING}\s+\| (?P<step>[\w ]{{1,20}}) \| {re.escape(' | '.join(_COLUMNS))} \|\n[-| ]+\n"
    r"(?P<rows>(?:\| [\w :]{1,30} \| \d{1,9} \| \d{1,9} \| (?:\d{1,9}(?:\.\d{1,3})?|-) \|(?:\n|\Z)){1,400})(?!\|)",
    re.MULTILINE,
)
_LABELS = {"hour": "%d %b %H:%M", "day": "%d %b", "week": "%d %b"}
_MAX_LABELS = 4


class TrendBar(Value):
    """The bar for one step.

    `height` is a percentage of the plot's height. `marked` is the height of the bar's highlighted lower part, as a
    percentage of the bar.
    """

    label: str
    text: str
    height: float
    marked: float = 0


class BarPlot(Value):
    """A plot with one bar for each step.

    Attributes:
        legend: The labels for the highlighted part of a bar and for the remainder. It is empty if nothing is
            highlighted.
        labels: The axis labels for some of the steps, each centred on its bar.
    """

    title: str
    summary: str
    legend: tuple[str, ...] = ()
    bars: tuple[TrendBar, ...]
    ticks: tuple[Tick, ...]
    labels: tuple[Tick, ...]


def draw_trend_plots(steps: Sequence[Step]) -> tuple[BarPlot, ...]:
    """Return the plots of the number of incidents and of the MTTR. Return no plots if there were no incidents."""
    if not any(step.incidents for step in steps):
        return ()
    headings, rows = build_trend_table(steps)
    return _plots(headings[0], rows)


def build_trend_table(steps: Sequence[Step]) -> tuple[list[str], list[list[str]]]:
    """Return the headings and rows of a table with one row for each step. `steps` must not be empty."""
    length = steps[0].length
    rows = [
        [
            convert_to_reader_zone(step.start).strftime(_LABELS.get(length, "%d %b %Y")).lstrip("0"),
            str(step.outages),
            str(step.incidents - step.outages),
            "-" if (seconds := step.values["mttr"]) is None else f"{seconds / 60:.2f}",
        ]
        for step in steps
    ]
    return [text.format_as_label(length), *_COLUMNS], rows


def split_trend(markdown: str) -> tuple[str, tuple[BarPlot, ...]]:
    """Remove the trend table from a report, and return the remaining text and the plots drawn from that table.

    A table that does not have the expected format is left in the text.
    """
    markdown = markdown.replace("\r\n", "\n")
    found = _SECTION.search(markdown)
    if found is None:
        return markdown, ()
    rows = [line.strip("| ").split(" | ") for line in found["rows"].splitlines()]
    return markdown[: found.start()] + markdown[found.end() :], _plots(found["step"], rows)


def _plots(step: str, rows: Sequence[Sequence[str]]) -> tuple[BarPlot, ...]:
    names = [row[0] for row in rows]
    counts = [(int(row[1]), int(row[1]) + int(row[2])) for row in rows]
    ticks = [each for each in compute_value_ticks(0, max(4, *(count for _, count in counts))) if each.is_integer()]
    top = max(ticks[-1], *(count for _, count in counts))
    bars = (
        TrendBar(
            label=name,
            text=f"{text.format_count(count, 'incident')} ({text.format_count(outages, 'outage')})",
            height=round(100 * count / top, 2),
            marked=round(100 * outages / max(1, count), 2),
        )
        for name, (outages, count) in zip(names, counts, strict=True)
    )
    axis = [Tick(at=100 * each / top, text=f"{each:,.0f}") for each in ticks]
    plots = [_plot(f"Incidents per {step.lower()}", tuple(bars), axis, _COLUMNS[:2])]
    minutes = [None if row[3] == "-" else float(row[3]) for row in rows]
    if longest := max(each or 0 for each in minutes):
        unit, size = ("h", 60) if longest > 180 else ("min", 1)
        ticks = list(compute_value_ticks(0, longest / size))
        bars = (
            TrendBar(
                label=name,
                text="" if value is None else text.format_duration(round(value * 60)),
                height=round(100 * (value or 0) / size / ticks[-1], 2),
            )
            for name, value in zip(names, minutes, strict=True)
        )
        axis = [Tick(at=100 * each / ticks[-1], text=text.format_quantity(each, unit)) for each in ticks]
        plots.append(_plot(f"Mean time to resolve per {step.lower()}, all severities", tuple(bars), axis))
    return tuple(plots)


def _plot(title: str, bars: Sequence[TrendBar], ticks: Sequence[Tick], legend: Sequence[str] = ()) -> BarPlot:
    every = -(-len(bars) // _MAX_LABELS)
    return BarPlot(
        title=title,
        summary=" ".join([f"{title}.", *(f"{bar.label}: {bar.text}." for bar in bars if bar.height)]),
        legend=tuple(legend),
        bars=tuple(bars),
        ticks=tuple(ticks),
        labels=tuple(
            Tick(at=round(100 * (place + 0.5) / len(bars), 2), text=bars[place].label)
            for place in range(0, len(bars), every)
        ),
    )
