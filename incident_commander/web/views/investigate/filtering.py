"""Decides which items of a summary match the selected time range and the searches."""

import re
from dataclasses import dataclass
from statistics import median

from incident_commander.core.diagnosis.telemetry_summary import Item, LogItem, LogLine, MetricItem
from incident_commander.core.texts.search import matches_search

from .axis import Axis
from .plots import find_overlapping_buckets, list_values_between

_MIN_EARLIER_VALUES = 5
"""The number of values before a time range that are needed to say what was usual."""
_OUTLIER_SHARE = 0.1
"""The share of the earlier values, at each end, that does not count as usual."""


@dataclass(frozen=True, slots=True)
class MedianComparison:
    """A metric's median before the selected time range and in it, and whether the difference stands out."""

    before: float
    during: float
    differs: bool


def has_changed(item: Item) -> bool:
    """Return whether an item is shown as abnormal. The top of the tab counts the same items."""
    if item.kind == "log" and item.trend != "usual":
        return True
    return item.kind == "fact" or item.weight > 0


def is_in_range(item: Item, axis: Axis) -> bool:
    """Return whether an item has something to show for the selected time range. It has if no range is selected.

    A metric must have changed in the range. A fact is a lasting state, so it only has to begin before the range ends.
    """
    if not axis.is_selected or axis.contains(item.began):
        return True
    match item.kind:
        case "metric":
            comparison = compare_with_baseline(item, axis)
            return comparison is not None and comparison.differs
        case "log":
            return count_lines_in_range(item, axis) != 0
        case "fact":
            return item.began is None or item.began.timestamp() <= axis.end
        case _:
            return False


def compare_with_baseline(item: MetricItem, axis: Axis) -> MedianComparison | None:
    """Compare a metric in the selected range with the time before. Return None if either has too few values."""
    earlier = sorted(list_values_between(item.trace, item.trace.start.timestamp(), axis.start))
    inside = list_values_between(item.trace, axis.start, axis.end)
    if len(earlier) < _MIN_EARLIER_VALUES or not inside:
        return None
    outliers = int(len(earlier) * _OUTLIER_SHARE)
    low, high, during = earlier[outliers], earlier[-1 - outliers], median(inside)
    spread = high - low
    return MedianComparison(median(earlier), during, differs=not low - spread <= during <= high + spread)


def count_lines_in_range(item: LogItem, axis: Axis) -> int | None:
    """Return the number of lines in the buckets that overlap the axis, or None if the source only reports totals."""
    if item.counts is None:
        return None
    return round(sum(item.counts.values[place] or 0 for place in find_overlapping_buckets(item.counts, axis)))


def matches_metric_search(item: MetricItem, search: str) -> bool:
    """Return whether a search finds a metric by its service, its name or its labels."""
    return matches_search(f"{item.service or ''} {item.name}", search)


def matches_log_search(item: LogItem, search: str) -> bool:
    """Return whether a search finds a log pattern or one of its stored lines."""
    return any(_text_matches(item, each, search) for each in (item.template, *(line.text for line in item.lines)))


def mentions_service(item: LogItem, service: str) -> bool:
    """Return whether a stored line of a pattern has the whole name of a service, so `web` is not found in `web-db`."""
    name = re.compile(rf"(?<![\w-]){re.escape(service)}(?![\w-])", re.IGNORECASE)
    return any(map(name.search, (item.template, *(line.text for line in item.lines))))


def select_best_log_line(item: LogItem, axis: Axis, search: str = "") -> LogLine | None:
    """Return the first stored line of a pattern, preferring one that matches the search and lies on the axis."""
    return max(
        item.lines, key=lambda line: (_text_matches(item, line.text, search), axis.contains(line.at)), default=None
    )


def _text_matches(item: LogItem, text: str, search: str) -> bool:
    return matches_search(f"{item.service or ''} {item.level} {text}", search)
