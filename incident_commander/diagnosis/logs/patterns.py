"""Finds log templates that are new or more frequent than before, and ranks them by relevance to an incident.

The `templates` package groups the lines of all services into templates. An increase is scored by the log-likelihood
ratio of two Poisson rates.
"""

import math
from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache
from typing import Literal

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord
from incident_commander.core.texts.wording import format_count

from ..call_graph import find_service_names_in_text
from ..words import quote_log_message
from .templates import LogTemplate, mine_templates

_MAX_CHARACTERS = 400
"""The length at which a template and its example are cut, so that a payload does not fill a page."""
_BAD_LEVELS = frozenset(("WARN", "ERROR", "FATAL"))
_SEVERITY = {"DEBUG": -1.0, "INFO": 0.0, "WARN": 1.0, "ERROR": 2.0, "FATAL": 3.0}
"""The score that each log level adds to a template, in natural log-odds."""
_MIN_EVIDENCE = 2.0
"""The log-likelihood ratio from which a template counts as rising. A rise is then about seven times likelier."""
_MAX_EVIDENCE = 8.0
"""The maximum evidence that a template can get from its frequency.

The evidence is capped because the most frequent template is rarely the root cause.
"""
_SCORE_PER_COMPLAINT = 0.5
"""The score that a template gains for each other service whose errors name the template's service."""
_MAX_COMPLAINTS = 4
"""The number of such services that count, so that a service does not rank first only because it has many callers."""
_NAMES_ANOTHER_SCORE = -1.0
"""The score of a template that names another service, where the cause probably is."""
_FIRST_ERROR_SCORE = 1.0
"""The score of the first warning or error to appear, because a cause precedes its effects."""
_SMOOTHING_LINES = 0.5
"""What is added to each count of lines, so that a count of 0 has a finite logarithm."""


@dataclass(frozen=True, slots=True)
class TemplatePattern:
    """One service's log template, with its counts before and after a split time.

    Attributes:
        template: The template, with variable parts shown as `<*>`. This is untrusted text.
        example: The first matching line after the split, truncated to 400 characters. This is untrusted text.
        level: The most severe level among its lines after the split.
        first_seen: The time of its first line after the split.
        evidence: The log-likelihood ratio that its rate rose, or 0 if it did not.
    """

    service: ServiceName
    template: str
    example: str
    level: Literal["DEBUG", "INFO", "WARN", "ERROR", "FATAL"]
    before: int
    after: int
    first_seen: datetime
    evidence: float

    @property
    def bad(self) -> bool:
        """Whether any of the pattern's lines is a warning or an error."""
        return self.level in _BAD_LEVELS

    @property
    def sentence(self) -> str:
        """A summary such as `orders logged 57 lines like "pool exhausted after 3000 ms" (0 before the problem).`"""
        lines = format_count(self.after, "line")
        return (
            f"{self.service} logged {lines} like {quote_log_message(self.example, source=self.service)} "
            f"({self.before} before the problem)."
        )


def compare_log_patterns(
    records: tuple[LogRecord, ...], start: datetime, split: datetime, end: datetime
) -> tuple[TemplatePattern, ...]:
    """Return every template that occurs in [split, end), compared with [start, split), largest increase first."""
    return _compare_log_periods(_RecordsKey(records), start, split, end)


