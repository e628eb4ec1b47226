"""Groups log lines by their template, and counts each group before and since the onset of an incident."""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord, Observations, Window, convert_epoch_to_utc
from incident_commander.diagnosis.logs.patterns import mine_record_templates
from incident_commander.diagnosis.logs.templates import LogTemplate
from incident_commander.diagnosis.meaning.stack_frames import list_application_frames, unescape_field_trace

PREFIX = r"\S+ \w+ \([^)]*\) "
"""Matches the component, the level and the counts in front of a message."""
MIN_QUIET = timedelta(seconds=60)
"""The shortest silence that separates two episodes."""
_MAX_WARNING_LEAD = timedelta(minutes=5)
"""An error that first appears this shortly before the onset may belong to the incident, as the onset is an estimate."""
_MUCH_MORE = 2
_MIN_RISEN_LINES = 3
"""A message that was there before has not risen unless it has appeared this often since."""
_MIN_MISSING_LINES = 5
"""A message has stopped only if this many lines of it were expected. Fewer may be missing by chance."""
_MIN_BURST_LINES, _MIN_BURST_DURATION = 10, timedelta(seconds=30)
"""An episode has at least this many lines and lasts this long. A single event can write many lines at once."""
_MIN_MISSED_BEATS = 10
"""A burst has ended if the silence after it is this many times the mean interval between its lines."""
_MAX_EPISODES = 2
"""More bursts than this are a habit of the component, as are bursts that have only a minority of the earlier lines."""
_MAX_STACK_CHARACTERS = 300
_MAX_APPLICATION_FRAMES = 3
"""The number of the application's own frames that a reduced stack trace keeps."""
_MAX_MATCHED_LINES = 3
"""The number of lines of a stack trace that are added to it because they match a search."""
_STATUS = re.compile(r'(?:" |status\W{1,3})([1-5]\d\d)\b')
"""Matches an HTTP status, which a template treats like any other number."""


@dataclass(frozen=True, slots=True)
class SimilarLogLines:
    """Similar lines of one component, oldest first.

    Attributes:
        before: The number of lines before the onset.
        earlier: Those of them that belong to bursts which had ended by the onset.
        expected: The number of lines that the rate outside those bursts predicts since the onset. It is None if the
            component has no earlier line at all, in which case its earlier log may not have been read.
        was_regular: Whether the lines appeared during most of the time before the onset.
        is_early_warning: Whether they are warnings or errors that first appeared just before the onset.
        template: What the lines have in common. `status` is the HTTP status that they share, if they have one.
    """

    lines: Sequence[LogRecord]
    before: int
    earlier: Sequence[LogRecord]
    expected: float | None
    was_regular: bool
    is_early_warning: bool = False
    template: str = ""
    status: str = ""

    @property
    def service(self) -> ServiceName:
        """The component that wrote the lines."""
        return self.lines[0].service

    @property
    def since(self) -> int:
        """The number of lines since the onset."""
        return len(self.lines) - self.before

    @property
    def usual(self) -> int:
        """The number of lines before the onset that belong to no earlier episode."""
        return self.before - len(self.earlier)

    @property
    def began(self) -> datetime:
        """The time of the first line after all earlier episodes. If there is none, it is that of the last line."""
        later = (each.at for each in self.lines if not self.earlier or each.at > self.earlier[-1].at)
        return next(later, self.lines[-1].at)

    @property
    def is_bad(self) -> bool:
        """Whether the lines are warnings or errors."""
        return is_complaint(self.lines[-1])

    @property
    def is_sampled(self) -> bool:
        """Whether the source has more such lines than were read, or may have."""
        return any(each.is_sampled for each in self.lines)

    @property
    def has_risen(self) -> bool:
        """Whether the lines are new, or much more frequent than before."""
        return self.since > _MUCH_MORE * (self.expected or 0) and (not self.usual or self.since >= _MIN_RISEN_LINES)

    @property
    def is_current(self) -> bool:
        """Whether the lines appeared since the onset, or are errors that first appeared just before it."""
        return bool(self.since) or self.is_early_warning

    @property
    def has_stopped(self) -> bool:
        """Whether the lines were regular until about the onset, and have not appeared since."""
        return not self.since and self.was_regular and (self.expected or 0) >= _MIN_MISSING_LINES

    def text(self, words: Sequence[str] = (), clock: str = "%H:%M:%S") -> str:
        """Return the counts and the newest line, with the parts of its stack trace that contain `words`.

        Args:
            clock: The format of the times.
        """
        first, last = self.lines[0], self.lines[-1]
        before = "no earlier log" if self.expected is None else f"{self.before} before"
        times = f"{first.at:{clock}}" + (f" to {last.at:{clock}}" if last is not first else "")
        if self.earlier:
            share = len(self.earlier) if self.usual else "all"
            before += f", {share} in an earlier episode that ended at {self.earlier[-1].at:{clock}}"
            times += f", again from {self.began:{clock}}" if self.since else ""
        counts = f"{'in a sample: ' if self.is_sampled else ''}{before}, {self.since} since"
        return f"{last.service}: {last.level} ({counts}; {times}) {format_log_record(last, words)}"

    def __str__(self) -> str:
        return self.text()


def is_complaint(line: LogRecord) -> bool:
    """Return whether a line is a warning or an error."""
    return line.level in ("WARN", "ERROR", "FATAL")


