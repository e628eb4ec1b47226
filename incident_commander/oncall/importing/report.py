"""Describes the result of an import for the On call page, the command line and the downloaded report."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from itertools import groupby
from zoneinfo import ZoneInfo

from incident_commander.core.base import Value
from incident_commander.core.texts.wording import format_count

from ..schedules.wording import format_people, format_schedule_period
from .comparison import OnCallDifference, ScheduleComparison
from .model import ImportFinding
from .sources.source import COMPARED_PERIOD

_KINDS = {
    "account": "Account",
    "rule": "Routing rules",
    "escalation": "Escalations",
    "schedule": "Schedules",
    "person": "People",
    "team": "Teams",
    "heartbeat": "Heartbeats",
}
"""The heading for each kind of finding, in the order of the report."""


class ImportProblem(Value):
    """A problem, and the names of all objects that have it."""

    subjects: tuple[str, ...]
    text: str


class FindingGroup(Value):
    """The findings about one kind of object that have the same remedy."""

    title: str
    problems: tuple[ImportProblem, ...]
    advice: str


class ImportProof(Value):
    """The comparison of our shifts with the old tool's.

    Attributes:
        is_complete: Whether all shifts were compared and are identical.
        differences: A sentence for each schedule and cause. `all_differences` has one for each period.
        time_zones: The zones in which `differences` state their times.
    """

    verdict: str
    is_complete: bool
    differences: tuple[str, ...]
    all_differences: tuple[str, ...] = ()
    not_compared: tuple[str, ...]
    time_zones: frozenset[str]


class ImportReport(Value):
    """Everything that an admin should know before saving an import.

    Attributes:
        counts: The number of imported objects, by a heading such as `People`.
        changes: What would be added, changed and removed. It is empty if nothing would change.
        urgent, other: The findings that affect paging, and the rest.
        to_confirm: Everything that would be overwritten, and the other effects that need a confirmation.
        warnings: Probable mistakes in the resulting routes.
    """

    tool: str
    read_at: datetime
    counts: dict[str, int]
    changes: tuple[str, ...]
    proof: ImportProof
    urgent: tuple[FindingGroup, ...]
    other: tuple[FindingGroup, ...]
    to_confirm: tuple[str, ...]
    warnings: tuple[str, ...]

    def text(self) -> str:
        """Return the whole report as plain text, without the control characters that names can contain."""
        sections = {
            "Summary": _bullets(f"{heading}: {number:,}" for heading, number in self.counts.items()),
            "Changes": _bullets(self.changes or ["Nothing would change."]),
            "Comparison of shifts": [
                self.proof.verdict,
                *_bullets((*self.proof.differences, *self.proof.not_compared)),
            ],
            "Findings that affect paging": list(_group_lines(self.urgent)),
            "Other findings": list(_group_lines(self.other)),
            "All differences in shifts": _bullets(
                self.proof.all_differences if self.proof.all_differences != self.proof.differences else ()
            ),
            "Warnings": _bullets(self.warnings),
            "Changes that need your confirmation": _bullets(self.to_confirm),
        }
        lines = [f"Import from {self.tool}, read on {self.read_at:%d %b %Y at %H:%M} UTC"]
        for title, content in sections.items():
            lines += ["", title, "-" * len(title), *content] if content else []
        return "".join("".join(each if each.isprintable() else " " for each in line) + "\n" for line in lines)


def describe_schedule_comparisons(
    tool: str, comparisons: Sequence[ScheduleComparison], zones: Mapping[str, ZoneInfo], now: datetime
) -> ImportProof:
    """Describe the comparisons. `zones` has the time zone of each schedule that was compared."""

    def described(schedule: str, one: OnCallDifference) -> str:
        period = format_schedule_period(one.starts_at, one.ends_at, zones[schedule], now)
        return f"{period}: {format_people(one.there)} in {tool}, but {format_people(one.here)} here"

    def summary(schedule: str, same: Sequence[OnCallDifference]) -> str:
        if len(same) == 1:
            return f"{schedule}, {described(schedule, same[0])}. {same[0].cause}".strip()
        count = f"{schedule} differs in {len(same):,} periods. {same[0].cause}".strip()
        return f"{count} The first is {described(schedule, same[0])}."

    pairs = [(each.schedule, one) for each in comparisons for one in each.differences]
    groups: defaultdict[tuple[str, str], list[OnCallDifference]] = defaultdict(list)
    for schedule, one in pairs:
        groups[schedule, one.cause].append(one)
    differences = tuple(summary(schedule, same) for (schedule, _), same in groups.items())
    skipped = tuple(
        f"{each.schedule} was not compared. {each.not_compared}" for each in comparisons if each.not_compared
    )
    shifts, identical = sum(each.shifts for each in comparisons), sum(each.identical for each in comparisons)
    verdict = _verdict(shifts, identical)
    if skipped:
        verdict += f" {format_count(len(skipped), 'schedule')} could not be compared."
    is_complete = shifts > 0 and not differences and not skipped
    return ImportProof(
        verdict=verdict,
        is_complete=is_complete,
        differences=differences,
        all_differences=tuple(summary(schedule, [one]) for schedule, one in pairs),
        not_compared=skipped,
        time_zones=frozenset(each.key for each in zones.values()),
    )


def group_import_findings(findings: Iterable[ImportFinding]) -> tuple[FindingGroup, ...]:
    """Group findings by their kind and their advice, and list each problem once."""
    groups: dict[tuple[str, str], dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for finding in sorted(findings, key=lambda each: list(_KINDS).index(each.kind)):
        groups[finding.kind, finding.advice][finding.problem].append(finding.subject)
    return tuple(
        FindingGroup(
            title=_KINDS[kind],
            problems=tuple(ImportProblem(subjects=tuple(subjects), text=text) for text, subjects in problems.items()),
            advice=advice,
        )
        for (kind, advice), problems in groups.items()
    )


def _verdict(shifts: int, identical: int) -> str:
    period = f"the next {COMPARED_PERIOD.days} days"
    if not shifts:
        return f"No shifts of {period} were compared."
    if shifts == 1:
        return f"The only shift of {period} is {'identical' if identical else 'different'}."
    if shifts == identical:
        return f"All {shifts:,} shifts of {period} are identical."
    different = shifts - identical
    return f"{different:,} of the {shifts:,} shifts of {period} {'is' if different == 1 else 'are'} different."


def _bullets(sentences: Iterable[str]) -> list[str]:
    return [f"- {each}" for each in sentences]


def _group_lines(groups: Sequence[FindingGroup]) -> Iterator[str]:
    for title, same in groupby(groups, key=lambda each: each.title):
        yield title
        for group in same:
            yield from _bullets(f"{', '.join(each.subjects)}: {each.text}" for each in group.problems)
            yield f"  What to do: {group.advice}"
