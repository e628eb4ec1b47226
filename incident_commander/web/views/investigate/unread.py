"""Finds the parts of the time axis for which a row was not read.

A live query extends the axis, but reads only some rows again. Without a mark, the others would seem to have stopped.
"""

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.telemetry_summary import Item
from incident_commander.core.telemetry import Window, convert_epoch_to_utc

from .axis import Axis, get_item_trace


class UnreadStretch(Value):
    """A part of the axis for which a row was not read. `left` and `width` are in percent, and `text` explains it."""

    left: float
    width: float
    text: str


def find_unread_stretches(item: Item, axis: Axis, collected: Window) -> tuple[UnreadStretch, ...]:
    """Return the stretches before and after the time that was read for an item, if they are longer than one sample.

    Args:
        collected: The window of the summary. A metric that has no values in a part of it was read, but not reported.
    """
    trace = get_item_trace(item)
    if trace is None:
        return ()
    start = trace.start.timestamp()
    end = start + trace.interval_seconds * len(trace.values)
    if item.kind == "metric":
        start = min(start, collected.start.timestamp())
        end = max(end - trace.interval_seconds, collected.end.timestamp())
    stretches = []
    if start - axis.start > trace.interval_seconds:
        stretches.append(_stretch(axis, axis.start, min(start, axis.end), f"before {_clock(axis, start)}"))
    if axis.end - end > trace.interval_seconds:
        stretches.append(_stretch(axis, max(end, axis.start), axis.end, f"after {_clock(axis, end)}"))
    return tuple(stretches)


def _stretch(axis: Axis, start: float, end: float, when: str) -> UnreadStretch:
    return UnreadStretch(
        left=axis.percent(start),
        width=round(axis.percent(end) - axis.percent(start), 3),
        text=f"Nothing was read for this row {when}, so that part of the plot is hatched.",
    )


def _clock(axis: Axis, seconds: float) -> str:
    return axis.clock(convert_epoch_to_utc(seconds))
