"""Describes the first clues of a summary in plain words."""

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.telemetry_summary import Item, LogItem, MetricItem, TelemetrySummary
from incident_commander.core.texts import wording as text

from ..local_times import Verbatim
from .axis import Axis
from .excerpts import extract_log_excerpt
from .filtering import select_best_log_line
from .rows import EVENT_NAMES, format_item_meaning, shorten_metric_name
from .selection import InvestigateSelection

MAX_CLUES = 3
_MAX_CHARACTERS = 240
"""The length of a clue's sentence, and that of its quotation. The item's row has the whole text."""
_MAX_LINE_CHARACTERS = 180
_TRENDS = {
    "new": "began to write this log line",
    "rising": "writes this log line more often than before",
    "stopped": "no longer writes this log line",
    "usual": "writes this log line",
}


class ClueRow(Value):
    """A sentence about an item, the log line or the metric that it rests on, and the address of the item."""

    id: str
    text: str
    quote: Verbatim
    began: str
    href: str


def build_clue_rows(summary: TelemetrySummary, selection: InvestigateSelection) -> tuple[ClueRow, ...]:
    """Return the clues that a person should look at first. The filters do not change them."""
    axis = Axis.of(summary)
    return tuple(_clue_row(item, axis, selection) for id in summary.clues[:MAX_CLUES] if (item := summary.item(id)))


def _clue_row(item: Item, axis: Axis, selection: InvestigateSelection) -> ClueRow:
    match item.kind:
        case "metric":
            said, quote = _of_metric(item)
        case "log":
            said, quote = _of_log(item, axis)
        case "event":
            said, quote = EVENT_NAMES[item.event] + (f" in {item.service}" if item.service else ""), item.text
        case "fact":
            is_named = item.service is None or item.service in item.text
            said, quote = item.text if is_named else f"{item.service}: {item.text}", ""
    return ClueRow(
        id=item.id,
        text=text.format_as_one_line(said, _MAX_CHARACTERS),
        quote=text.format_as_one_line(quote, _MAX_CHARACTERS),
        began=axis.clock(item.began) if item.began else "",
        href=selection.href(item=item.id),
    )


def _of_metric(item: MetricItem) -> tuple[str, str]:
    name = shorten_metric_name(item)
    if item.before and item.since and item.before != item.since:
        change = f"went from {item.before} to {item.since}"
    elif item.before and not item.since:
        change = "is no longer reported"
    elif item.since and not item.before:
        change = f"appeared with the value {item.since}"
    else:
        change = "changed"
    if item.meaning:
        return format_item_meaning(item), f"{item.name} {change}"
    subject = f"{name} of {item.service}" if item.service else name
    return f"{subject} {change}", "" if name == item.name else item.name


def _of_log(item: LogItem, axis: Axis) -> tuple[str, str]:
    line = select_best_log_line(item, axis)
    trend = _TRENDS["usual" if item.before is None else item.trend]
    quote = extract_log_excerpt(line.text if line else item.template, _MAX_LINE_CHARACTERS)
    return format_item_meaning(item) or f"{item.service or 'A service'} {trend}", quote
