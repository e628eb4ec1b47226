"""Shows pinned items in the timeline, in the internal postmortem and on the Investigate tab."""

from collections.abc import Sequence
from typing import NamedTuple

from incident_commander.core.diagnosis.pins import Pin
from incident_commander.core.diagnosis.telemetry_summary import EventKind, Item, LogItem, MetricItem, TelemetrySummary
from incident_commander.core.telemetry import Window
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import convert_to_reader_zone
from incident_commander.incidents.postmortem.markdown import escape_markdown

from ..investigate.plots import format_line_count
from .timeline import TimelineRow, insert_timeline_rows

_MAX_QUOTATION_LENGTH = 600
_HEADING = "## Pinned evidence"
_NEXT_HEADING = "\n## Key events\n"
"""The section of the postmortem that follows the pins. If an editor has removed it, the pins come last."""
_EVENTS: dict[EventKind, str] = {
    "deploy": "Deployment",
    "commit": "Commit",
    "flag": "Feature flag change",
    "config": "Configuration change",
    "scaling": "Scaling",
    "restart": "Restart",
    "host": "Host event",
}


class _Description(NamedTuple):
    """An item in words. `quotation` is its text from the telemetry, as one line."""

    title: str
    figures: str
    quotation: str


def add_pins_to_timeline(rows: Sequence[TimelineRow], pins: Sequence[Pin]) -> tuple[TimelineRow, ...]:
    """Insert each pin at its item's time into a timeline whose newest row comes first."""
    return insert_timeline_rows(rows, map(_timeline_row, pins))


def add_pins_to_postmortem(markdown: str, pins: Sequence[Pin]) -> str:
    """Add a section with the pins to a postmortem, if there are any."""
    if not pins:
        return markdown
    before, next_heading, after = markdown.partition(_NEXT_HEADING)
    return "\n\n".join((before.rstrip(), _HEADING, *map(_markdown, pins))) + f"\n{next_heading}{after}"


def add_pin_to_summary(summary: TelemetrySummary, pins: Sequence[Pin], item_id: str) -> TelemetrySummary:
    """Add the pinned copy of an item to a summary that no longer has the item, and extend the window to cover it."""
    pin = next((each for each in pins if each.item.id == item_id), None)
    if pin is None or summary.item(item_id) is not None:
        return summary
    window = Window(start=min(summary.window.start, pin.window.start), end=max(summary.window.end, pin.window.end))
    return summary.updated({"items": (*summary.items, pin.item), "window": window})


def _timeline_row(pin: Pin) -> TimelineRow:
    described = _describe(pin.item)
    return TimelineRow(
        sequence=0,
        at=f"{convert_to_reader_zone(pin.at):%H:%M:%S}",
        moment=pin.at.isoformat(),
        kind="pin",
        actor=f"Pinned by {pin.by}",
        title=described.title,
        detail=described.figures,
        tone="mark",
        prominence="key",
        item=pin.item.id,
        quotation=described.quotation,
    )


def _markdown(pin: Pin) -> str:
    """Write a pin as a paragraph and an indented code block, in which no character has a meaning.

    Like the rest of the document, it is in UTC. The page converts the times when it shows the document.
    """
    described = _describe(pin.item)
    heading = f"**{escape_markdown(described.title)}**, {pin.at.day} {pin.at:%b %H:%M:%S} UTC."
    paragraph = " ".join(
        filter(None, (heading, escape_markdown(described.figures), f"Pinned by {escape_markdown(pin.by)}."))
    )
    return f"{paragraph}\n\n    {described.quotation}"


def _describe(item: Item) -> _Description:
    match item.kind:
        case "metric":
            name, figures, quoted = "Metric", _levels(item), item.name
        case "log":
            name, figures, quoted = "Log pattern", _counts(item), item.lines[-1].text if item.lines else item.template
        case "event":
            reference = "" if item.reference in item.text else f" ({item.reference})"
            name, figures, quoted = _EVENTS[item.event], "", item.text + reference
        case "fact":
            name, figures, quoted = "Finding", "", item.text
    title = f"{name} in {item.service}" if item.service else name
    return _Description(title, figures, text.format_as_one_line(quoted, _MAX_QUOTATION_LENGTH))


def _levels(item: MetricItem) -> str:
    if item.before and item.since:
        return f"It was typically {item.before} before the problem began, and {item.since} afterwards."
    if item.before:
        return f"It was typically {item.before} before the problem began, and had no value afterwards."
    return f"It was typically {item.since} after the problem began." if item.since else ""


def _counts(item: LogItem) -> str:
    earlier = "" if item.before is None else f", and {format_line_count(item.before, item.is_sampled)} before"
    return f"The pattern had {format_line_count(item.since, item.is_sampled)} after the problem began{earlier}."