def group_log_lines(
    seen: Observations, onset: datetime, is_wanted: Callable[[LogRecord], bool] = lambda line: True
) -> list[SimilarLogLines]:
    """Return the groups of the wanted lines: those that have risen first, and errors before routine lines."""
    alike: dict[tuple[ServiceName, str, LogTemplate, str], list[LogRecord]] = {}
    begins: dict[str, datetime] = {}
    for line, template in sorted(
        zip(seen.logs, mine_record_templates(seen.logs), strict=True), key=lambda each: each[0].at
    ):
        begins.setdefault(line.service, line.at)
        if is_wanted(line):
            status = _STATUS.search(line.message)
            alike.setdefault((line.service, line.level, template, status[1] if status else ""), []).append(line)
    measured = (convert_epoch_to_utc(each.timestamps[0]) for each in seen.metrics if each.timestamps.size)
    observed = Window(start=min((onset, *begins.values(), *measured)), end=seen.window.end)
    groups = (
        replace(_group(lines, begins[service], onset, observed), template=template.text, status=status)
        for (service, _, template, status), lines in alike.items()
    )
    return sorted(
        groups,
        key=lambda each: (
            not (each.has_risen or each.is_early_warning),
            not each.is_current,
            not each.is_bad,
            each.usual > 0,
            each.began,
        ),
    )


def format_log_record(line: LogRecord, words: Sequence[str] = ()) -> str:
    """Return a message and its fields on one line.

    A long stack trace is reduced to its first lines that contain one of `words`, the application's innermost frames,
    the frame where it ends, and its last cause.
    """
    fields = (f"{name}={_format_field(value, words)}" for name, value in line.attributes if value not in line.message)
    return " ".join(" ".join((_reduce_trace(line.message, words), *fields)).split())


def _format_field(value: str, words: Sequence[str]) -> str:
    trace = unescape_field_trace(value)
    return _reduce_trace(trace, words) if list_application_frames(trace) else value


def _reduce_trace(text: str, words: Sequence[str]) -> str:
    first, *stack = text.strip().splitlines() or [""]
    if sum(map(len, stack)) > _MAX_STACK_CHARACTERS:
        stack = ["...", *_essence(first, stack, words)]
    return " ".join((first, *stack))


def _essence(first: str, stack: Sequence[str], words: Sequence[str]) -> list[str]:
    cause = next((each for each in reversed(stack) if each[:1].strip() and each not in first and each[-1] != ":"), "")
    frames = [each for each in stack if each.lstrip().startswith('File "')][-2:] or stack[:1]
    own_frames = list_application_frames("\n".join(stack))[:_MAX_APPLICATION_FRAMES]
    if own_frames and own_frames[0].text not in frames:
        # The places are short, so that they still fit into a line after a long message.
        frames = [*(f"at {frame.place}" for frame in own_frames), frames[-1]]
    matches = {each: sum(word in each.casefold() for word in words) for each in stack}
    best = sorted((each for each in matches if matches[each]), key=lambda each: -matches[each])
    return [*dict.fromkeys((*best[:_MAX_MATCHED_LINES], *frames, cause))]


def _group(lines: Sequence[LogRecord], log_begins: datetime, onset: datetime, observed: Window) -> SimilarLogLines:
    before = sum(each.at < onset for each in lines)
    if not before:
        return SimilarLogLines(lines, 0, (), 0.0 if log_begins < onset else None, was_regular=False)
    baseline = onset - log_begins
    # What lasts for most of the time is normal. A log of errors alone begins with its first error, however late.
    longest = (onset - observed.start if is_complaint(lines[0]) else baseline) / 2
    bursts = [each for each in _ended_bursts(lines, observed.end) if each[-1].at < onset - MIN_QUIET / 2]
    is_brief = len(bursts) <= _MAX_EPISODES and sum(map(_duration, bursts), timedelta()) < longest
    stands_out = is_brief and 2 * sum(map(len, bursts)) > before
    earlier = [line for each in bursts for line in each] if stands_out else []
    expected = (before - len(earlier)) * ((observed.end - onset) / baseline)
    was_regular = _duration(lines[:before]) >= baseline / 2
    lead = onset - lines[0].at
    # A process that crashes can leave a log with nothing but its last error, which is then no habit of that log.
    is_one_event = before == len(lines) and not was_regular
    is_late = lead <= _MAX_WARNING_LEAD and (lead <= longest or is_one_event)
    is_early_warning = is_complaint(lines[0]) and is_late and not earlier
    return SimilarLogLines(lines, before, earlier, expected, was_regular, is_early_warning)


def _ended_bursts(lines: Sequence[LogRecord], end: datetime) -> Iterator[Sequence[LogRecord]]:
    """Yield the dense runs of lines that are followed by a clear silence. A silence in a sample proves nothing."""
    if any(each.is_sampled for each in lines):
        return
    start = 0
    for index, line in enumerate(lines, 1):
        silence = (lines[index].at if index < len(lines) else end) - line.at
        if silence <= MIN_QUIET:
            continue
        run, start = lines[start:index], index
        is_dense = len(run) >= _MIN_BURST_LINES and _duration(run) >= _MIN_BURST_DURATION
        if is_dense and silence > _MIN_MISSED_BEATS * _duration(run) / len(run):
            yield run


def _duration(lines: Sequence[LogRecord]) -> timedelta:
    return lines[-1].at - lines[0].at
