"""Finds the errors that the services of an AWS account have begun to log, or log much more often than before."""

import re
from collections.abc import Iterable, Sequence, Set
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord
from incident_commander.diagnosis.clues import Clue
from incident_commander.diagnosis.meaning.errors import extract_error_excerpt, parse_error
from incident_commander.diagnosis.words import quote_log_message

from .timing import BASELINE_SECONDS, LAG_SECONDS, LEAD_SECONDS

Wanted = Set[str] | re.Pattern[str]
"""The errors that a check looks for: some kinds of `observation_kinds.toml`, or a pattern for a name or an AWS code."""

DETAIL = 0.08
"""The strength of a clue that shows the impact of a defect. It is small, because the defect carries the weight."""
MIN_RISE_FACTOR = 3.0
"""How many times its baseline a count must be, so that ordinary variation is not mistaken for a rise."""
ANY_ERROR = re.compile(r"\w*(?:Error|Exception)\b|(?i:fatal|panic|failed|error)")
ANY_TEXT = re.compile(".")
_MIN_NEW_LINES = 2
"""The number of lines that a new error needs, because a single line may be a coincidence."""
_MIN_ROUTINE_LINES = 5
"""The number of extra lines that an error needs if it also occurs in the baseline, where it comes in bursts."""
_MIN_MINUTES = 3
"""The number of minutes in which such an error must occur. A burst that lasts a minute can fall into two."""
_MAX_COMPARED_CHARACTERS = 400
"""Lines that begin alike are the same error. Their ends often hold a payload or a stack trace that differs."""
_ID_OR_TIME_FIELD = re.compile(r"(?i)id$|time")
_NUMBERS = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{8,}|\d+")


@dataclass(frozen=True, slots=True, order=True)
class FrequentError:
    """An error that has become frequent. `text` is its latest line, and the times are seconds since the epoch."""

    count: int
    service: ServiceName
    since: float
    until: float
    text: str

    def matching(self, wanted: Wanted) -> LoggedError | None:
        """Return the error with the part of its text that a check looks for, or None if it has no such part."""
        excerpt = self._excerpt_at(wanted) if isinstance(wanted, re.Pattern) else self._excerpt_of_kind(wanted)
        if excerpt is None:
            return None
        return LoggedError(
            count=self.count, service=self.service, since=self.since, until=self.until, text=self.text, excerpt=excerpt
        )

    def _excerpt_of_kind(self, kinds: Set[str]) -> str | None:
        error = parse_error(self.text)
        return error.excerpt if error and error.kind in kinds else None

    def _excerpt_at(self, pattern: re.Pattern[str]) -> str | None:
        match = pattern.search(self.text)
        if match is None:
            return None
        line_start = self.text.rfind("\n", 0, match.start()) + 1
        line = self.text[line_start:].partition("\n")[0]
        return extract_error_excerpt(line, match.start() - line_start, match.end() - line_start)


@dataclass(frozen=True, slots=True)
class LoggedError(FrequentError):
    """A frequent error that a check looks for. `excerpt` is the part of its text that shows this."""

    excerpt: str

    @property
    def clue(self) -> Clue:
        """The error as a clue, which quotes the excerpt."""
        return Clue(
            "logs", f"{self.service} logs {quote_log_message(self.excerpt, source=self.service)}.", DETAIL, self.since
        )


def find_frequent_errors(logs: Iterable[LogRecord], onset: float, *, has_alert: bool) -> list[FrequentError]:
    """Return each kind of line that has become frequent around the onset of a problem, the most frequent first."""
    times_by_kind: dict[tuple[ServiceName, str], list[float]] = {}
    latest_text: dict[tuple[ServiceName, str], str] = {}
    for record in logs:
        text = _text_of(record)
        # An ID that is cut in half would no longer be recognised, so the text is shortened after they are replaced.
        kind = record.service, _NUMBERS.sub("#", text[: 4 * _MAX_COMPARED_CHARACTERS])[:_MAX_COMPARED_CHARACTERS]
        times_by_kind.setdefault(kind, []).append(record.at.timestamp())
        latest_text[kind] = text

    errors = []
    for kind, times in times_by_kind.items():
        service, _ = kind
        if error := _if_frequent(service, latest_text[kind], times, onset, has_alert=has_alert):
            errors.append(error)
    return sorted(errors, reverse=True)


def _text_of(record: LogRecord) -> str:
    """Return a record with each field on a line of its own, so that a quotation has only the field that matters."""
    fields = (value for name, value in record.attributes if not _ID_OR_TIME_FIELD.search(name))
    return "\n".join((record.message, *fields))


def _if_frequent(
    service: ServiceName, text: str, times: Sequence[float], onset: float, *, has_alert: bool
) -> FrequentError | None:
    """Return an error if it continued until the onset, and far exceeds its baseline."""
    until = max(times)
    if until < onset - LAG_SECONDS:
        return None

    baseline_end = onset - LEAD_SECONDS
    baseline_count = sum(baseline_end - BASELINE_SECONDS <= at < baseline_end for at in times)
    later_times = [at for at in times if at >= baseline_end]
    since = onset if baseline_count else min(later_times, default=onset)
    count = sum(at >= since - LAG_SECONDS for at in later_times)

    expected_count = baseline_count / BASELINE_SECONDS * (until - since + LAG_SECONDS) if has_alert else 0.0
    min_lines = _MIN_ROUTINE_LINES if baseline_count else _MIN_NEW_LINES
    if count < min_lines + MIN_RISE_FACTOR * expected_count:
        return None
    is_familiar = has_alert and min(times) < baseline_end
    if is_familiar and not _is_continuous([at for at in later_times if at >= onset - LAG_SECONDS]):
        return None
    return FrequentError(count=count, service=service, since=since, until=until, text=text)


def _is_continuous(times: Sequence[float]) -> bool:
    """Return whether lines were logged in most minutes of a longer period, rather than in a burst or two."""
    minutes = {at // 60 for at in times}
    return len(minutes) >= _MIN_MINUTES and len(minutes) > (max(minutes) - min(minutes)) / 2
