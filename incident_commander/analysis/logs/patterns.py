"""Finds log templates that are new or more frequent than before, and ranks them by relevance to an incident.

The `templates` package groups the lines of all services into templates. An increase is scored by the log-likelihood
ratio of two Poisson rates.
"""

import math
from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache
from typing import Literal

from ...domain.base import ServiceName
from ...domain.telemetry import LogRecord
from ...domain.texts.wording import counted
from ..call_graph import mentioned
from ..words import quoted
from .templates import Template, mine_templates

_MAX_LENGTH = 400
_BAD_LEVELS = frozenset(("WARN", "ERROR", "FATAL"))
_SEVERITY = {"DEBUG": -1.0, "INFO": 0.0, "WARN": 1.0, "ERROR": 2.0, "FATAL": 3.0}
"""The score that each log level adds to a template, in natural log-odds."""
_LEAST_EVIDENCE = 2.0
_MOST_EVIDENCE = 8.0
"""The maximum evidence that a template can get from its frequency.

The evidence is capped because the most frequent template is rarely the root cause.
"""
_NAMED = 0.5
_MOST_NAMED = 4
_NAMES_ANOTHER = -1.0
_FIRST = 1.0


@dataclass(frozen=True, slots=True)
class Pattern:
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
        lines = counted(self.after, "line")
        return f"{self.service} logged {lines} like {quoted(self.example)} ({self.before} before the problem)."


def compared_patterns(
    records: tuple[LogRecord, ...], start: datetime, split: datetime, end: datetime
) -> tuple[Pattern, ...]:
    """Return every template seen in [split, end), compared with [start, split), largest increase first."""
    return _compared(_RecordsKey(records), start, split, end)


def rising_patterns(
    records: tuple[LogRecord, ...], start: datetime, split: datetime, end: datetime
) -> tuple[Pattern, ...]:
    """Return the templates that are new or more frequent in [split, end) than in [start, split).

    The most relevant templates come first. Relevance depends on the size of the increase, the log level, how many other
    services log errors about the template's service, and whether the template was the first error to appear. A template
    that mentions another service ranks lower, because the cause is probably in that service.
    """
    rising = [p for p in compared_patterns(records, start, split, end) if p.evidence >= _LEAST_EVIDENCE]
    services = {p.service for p in rising}
    first_trouble = min((p.first_seen for p in rising if p.bad), default=None)
    complaining: dict[ServiceName, set[ServiceName]] = {}
    for pattern in rising:
        if pattern.bad:
            for name in _others_named(pattern, services):
                complaining.setdefault(name, set()).add(pattern.service)

    def weight(pattern: Pattern) -> float:
        return (
            min(pattern.evidence, _MOST_EVIDENCE)
            + _SEVERITY[pattern.level]
            + _NAMED * min(len(complaining.get(pattern.service, ())), _MOST_NAMED)
            + (_NAMES_ANOTHER if _others_named(pattern, services) else 0.0)
            + (_FIRST if pattern.bad and pattern.first_seen == first_trouble else 0.0)
        )

    return tuple(sorted(rising, key=lambda p: (-weight(p), p.first_seen, p.service, p.template)))


def templates_of(records: tuple[LogRecord, ...]) -> tuple[Template, ...]:
    """Return the template of each record. The result is cached for the same tuple object."""
    return _mined(_RecordsKey(records))


def _others_named(pattern: Pattern, services: set[ServiceName]) -> tuple[ServiceName, ...]:
    return tuple(name for name in mentioned(pattern.example, services) if name != pattern.service)


class _RecordsKey:
    """A wrapper that hashes a tuple of log records by identity, for use as a cache key."""

    def __init__(self, records: tuple[LogRecord, ...]) -> None:
        self.records = records

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _RecordsKey) and other.records is self.records

    def __hash__(self) -> int:
        return id(self.records)


@lru_cache(maxsize=2)
def _mined(reading: _RecordsKey) -> tuple[Template, ...]:
    services = frozenset[str](record.service for record in reading.records)
    return mine_templates((record.message for record in reading.records), constants=services)


@lru_cache(maxsize=4)
def _compared(reading: _RecordsKey, start: datetime, split: datetime, end: datetime) -> tuple[Pattern, ...]:
    before_seconds = max((split - start).total_seconds(), 1.0)
    after_seconds = max((end - split).total_seconds(), 1.0)
    before: dict[tuple[ServiceName, Template], int] = {}
    after: dict[tuple[ServiceName, Template], list[LogRecord]] = {}
    for record, template in zip(reading.records, _mined(reading), strict=True):
        if record.at < split:
            before[record.service, template] = before.get((record.service, template), 0) + 1
        else:
            after.setdefault((record.service, template), []).append(record)
    patterns: list[Pattern] = []
    for (service, template), records in after.items():
        first = min(records, key=lambda record: record.at)
        seen = before.get((service, template), 0)
        patterns.append(
            Pattern(
                service=service,
                template=template.text[:_MAX_LENGTH],
                example=first.message[:_MAX_LENGTH],
                level=max((record.level for record in records), key=_SEVERITY.__getitem__),
                before=seen,
                after=len(records),
                first_seen=first.at,
                evidence=_rise(seen, before_seconds, len(records), after_seconds),
            )
        )
    return tuple(sorted(patterns, key=lambda p: (-p.evidence, p.first_seen, p.service, p.template)))


def _rise(before: int, before_seconds: float, after: int, after_seconds: float) -> float:
    """Return the log-likelihood ratio that the rate rose, or 0 if it did not.

    Each line count is increased by 0.5 for smoothing.
    """
    a, b = before + 0.5, after + 0.5
    expected_share = before_seconds / (before_seconds + after_seconds)
    if b / after_seconds <= a / before_seconds:
        return 0.0
    total = a + b
    return a * math.log(a / (total * expected_share)) + b * math.log(b / (total * (1.0 - expected_share)))
