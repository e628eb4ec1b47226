"""Finds symptoms in metrics, log lines and failed spans, each with its kind, service and start time.

`symptoms.toml` has the phrases that identify each kind in a text. For a metric, the kind is the topic of its meaning.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from pydantic import Field, TypeAdapter

from ...domain.base import ServiceName, Value
from ...domain.files.toml import read_toml
from ...domain.telemetry import LogSummary, Observations, Signal, Span
from ..anomalies.deviations import Deviation
from ..logs.patterns import Pattern
from ..words import quoted, sentence
from .metric_kinds import meaning_of

SymptomKind = str
_SURE_LINES, _LEAST_GROWTH = 8, 3.0
"""The thresholds for treating a log pattern as a symptom.

A pattern has full strength at `_SURE_LINES` lines. A pattern that is known only from a log summary must occur at least
`_LEAST_GROWTH` times as often as usual.
"""


class _Kind(Value):
    telling: float = Field(gt=0, le=1)
    says: tuple[str, ...]
    falls: bool = False


@dataclass(frozen=True, slots=True)
class Symptom:
    """One kind of symptom in one service, as observed in one kind of telemetry.

    Attributes:
        strength: How clear the symptom is, in [0, 1].
        onset: When it began, in seconds since the epoch.
        text: The observation as a sentence.
        deviation: The metric deviation that shows it, or None if it comes from logs or spans.
    """

    kind: SymptomKind
    service: ServiceName
    signal: Signal
    strength: float
    onset: float
    text: str
    deviation: Deviation | None = None


@lru_cache(maxsize=1)
def kinds() -> dict[SymptomKind, _Kind]:
    """Load the kinds of symptoms."""
    path = Path(__file__).with_name("symptoms.toml")
    return TypeAdapter(dict[SymptomKind, _Kind]).validate_python(read_toml(path))


def telling(kind: SymptomKind) -> float:
    """Return how specifically a kind of symptom points to a cause, in [0, 1]."""
    return kinds()[kind].telling


def symptoms_in(
    observations: Observations, deviations: tuple[Deviation, ...], patterns: tuple[Pattern, ...]
) -> tuple[Symptom, ...]:
    """Return every symptom, the earliest first.

    Args:
        deviations: The metrics that left their normal range and have not returned.
        patterns: Warnings and errors that became more frequent.
    """
    first = min((d.onset for d in deviations if d.harmful), default=observations.onset_hint.timestamp())
    found = [
        *(symptom for deviation in deviations if (symptom := _of_metric(deviation)) is not None),
        *(symptom for pattern in patterns for symptom in _of_pattern(pattern)),
        *(symptom for summary in observations.log_summaries for symptom in _of_summary(summary, first)),
        *_of_spans(observations.traces, first),
    ]
    return tuple(sorted(found, key=lambda s: (s.onset, s.service, s.kind, s.text)))


def kind_of_metric(metric: str) -> SymptomKind | None:
    """Return the kind of symptom indicated by an anomaly in the named metric."""
    return meaning_of(metric).topic


def kinds_said(text: str) -> tuple[SymptomKind, ...]:
    """Return the kinds of symptoms that a log line mentions."""
    lowered = text.lower()
    return tuple(name for name, pattern in _said().items() if pattern.search(lowered))


@lru_cache(maxsize=1)
def _said() -> dict[SymptomKind, re.Pattern[str]]:
    def bounded(phrase: str) -> str:
        head = r"(?<![a-z0-9])" if phrase[0].isalnum() else ""
        return head + re.escape(phrase) + (r"(?![a-z0-9])" if phrase[-1].isdigit() or len(phrase) <= 3 else "")

    return {name: re.compile("|".join(map(bounded, kind.says))) for name, kind in kinds().items() if kind.says}


def _of_metric(deviation: Deviation) -> Symptom | None:
    name = deviation.meaning.topic
    if name is None:
        return None
    falls = deviation.excursion.direction == "down"
    if falls != kinds()[name].falls and not (deviation.harmful or name == "traffic"):
        return None
    service, strength = deviation.series.service, min(1.0, deviation.score)
    return Symptom(name, service, "metrics", strength, deviation.onset, sentence(deviation), deviation)


def _of_pattern(pattern: Pattern) -> Iterator[Symptom]:
    strength = min(1.0, 0.3 + 0.7 * pattern.after / _SURE_LINES)
    text = pattern.sentence
    for kind in kinds_said(pattern.example):
        yield Symptom(kind, pattern.service, "logs", strength, pattern.first_seen.timestamp(), text)


def _of_summary(summary: LogSummary, onset: float) -> Iterator[Symptom]:
    if not summary.bad or summary.count < _LEAST_GROWTH * max(1, summary.usual):
        return
    strength = min(1.0, 0.3 + 0.7 * summary.count / (4 * _SURE_LINES))
    text = f"{summary.service} logged {summary.count} lines like {quoted(summary.template)} (usually {summary.usual})."
    for kind in kinds_said(summary.template):
        yield Symptom(kind, summary.service, "logs", strength, onset, text)


def _of_spans(spans: Iterable[Span], since: float) -> Iterator[Symptom]:
    for span in spans:
        if not span.error or span.start.timestamp() < since:
            continue
        said = " ".join(
            text for name, text in span.attributes if "error" in name or "exception" in name or "message" in name
        )
        for kind in kinds_said(said):
            text = f"Requests to {span.service} fail with {quoted(said, 100)}."
            yield Symptom(kind, span.service, "traces", 0.6, span.start.timestamp(), text)
