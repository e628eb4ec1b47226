"""Turns log lines into the items of a summary."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import pairwise

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.telemetry_summary import LogItem, LogLine, LogTrend, build_summary_item_id
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.telemetry import LogRecord, LogSummary, MetricTrace, Observations, Window
from incident_commander.diagnosis.observations import Observation
from incident_commander.llm.investigation.briefing.log_groups import (
    MIN_QUIET,
    SimilarLogLines,
    format_log_record,
    group_log_lines,
)
from incident_commander.llm.investigation.telemetry_tools import interleave_groups
from incident_commander.llm.masking import Masks

from .links import build_log_lines_link
from .texts import mask_summary_text
from .weights import ERROR_WEIGHT, ROUTINE_WEIGHT, SILENCE_WEIGHT, SLIGHT_WEIGHT, build_explanation_fields

MAX_PATTERNS = 150
MAX_LINES, MAX_USUAL_LINES = 6, 3
"""The number of real lines that are kept of a pattern that changed, and of one that did not."""
BUCKETS = 90
_FAIR_SHARE = 5
"""The number of patterns that a service gets before all other services have had their turn."""
_MUCH_MORE = 2
_FULL_WEIGHT_LINES = 5
"""A pattern with fewer lines since the onset has a lower weight, because healthy systems write stray lines too."""
_MIN_REGULAR_LINES, _SILENCE_FACTOR = 8, 3
"""A pattern with this many lines has stopped if the silence after it is this many times its longest earlier pause."""


@dataclass(frozen=True, slots=True)
class _Pattern:
    """Similar lines, and what is known about them.

    Attributes:
        observed: The diagnosis's observation that quotes one of the lines.
        is_silence: Whether the pattern represents a service whose whole log has stopped.
    """

    group: SimilarLogLines
    observed: Observation | None
    has_stopped: bool
    is_silence: bool = False

    @property
    def trend(self) -> LogTrend:
        if self.group.has_risen or self.observed is not None:
            return "rising" if self.group.usual and self.group.since else "new"
        return "stopped" if self.has_stopped else "usual"

    @property
    def weight(self) -> float:
        strength = min(1.0, self.observed.strength) if self.observed else 0.0
        if self.group.has_risen:
            full = ERROR_WEIGHT if self.group.is_bad else ROUTINE_WEIGHT
            return max(strength, full * min(1.0, self.group.since / _FULL_WEIGHT_LINES), SLIGHT_WEIGHT)
        if self.is_silence:
            return max(strength, SILENCE_WEIGHT)
        return max(strength, ROUTINE_WEIGHT) if self.has_stopped else strength


def build_log_items(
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
    groups = group_log_lines(seen, onset, is_wanted)
    quoting = [each for each in observations if each.message]
    patterns = [_Pattern(each, _observation_of(each, quoting), _has_stopped(each, seen.window.end)) for each in groups]
    patterns = sorted(_with_silences(patterns), key=lambda each: -each.weight)
    chosen = interleave_groups(patterns, lambda each: each.group.service, _FAIR_SHARE)[:MAX_PATTERNS]
    return [_item(each, seen.window, masks) for each in chosen]


def build_log_total_items(summaries: Sequence[LogSummary], masks: Masks) -> Iterator[LogItem]:
    """Yield the patterns for which a source reports only totals."""
    for each in sorted(summaries, key=lambda each: each.usual - each.count)[:MAX_PATTERNS]:
        has_risen = each.count > _MUCH_MORE * each.usual
        weight = ERROR_WEIGHT if each.bad else ROUTINE_WEIGHT
        rise: LogTrend = "rising" if each.usual else "new"
        yield LogItem(
            id=build_summary_item_id("log summary", each.service, redact_text(each.template)),
            service=each.service,
            weight=weight if has_risen else 0.0,
            level="ERROR" if each.bad else "INFO",
            template=mask_summary_text(each.template, masks),
            trend=rise if has_risen else "usual",
            before=each.usual,
            since=each.count,
        )


def _observation_of(group: SimilarLogLines, observations: Sequence[Observation]) -> Observation | None:
    """Return the strongest observation that quotes one of a group's lines."""
    for observed in observations:
        if observed.source == group.service and any(_is_quoted(line, observed) for line in reversed(group.lines)):
            return observed
    return None


def _is_quoted(line: LogRecord, observed: Observation) -> bool:
    """The diagnosis appends the fields that give a reason to a message."""
    return observed.message == line.message or observed.message.startswith(f"{line.message}: ")


def _has_stopped(group: SimilarLogLines, end: datetime) -> bool:
    """Return whether regular lines have stopped, at the onset or since. A pause in a sample proves nothing."""
    if group.has_stopped:
        return True
    if not (group.was_regular and group.since) or group.is_sampled or len(group.lines) < _MIN_REGULAR_LINES:
        return False
    longest_pause = max(later.at - earlier.at for earlier, later in pairwise(group.lines))
    return end - group.lines[-1].at > max(_SILENCE_FACTOR * longest_pause, MIN_QUIET)


def _with_silences(patterns: Sequence[_Pattern]) -> list[_Pattern]:
    """Mark the most frequent pattern of each service that wrote regularly and now writes nothing at all."""
    last_lines: dict[ServiceName, datetime] = {}
    stopped: defaultdict[ServiceName, list[_Pattern]] = defaultdict(list)
    for each in patterns:
        service, at = each.group.service, each.group.lines[-1].at
        last_lines[service] = max(at, last_lines.get(service, at))
        if each.has_stopped and not each.group.is_sampled:
            stopped[service].append(each)
    silences = {
        id(max(own, key=lambda each: len(each.group.lines)))
        for service, own in stopped.items()
        if max(each.group.lines[-1].at for each in own) == last_lines[service]
    }
    return [replace(each, is_silence=True) if id(each) in silences else each for each in patterns]


def _item(pattern: _Pattern, window: Window, masks: Masks) -> LogItem:
    group, trend, weight = pattern.group, pattern.trend, pattern.weight
    last = group.lines[-1]
    examples = _examples(group, MAX_LINES if weight else MAX_USUAL_LINES)
    lines = tuple(LogLine(at=each.at, text=mask_summary_text(format_log_record(each), masks)) for each in examples)
    began = {"stopped": last.at, "rising": group.lines[min(group.before, len(group.lines) - 1)].at, "new": group.began}
    template = mask_summary_text(group.template, masks)
    item = LogItem(
        id=build_summary_item_id("log", group.service, last.level, redact_text(group.template), group.status),
        service=group.service,
        began=began.get(trend),
        weight=weight,
        source=last.source,
        link=build_log_lines_link(last, template, window),
        level=last.level,
        template=template,
        trend=trend,
        before=None if group.expected is None else group.before,
        since=group.since,
        counts=_counts(group, window),
        lines=lines,
        is_sampled=group.is_sampled,
    )
    if pattern.observed is not None:
        return item.updated(build_explanation_fields(pattern.observed, masks))
    return item.updated({"meaning": f"{group.service} has stopped writing to its log"}) if pattern.is_silence else item


def _examples(group: SimilarLogLines, count: int) -> list[LogRecord]:
    """Return lines that are spread evenly over the time since the onset, or over all time if there is none since."""
    lines = group.lines[group.before :] or group.lines
    places = np.unique(np.linspace(0, len(lines) - 1, count).round().astype(int))
    return [lines[place] for place in places]


def _counts(group: SimilarLogLines, window: Window) -> MetricTrace:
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
