"""Finds the plot, log pattern, event or fact of a summary that a model's citation is about.

A citation is a line that the model read. That line and the summary's item are made from the same telemetry, but in
different words and perhaps at different times, so they are matched by service and by content.
"""

import re
from collections.abc import Iterator, Sequence

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.telemetry_summary import (
    EventItem,
    FactItem,
    Item,
    LogItem,
    MetricItem,
    TelemetrySummary,
)
from incident_commander.core.llm.investigation import CALL_SEPARATOR, Citation, ModelInvestigation, parse_data_blocks
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text

from ..local_times import Verbatim
from ..model.steps import describe_citation_source
from ..model.suggestions import compute_citation_key, list_model_citations

_MIN_SHARED_WORDS = 0.75
"""The share of words that two texts must have in common to be about the same thing. Masked values can differ."""
_LOG_LINE = re.compile(r"(?P<level>\w+) \([^)]*\b(?:before|earlier log)\b[^)]*\) (?P<message>.*)")
_CHANGE = re.compile(r"(?:between )?(?P<at>\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)(?: and \S+ \S+)? \w+ (?P<title>.*)")
_DETAIL = re.compile(r"Those lines differ|(?:\d\d-\d\d )?\d\d:\d\d:\d\d [^;]*(?:;|$)|\s+(?:Value|Rule): ")
"""Matches the start of a line that continues the one above it: a log pattern's values, or a metric's or an alert's."""
_WORD = re.compile(r"[^\W\d]{2,}")


class OpenedCitation(Value):
    """The citation that the address names.

    Attributes:
        is_unknown: Whether there is no such citation, or the reader may not see it.
        item: The ID of the item that it is about. It is empty if the summary has no such item.
        service: The service that it is about. It may be empty.
    """

    is_unknown: bool = False
    line: Verbatim = ""
    source: str = ""
    item: str = ""
    service: str = ""


def find_opened_citation(record: IncidentRecord, summary: TelemetrySummary, key: str) -> OpenedCitation:
    """Return the citation with a key, and its item. The record and the summary must be those of the reader."""
    if not key:
        return OpenedCitation()
    for investigation in reversed(record.model_investigations):
        for citation in list_model_citations(investigation):
            if compute_citation_key(citation) == key:
                item = cited_item(citation, investigation, summary)
                return OpenedCitation(
                    line=citation.line,
                    source=describe_citation_source(citation.source),
                    item=item.id if item else "",
                    service=citation.service or "",
                )
    return OpenedCitation(is_unknown=True)


def cited_item(citation: Citation, investigation: ModelInvestigation, summary: TelemetrySummary) -> Item | None:
    """Return the item that a cited line is about, or None if the summary has none."""
    line = _heading(citation, investigation).removeprefix(f"{citation.service or '-'}: ")
    if citation.source == "alerts":
        alerts = (each for each in summary.items if each.kind == "metric" and each.alert)
        return next((each for each in alerts if line.startswith(f"{each.alert} of {each.service} ")), None)
    own = [each for each in summary.items if each.service == citation.service]
    if logged := _LOG_LINE.match(line):
        return _best(_log_scores(logged["level"], logged["message"], own))
    if changed := _CHANGE.match(line):
        # A change is cited under each service in which it is in effect, so its own service may be another one.
        return _change(changed["at"], changed["title"], summary.items) or _best(_text_scores(line, own))
    return _metric(line, own) or _best(_text_scores(line, own))


def _heading(citation: Citation, investigation: ModelInvestigation) -> str:
    """Return the line that says what a cited line belongs to, such as the change above a line of its diff."""
    section = citation.source.partition(CALL_SEPARATOR)[0]

    def is_heading(line: str) -> bool:
        said = line.partition(": ")[2] if section != "alerts" else line
        return bool(_CHANGE.match(said)) if section == "changes" else not _DETAIL.match(said)

    for name, lines in (block for step in investigation.steps for block in parse_data_blocks(step)):
        if name.partition(CALL_SEPARATOR)[0] == section and citation.line in lines:
            above = reversed(lines[: lines.index(citation.line) + 1])
            return next(filter(is_heading, above), citation.line)
    return citation.line


def _best(scores: Iterator[tuple[float, Item]]) -> Item | None:
    return max(scores, key=lambda each: each[0], default=(0.0, None))[1]


def _log_scores(level: str, message: str, items: Sequence[Item]) -> Iterator[tuple[float, Item]]:
    """Score the patterns whose template fits a message. Their real lines tell patterns with the same template apart."""
    for item in items:
        if not isinstance(item, LogItem) or level not in (item.level, "summary"):
            continue
        examples = [each.text for each in item.lines]
        # A long stack trace is shortened in a line, but not in a template.
        contained = max(_share(each, message) for each in (item.template, *examples))
        fit = min(contained, _share(message, " ".join((item.template, *examples))))
        if fit >= _MIN_SHARED_WORDS:
            parts = set(message.split())
            yield fit + max((len(parts & set(each.split())) / len(parts) for each in examples), default=0.0), item


def _change(at: str, title: str, items: Sequence[Item]) -> Item | None:
    events = (each for each in items if isinstance(each, EventItem) and each.began and each.reference)
    return next((each for each in events if f"{each.began:%F %T}" == at and title.startswith(each.reference)), None)


def _metric(line: str, items: Sequence[Item]) -> Item | None:
    """Return the series that a line names. If several fit, the one with the most exact name is returned."""
    named = [each for each in items if isinstance(each, MetricItem) and _names(line, each)]
    return max(named, key=lambda each: (len(each.name), not each.alert), default=None)


def _names(line: str, item: MetricItem) -> bool:
    """Return whether a line names a series, either as its exporter does or in words."""
    metric, service = item.trace.metric, item.service or ""
    instance = item.name.removeprefix(metric)
    spellings = (metric, text.format_service_metric(metric, service))
    has_metric = any(re.search(rf"(?<![\w{{\"]){re.escape(each)}(?![\w{{])", line, re.IGNORECASE) for each in spellings)
    return has_metric and instance in line


def _text_scores(line: str, items: Sequence[Item]) -> Iterator[tuple[float, Item]]:
    """Score the facts and events whose text a line repeats."""
    for item in items:
        if isinstance(item, FactItem | EventItem) and (share := _share(item.text, line)) >= _MIN_SHARED_WORDS:
            yield share + _share(line, item.text), item


def _share(part: str, whole: str) -> float:
    """Return the share of the words of `part` that are in `whole`. Numbers are ignored."""
    words = set(_WORD.findall(part.lower()))
    return len(words.intersection(_WORD.findall(whole.lower()))) / len(words) if words else 0.0
