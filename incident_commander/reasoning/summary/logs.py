"""Turns log lines into the items of a summary."""

from collections.abc import Callable, Iterator, Sequence
from datetime import datetime

import numpy as np

from ...analysis.observations import Observation
from ...domain.telemetry import LogRecord, LogSummary, MetricTrace, Observations, Window
from ...domain.telemetry_summary import LogItem, LogLine, LogTrend, item_id
from ...domain.texts.secret_patterns import redacted
from ..investigation.log_groups import LogGroup, log_groups, text_of
from ..investigation.telemetry_tools import in_turns
from ..masking import Masks
from .links import lines_link
from .texts import shown
from .weights import ERROR_WEIGHT, ROUTINE_WEIGHT, SLIGHT_WEIGHT, explained_by

MAX_PATTERNS = 150
MAX_LINES, MAX_USUAL_LINES = 6, 3
"""The number of real lines that are kept of a pattern that changed, and of one that did not."""
BUCKETS = 90
_FAIR_SHARE = 5
"""The number of patterns that a service gets before all other services have had their turn."""
_MUCH_MORE = 2
_FULL_WEIGHT_LINES = 5
"""A pattern with fewer lines since the onset has a lower weight, because healthy systems write stray lines too."""


def log_items(
    seen: Observations,
    onset: datetime,
    masks: Masks | None = None,
    is_wanted: Callable[[LogRecord], bool] = lambda line: True,
    observations: Sequence[Observation] = (),
) -> list[LogItem]:
    """Return at most `MAX_PATTERNS` patterns of the wanted lines, the most telling first.

    Args:
        observations: What the diagnosis has observed, strongest first. It gives a pattern its meaning.
    """
    masks = masks or Masks()
    groups = log_groups(seen, onset, is_wanted)
    quoting = [each for each in observations if each.message]
    explained = [(group, _observation_of(group, quoting)) for group in groups]
    explained.sort(key=lambda each: -_weight(*each))
    chosen = in_turns(explained, lambda each: each[0].service, _FAIR_SHARE)[:MAX_PATTERNS]
    return [_item(group, observed, seen.window, masks) for group, observed in chosen]


def counted_by_source(summaries: Sequence[LogSummary], masks: Masks) -> Iterator[LogItem]:
    """Yield the patterns for which a source reports only totals."""
    for each in sorted(summaries, key=lambda each: each.usual - each.count)[:MAX_PATTERNS]:
        has_risen = each.count > _MUCH_MORE * each.usual
        weight = ERROR_WEIGHT if each.bad else ROUTINE_WEIGHT
        rise: LogTrend = "rising" if each.usual else "new"
        yield LogItem(
            id=item_id("log summary", each.service, redacted(each.template)),
            service=each.service,
            weight=weight if has_risen else 0.0,
            level="ERROR" if each.bad else "INFO",
            template=shown(each.template, masks),
            trend=rise if has_risen else "usual",
            before=each.usual,
            since=each.count,
        )


def _observation_of(group: LogGroup, observations: Sequence[Observation]) -> Observation | None:
    """Return the strongest observation that quotes one of a group's lines."""
    for observed in observations:
        if observed.source == group.service and any(_is_quoted(line, observed) for line in reversed(group.lines)):
            return observed
    return None


def _is_quoted(line: LogRecord, observed: Observation) -> bool:
    """The diagnosis appends the fields that give a reason to a message."""
    return observed.message == line.message or observed.message.startswith(f"{line.message}: ")


def _item(group: LogGroup, observed: Observation | None, window: Window, masks: Masks) -> LogItem:
    last, trend, weight = group.lines[-1], _trend(group, observed), _weight(group, observed)
    examples = _examples(group, MAX_LINES if weight else MAX_USUAL_LINES)
    lines = tuple(LogLine(at=each.at, text=shown(text_of(each), masks)) for each in examples)
    began = {"stopped": last.at, "rising": group.lines[min(group.before, len(group.lines) - 1)].at, "new": group.began}
    template = shown(group.template, masks)
    item = LogItem(
        id=item_id("log", group.service, last.level, redacted(group.template), group.status),
        service=group.service,
        began=began.get(trend),
        weight=weight,
        source=last.source,
        link=lines_link(last, template, window),
        level=last.level,
        template=template,
        trend=trend,
        before=None if group.expected is None else group.before,
        since=group.since,
        counts=_counts(group, window),
        lines=lines,
        is_sampled=group.is_sampled,
    )
    return item.updated(explained_by(observed, masks)) if observed else item


def _trend(group: LogGroup, observed: Observation | None) -> LogTrend:
    if group.has_risen or observed is not None:
        return "rising" if group.usual and group.since else "new"
    return "stopped" if group.has_stopped else "usual"


def _weight(group: LogGroup, observed: Observation | None) -> float:
    strength = min(1.0, observed.strength) if observed else 0.0
    if group.has_risen:
        weight = ERROR_WEIGHT if group.is_bad else ROUTINE_WEIGHT
        return max(strength, weight * min(1.0, group.since / _FULL_WEIGHT_LINES), SLIGHT_WEIGHT)
    return max(strength, ROUTINE_WEIGHT) if group.has_stopped else strength


def _examples(group: LogGroup, count: int) -> list[LogRecord]:
    """Return lines that are spread evenly over the time since the onset, or over all time if there is none since."""
    lines = group.lines[group.before :] or group.lines
    places = np.unique(np.linspace(0, len(lines) - 1, count).round().astype(int))
    return [lines[place] for place in places]


def _counts(group: LogGroup, window: Window) -> MetricTrace:
    """Count the lines in intervals of equal length. Each count is dated at the start of its interval."""
    start = window.start.timestamp()
    interval = max(1.0, (window.end.timestamp() - start) / BUCKETS)
    times = np.fromiter((each.at.timestamp() for each in group.lines), dtype=np.float64, count=len(group.lines))
    places = np.clip((times - start) // interval, 0, BUCKETS - 1).astype(int)
    return MetricTrace(
        service=group.service,
        metric="lines",
        unit="count",
        start=window.start,
        interval_seconds=interval,
        values=tuple(np.bincount(places, minlength=BUCKETS).tolist()),
    )
