"""Finds the errors that name a changed file, setting or value.

Programs also name their files and settings when they start or reload. A line therefore counts only if it is new since
the change, and if it either keeps coming or is logged as an error. It must also concern the changed service, because
another program may use the same number or word for something else.
"""

import re
from collections.abc import Iterator, Sequence, Set
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord
from incident_commander.core.utilities.grouping import group_by

from ..meaning.errors import parse_error
from .observation import ChangeTraits, Observation
from .period import TOLERANCE_SECONDS, IncidentPeriod

_MIN_REPETITIONS = 3
_MIN_SECONDS_BETWEEN_REPETITIONS = 2.0
"""Lines that are closer together belong to one occasion, such as a reload that several workers log."""
_MAX_CLOCK_DIFFERENCE_SECONDS = 2.0
_MAX_CHARACTERS_SEARCHED = 2000


class Mention(NamedTuple):
    """The errors of a service that name a part of a change. `kind` is the kind of observation that they state."""

    service: ServiceName
    kind: str
    is_repeated: bool
    name: str
    until: float | None


class ChangeReach(NamedTuple):
    """How near the services are to a change. For any other service, that is unknown.

    Attributes:
        peers: The services that talk to a changed one, or whose errors are about it.
        distant: The services that are known to be further away.
    """

    changed: Set[ServiceName]
    peers: Set[ServiceName]
    distant: Set[ServiceName]


class _Line(NamedTuple):
    at: float
    service: ServiceName
    text: str
    is_complaint: bool
    is_error: bool


class ErrorLines:
    """The log lines of an incident. A service's routine lines count as complaints if they have become a symptom."""

    def __init__(self, logs: Sequence[LogRecord], symptoms: Sequence[Observation], period: IncidentPeriod) -> None:
        self._period = period
        self._symptoms = [symptom for symptom in symptoms if symptom.message and symptom.kind != "changed"]
        self._lines = [_read_line(record) for record in logs]
        self._complaints = [line for line in self._lines if line.is_complaint]

    def find_mentions(self, content: ChangeTraits, reach: ChangeReach) -> Iterator[Mention]:
        """Yield the mentions of a change in the errors that concern the changed services."""
        made_at = content.made_after - _MAX_CLOCK_DIFFERENCE_SECONDS
        file_name = content.path.rpartition("/")[2]
        local_names = content.names | {file_name} if "." in file_name else content.names
        for name in sorted({content.path, *local_names, *content.old_values, *content.new_values} - {""}):
            pattern = _build_pattern(name)
            # An old value was in use, so routine lines may have it. A new value that they have is a common word.
            known = self._lines if name in content.new_values else self._complaints
            mentions = [
                mention
                for mention in self._find_mentions_of(name, pattern, made_at)
                if mention.service in reach.changed
            ]
            if name not in local_names:
                mentions += self._find_mentions_by_others(name, content, reach, made_at)
            if mentions and not any(line.at < made_at for line in _select_lines(known, name, pattern)):
                yield from mentions

    def _find_mentions_by_others(
        self, name: str, content: ChangeTraits, reach: ChangeReach, made_at: float
    ) -> Iterator[Mention]:
        """Yield the mentions of a path or a value by other services. A number counts only as the port of a peer."""
        is_common = name.isdigit() or name[0] in "'\""
        pattern = re.compile(rf"(?:(?<=\S):|\bport\W{{1,2}}){name}\b") if name.isdigit() else _build_pattern(name)
        for mention in self._find_mentions_of(name, pattern, made_at):
            is_concerned = mention.service in reach.peers or not (is_common or mention.service in reach.distant)
            if mention.service not in reach.changed and (is_concerned or name == content.path):
                yield mention

    def _find_mentions_of(self, name: str, pattern: re.Pattern[str], made_at: float) -> Iterator[Mention]:
        later = (line for line in _select_lines(self._complaints, name, pattern) if line.at >= made_at)
        for service, lines in group_by(later, lambda line: line.service).items():
            kind, is_repeated = _read_kind(lines[-1]), self._keeps_coming(lines)
            if kind != "changed" and (is_repeated or any(line.is_error for line in lines)):
                yield Mention(service, kind, is_repeated, name, lines[-1].at)
        for symptom in self._symptoms:
            is_repeated = symptom.line_count >= _MIN_REPETITIONS and symptom.kind not in ("error", "exception")
            if is_repeated and symptom.since >= made_at and pattern.search(symptom.message):
                yield Mention(symptom.source, symptom.kind, is_repeated=True, name=name, until=symptom.until)

    def _keeps_coming(self, lines: Sequence[_Line]) -> bool:
        occasions = [lines[0].at]
        for line in lines:
            if line.at - occasions[-1] >= _MIN_SECONDS_BETWEEN_REPETITIONS:
                occasions.append(line.at)
        return len(occasions) >= _MIN_REPETITIONS and occasions[-1] >= self._period.first_alert - TOLERANCE_SECONDS


def _build_pattern(name: str) -> re.Pattern[str]:
    # Logs number their processes and connections, as in `[1234]` and `1234#1234: *1000`.
    not_an_id = r"(?<![*#\[.])(?!\d+#)" if name.isdigit() else ""
    return re.compile(rf"(?<![\w-]){not_an_id}{re.escape(name)}(?![\w-]|\.\w)")


def _read_line(record: LogRecord) -> _Line:
    is_complaint = record.level not in ("DEBUG", "INFO")
    text = record.message[:_MAX_CHARACTERS_SEARCHED]
    return _Line(record.at.timestamp(), record.service, text, is_complaint, is_complaint and record.level != "WARN")


def _select_lines(lines: Sequence[_Line], name: str, pattern: re.Pattern[str]) -> Iterator[_Line]:
    return (line for line in lines if name in line.text and pattern.search(line.text))


def _read_kind(line: _Line) -> str:
    """Return the kind of observation that a line states. An error about a reload is no routine reload."""
    reason = parse_error(line.text)
    return "error" if reason is None or (reason.kind == "changed" and line.is_error) else reason.kind