def find_rising_patterns(
    records: tuple[LogRecord, ...], start: datetime, split: datetime, end: datetime
) -> tuple[TemplatePattern, ...]:
    """Return the templates that are new or more frequent in [split, end) than in [start, split).

    The most relevant templates come first. Relevance depends on the size of the increase, the log level, how many other
    services log errors about the template's service, and whether the template was the first error to appear. A template
    that mentions another service ranks lower, because the cause is probably in that service.
    """
    rising = [p for p in compare_log_patterns(records, start, split, end) if p.evidence >= _MIN_EVIDENCE]
    services = {p.service for p in rising}
    first_error_at = min((p.first_seen for p in rising if p.bad), default=None)
    complaining: dict[ServiceName, set[ServiceName]] = {}
    for pattern in rising:
        if pattern.bad:
            for name in _others_named(pattern, services):
                complaining.setdefault(name, set()).add(pattern.service)

    def relevance(pattern: TemplatePattern) -> float:
        score = min(pattern.evidence, _MAX_EVIDENCE) + _SEVERITY[pattern.level]
        score += _SCORE_PER_COMPLAINT * min(len(complaining.get(pattern.service, ())), _MAX_COMPLAINTS)
        if _others_named(pattern, services):
            score += _NAMES_ANOTHER_SCORE
        if pattern.bad and pattern.first_seen == first_error_at:
            score += _FIRST_ERROR_SCORE
        return score

    return tuple(sorted(rising, key=lambda p: (-relevance(p), p.first_seen, p.service, p.template)))


def mine_record_templates(records: tuple[LogRecord, ...]) -> tuple[LogTemplate, ...]:
    """Return the template of each record. The result is cached for the same tuple object."""
    return _mine_templates_cached(_RecordsKey(records))


def _others_named(pattern: TemplatePattern, services: set[ServiceName]) -> tuple[ServiceName, ...]:
    return tuple(name for name in find_service_names_in_text(pattern.example, services) if name != pattern.service)


class _RecordsKey:
    """A wrapper that hashes a tuple of log records by identity, for use as a cache key."""

    def __init__(self, records: tuple[LogRecord, ...]) -> None:
        self.records = records

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _RecordsKey) and other.records is self.records

    def __hash__(self) -> int:
        return id(self.records)


@lru_cache(maxsize=2)
def _mine_templates_cached(key: _RecordsKey) -> tuple[LogTemplate, ...]:
    services = frozenset[str](record.service for record in key.records)
    return mine_templates((record.message for record in key.records), constants=services)


@lru_cache(maxsize=4)
def _compare_log_periods(
    key: _RecordsKey, start: datetime, split: datetime, end: datetime
) -> tuple[TemplatePattern, ...]:
    before_seconds = max((split - start).total_seconds(), 1.0)
    after_seconds = max((end - split).total_seconds(), 1.0)
    before: dict[tuple[ServiceName, LogTemplate], int] = {}
    after: dict[tuple[ServiceName, LogTemplate], list[LogRecord]] = {}
    for record, template in zip(key.records, _mine_templates_cached(key), strict=True):
        if record.at < split:
            before[record.service, template] = before.get((record.service, template), 0) + 1
        else:
            after.setdefault((record.service, template), []).append(record)
    patterns: list[TemplatePattern] = []
    for (service, template), records in after.items():
        first = min(records, key=lambda record: record.at)
        before_count = before.get((service, template), 0)
        patterns.append(
            TemplatePattern(
                service=service,
                template=template.text[:_MAX_CHARACTERS],
                example=first.message[:_MAX_CHARACTERS],
                level=max((record.level for record in records), key=_SEVERITY.__getitem__),
                before=before_count,
                after=len(records),
                first_seen=first.at,
                evidence=_evidence_of_rise(before_count, before_seconds, len(records), after_seconds),
            )
        )
    return tuple(sorted(patterns, key=lambda p: (-p.evidence, p.first_seen, p.service, p.template)))


def _evidence_of_rise(before: int, before_seconds: float, after: int, after_seconds: float) -> float:
    """Return the log-likelihood ratio that the rate of lines rose, or 0 if it did not."""
    before_lines = before + _SMOOTHING_LINES
    after_lines = after + _SMOOTHING_LINES
    if after_lines / after_seconds <= before_lines / before_seconds:
        return 0.0
    # At a constant rate, the lines would be divided in the same way as the time.
    total_lines = before_lines + after_lines
    share_before = before_seconds / (before_seconds + after_seconds)
    expected_before = total_lines * share_before
    expected_after = total_lines * (1.0 - share_before)
    return before_lines * math.log(before_lines / expected_before) + after_lines * math.log(
        after_lines / expected_after
    )
